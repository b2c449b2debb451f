// C API: durable send.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

// Owns what its base points to.
class ExpiredView : public ginnel_expired {
 public:
  explicit ExpiredView(const Expired& expired)
      : id_(expired.id),
        peer_(expired.peer),
        channel_(expired.channel),
        data_(expired.data.begin(), expired.data.end()),
        error_(to_c_error(expired.error)),
        headers_(expired.headers),
        delivery_(expired.defer()) {
    ginnel_expired& view = *this;
    view = {sizeof view,  id_.c_str(),  peer_.c_str(), channel_.c_str(),
            data_.data(), data_.size(), &error_,       headers_.get()};
  }
  void complete() { delivery_.complete(); }

 private:
  const std::string id_, peer_, channel_;
  const std::vector<std::byte> data_;
  const ginnel_error error_;
  const HeaderList headers_;
  Delivery delivery_;
};

OutboxOptions to_outbox_options(const ginnel_outbox_options& options) {
  OutboxOptions out{.path = text_or_empty(options.path)};
  if (options.max_bytes != 0) out.max_bytes = options.max_bytes;
  out.max_deliveries = options.max_deliveries;
  if (options.on_expired) {
    out.on_expired = [handler = options.on_expired, user = options.user](const Expired& expired) {
      handler(user, new ExpiredView(expired));
    };
  }
  return out;
}

std::optional<std::chrono::nanoseconds> to_ttl(std::int64_t milliseconds) {
  using std::chrono::nanoseconds;
  constexpr std::int64_t kMax = nanoseconds::max() / std::chrono::milliseconds(1);
  if (milliseconds == 0) return std::nullopt;
  return std::chrono::milliseconds(std::clamp(milliseconds, -kMax, kMax));
}

void present_dead_letters(ResultView& view, const std::vector<DeadLetter>& letters) {
  for (const DeadLetter& letter : letters) {
    view.add(ginnel_dead_letter{sizeof(ginnel_dead_letter), letter.id.c_str(), letter.peer.c_str(),
                                letter.channel.c_str(), letter.data.data(), letter.data.size(),
                                letter.delivery_count, letter.reason.c_str(),
                                view.make<HeaderList>(letter.headers).get()});
  }
}

}  // namespace
}  // namespace ginnel::c

struct ginnel_outbox {
  ginnel::Outbox outbox;
};

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_outbox_open(ginnel_node* node, const ginnel_outbox_options* options) {
  const auto from = read_struct(options);
  return start_future(
      node && from, [&] { return node->node.open_outbox(to_outbox_options(*from)); },
      [](ResultView& view, ginnel::Outbox& outbox) {
        view.outbox = new ginnel_outbox{std::move(outbox)};
      });
}

ginnel_future* ginnel_outbox_send(ginnel_outbox* outbox, const char* peer, const char* channel,
                                  const void* data, size_t size,
                                  const ginnel_outbox_send_options* options) {
  ginnel_outbox_send_options known{};
  ginnel::OutboxSendOptions converted;
  return start_future(
      outbox && peer && channel && copy_with_headers(options, known, converted.headers),
      [&] {
        converted.ttl = to_ttl(known.ttl_ms);
        converted.id = text_or_empty(known.id);
        return outbox->outbox.send(peer, channel, to_span(data, size), converted);
      },
      present_text);
}

ginnel_future* ginnel_outbox_flush(ginnel_outbox* outbox, int64_t timeout_ms) {
  return start_future(outbox, [&] { return outbox->outbox.flush(to_timeout(timeout_ms)); });
}

ginnel_future* ginnel_outbox_dead_letters(ginnel_outbox* outbox,
                                          const ginnel_dead_letter_options* options) {
  const auto from = read_struct(options);
  ginnel::DeadLetterOptions to;
  if (from && from->limit != 0) to.limit = from->limit;
  return start_future(
      outbox && from, [&] { return outbox->outbox.dead_letters(to); }, present_dead_letters);
}

ginnel_future* ginnel_outbox_retry_dead_letter(ginnel_outbox* outbox, const char* id) {
  return start_future(
      outbox && id, [&] { return outbox->outbox.retry_dead_letter(id); }, present_count);
}

ginnel_future* ginnel_outbox_remove_dead_letter(ginnel_outbox* outbox, const char* id) {
  return start_future(
      outbox && id, [&] { return outbox->outbox.remove_dead_letter(id); }, present_count);
}

size_t ginnel_outbox_pending(const ginnel_outbox* outbox) {
  return outbox ? outbox->outbox.pending() : 0;
}

int64_t ginnel_outbox_oldest_age_ms(const ginnel_outbox* outbox) {
  return outbox ? outbox->outbox.oldest_age().count() : 0;
}

int ginnel_outbox_last_error(const ginnel_outbox* outbox, ginnel_error* error) {
  const auto last = outbox ? outbox->outbox.last_error() : std::nullopt;
  return last ? set_error(error, *last) : GINNEL_OK;
}

ginnel_future* ginnel_outbox_close(ginnel_outbox* outbox) {
  return start_future(outbox, [&] { return outbox->outbox.close(); });
}

void ginnel_outbox_free(ginnel_outbox* outbox) { delete outbox; }

void ginnel_expired_free(ginnel_expired* expired, int failed) {
  const std::unique_ptr<ExpiredView> view(static_cast<ExpiredView*>(expired));
  if (view && failed == 0) view->complete();
}

}  // extern "C"

// C API: futures.
#include <variant>

#include "api/c/handles.h"

namespace ginnel::c {

class PendingResult : public Pinnable<ginnel_future> {
 public:
  template <class T>
  PendingResult(std::shared_ptr<NodeLink> link, Future<T> future)
      : link_(std::move(link)), future_(std::move(future)) {}

  const ginnel_result* wait(std::chrono::nanoseconds timeout) {
    const auto complete = [&](auto& future) {
      if (!wait_ready(future, timeout)) return;
      store(future.get());
      result_.size = sizeof result_;
    };
    if (result_.size == 0) std::visit(complete, future_);
    return result_.size == 0 ? nullptr : &result_;
  }

 private:
  // Returns true if get() should be called.
  bool wait_ready(const auto& future, std::chrono::nanoseconds timeout) {
    ginnel_node* const node = link_->node;
    if (!node) return true;
    if (!node->external) return future.wait_for(timeout) == std::future_status::ready;
    if (node->node.in_handler()) return true;  // only get() can drive the loop here
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    while (!future.is_ready() && link_->node) {
      poll_once(node->node, deadline);
      if (is_released()) return false;
      if (std::chrono::steady_clock::now() >= deadline) return future.is_ready();
    }
    return true;
  }

  void store(const Error& error) { result_.error = &error_.emplace(to_c_error(error)); }
  void store(Result<Message, Error> reply) {
    if (!reply) return store(reply.error());
    result_.reply = reply_view_.emplace(reply_.emplace(*std::move(reply))).get();
  }
  void store(Result<Stream, Error> stream) {
    if (!stream) return store(stream.error());
    ginnel_node* const node = link_->node;
    if (!node) return store(Error{Errc::kClosed, "the node was closed", ""});
    result_.stream = make_stream(*std::move(stream), node);
  }
  void store(std::vector<Failed> failures) {
    const auto entries = failures_.emplace(std::move(failures)).get();
    result_.failed = entries.data();
    result_.failed_count = entries.size();
    if (!entries.empty()) result_.error = entries.front().error;
  }
  void store(const Result<std::size_t, Error>& count) {
    if (!count) return store(count.error());
    result_.dead_letter_count = *count;
  }
  void store(Result<std::vector<DeadLetter>, Error> letters) {
    if (!letters) return store(letters.error());
    letters_ = *std::move(letters);
    for (const DeadLetter& letter : letters_) {
      letter_views_.push_back({sizeof(ginnel_dead_letter), letter.id.c_str(), letter.peer.c_str(),
                               letter.channel.c_str(), letter.data.data(), letter.data.size(),
                               letter.delivery_count, letter.reason.c_str()});
    }
    result_.dead_letters = letter_views_.data();
    result_.dead_letter_count = letter_views_.size();
  }

  std::shared_ptr<NodeLink> link_;
  std::variant<Future<Result<Message, Error>>, Future<Result<Stream, Error>>,
               Future<std::vector<Failed>>, Future<Result<std::size_t, Error>>,
               Future<Result<std::vector<DeadLetter>, Error>>>
      future_;
  ginnel_result result_{};  // points into the members below
  std::optional<ginnel_error> error_;
  std::optional<Message> reply_;
  std::optional<MessageView> reply_view_;
  std::optional<FailuresView> failures_;
  std::vector<DeadLetter> letters_;
  std::vector<ginnel_dead_letter> letter_views_;
};

}  // namespace ginnel::c

struct ginnel_future : ginnel::c::PendingResult {
  using PendingResult::PendingResult;
};

using namespace ginnel::c;

namespace {

// `owner` is a node or an outbox.
ginnel_future* start_future(auto* owner, bool args_valid, ginnel_error* error, auto function) {
  ginnel_future* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    if (!owner || !args_valid) return usage_error(error, "a required argument is NULL");
    out = ginnel_future::make(owner->link, function());
    return GINNEL_OK;
  });
  return out;
}

}  // namespace

extern "C" {

ginnel_future* ginnel_request_future(ginnel_node* node, const char* peer, const char* channel,
                                     const void* data, size_t size, int64_t timeout_ms, int flags,
                                     ginnel_error* error) {
  return start_future(node, peer && channel, error, [&] {
    return node->node.request(peer, channel, to_span(data, size), to_timeout(timeout_ms),
                              to_if_unserved(flags));
  });
}

ginnel_future* ginnel_send_acked_future(ginnel_node* node, const char* const* peers,
                                        size_t peer_count, const char* channel, const void* data,
                                        size_t size, int64_t timeout_ms, ginnel_error* error) {
  return start_future(node, (peers || peer_count == 0) && channel, error, [&] {
    const std::vector<std::string> to(peers, peers + peer_count);
    return node->node.send_acked(to, channel, to_span(data, size), to_timeout(timeout_ms));
  });
}

ginnel_future* ginnel_open_stream_future(ginnel_node* node, const char* peer, const char* channel,
                                         int64_t timeout_ms, ginnel_error* error) {
  return start_future(node, peer && channel, error, [&] {
    return node->node.open_stream(peer, channel, to_timeout(timeout_ms));
  });
}

ginnel_future* ginnel_outbox_dead_letters(ginnel_outbox* outbox, size_t limit,
                                          ginnel_error* error) {
  return start_future(outbox, true, error, [&] { return outbox->outbox.dead_letters(limit); });
}

ginnel_future* ginnel_outbox_retry_dead_letter(ginnel_outbox* outbox, const char* id,
                                               ginnel_error* error) {
  return start_future(outbox, id, error, [&] { return outbox->outbox.retry_dead_letter(id); });
}

ginnel_future* ginnel_outbox_remove_dead_letter(ginnel_outbox* outbox, const char* id,
                                                ginnel_error* error) {
  return start_future(outbox, id, error, [&] { return outbox->outbox.remove_dead_letter(id); });
}

const ginnel_result* ginnel_future_wait(ginnel_future* future, int64_t timeout_ms) {
  return future ? future->pin()->wait(to_timeout(timeout_ms)) : nullptr;
}

void ginnel_future_free(ginnel_future* future) {
  if (future) future->release();
}

}  // extern "C"

// C API: inboxes, for event loops and for languages in which a callback per message is too slow.
#include <list>

#include "api/c/handles.h"

struct ginnel_inbox {
  std::unique_ptr<ginnel::Inbox> inbox;
  std::optional<ginnel::Inbox::Batch> batch = {};
  std::string sender = {};
  std::list<ginnel::c::HeaderList> header_lists = {};
  std::vector<const char* const*> headers = {};
  ginnel_batch view = {};  // points into the members above
};

using namespace ginnel::c;
using ginnel::Inbox;

namespace {

ginnel_inbox* open_inbox(ginnel_node* node, Inbox::Kind kind, const char* channel,
                         ginnel_inbox_fn ready, void* user, ginnel_error* error,
                         const ginnel_subscribe_options* options = nullptr) {
  const auto known = to_subscribe_options(options);
  ginnel_inbox* out = nullptr;
  call(
      node && channel && ready && known, error,
      [&] {
        return node->node.open_inbox(kind, channel, [=] { return ready(user) != 0; }, *known);
      },
      [&](std::unique_ptr<Inbox> inbox) { out = new ginnel_inbox{std::move(inbox)}; });
  return out;
}

}  // namespace

extern "C" {

ginnel_inbox* ginnel_inbox_open(ginnel_node* node, const char* channel, ginnel_inbox_fn ready,
                                void* user, const ginnel_subscribe_options* options,
                                ginnel_error* error) {
  return open_inbox(node, Inbox::Kind::kMessages, channel, ready, user, error, options);
}

ginnel_inbox* ginnel_inbox_open_observer(ginnel_node* node, const char* channel,
                                         ginnel_inbox_fn ready, void* user, ginnel_error* error) {
  return open_inbox(node, Inbox::Kind::kObserved, channel, ready, user, error);
}

ginnel_inbox* ginnel_inbox_open_requests(ginnel_node* node, const char* channel,
                                         ginnel_inbox_fn ready, void* user, ginnel_error* error) {
  return open_inbox(node, Inbox::Kind::kRequests, channel, ready, user, error);
}

const ginnel_batch* ginnel_inbox_take(ginnel_inbox* inbox) {
  if (!inbox) return nullptr;
  inbox->batch = inbox->inbox->take();
  if (!inbox->batch) return nullptr;
  const Inbox::Batch& batch = *inbox->batch;
  inbox->sender = batch.from.text();
  inbox->header_lists.clear();
  inbox->headers.clear();
  for (ginnel::Headers& headers : inbox->batch->headers)
    inbox->headers.push_back(inbox->header_lists.emplace_back(std::move(headers)).get());
  inbox->view = {sizeof(ginnel_batch),
                 inbox->sender.c_str(),
                 batch.from_name.c_str(),
                 batch.data.data(),
                 batch.data.size(),
                 batch.ends.data(),
                 batch.ends.size(),
                 batch.channel.c_str(),
                 batch.id.c_str(),
                 batch.delivery_count,
                 inbox->headers.empty() ? nullptr : inbox->headers.data(),
                 batch.wants_ack};
  return &inbox->view;
}

void ginnel_inbox_settle(ginnel_inbox* inbox, size_t seen, int failed) {
  ginnel_inbox_settle_with_reason(inbox, seen, failed, nullptr);
}

void ginnel_inbox_settle_with_reason(ginnel_inbox* inbox, size_t seen, int failed,
                                     const char* reason) {
  using enum Inbox::Outcome;
  const Inbox::Outcome outcome = failed == GINNEL_INBOX_ABORTED    ? kAborted
                                 : failed == GINNEL_INBOX_REJECTED ? kRejected
                                 : failed != 0                     ? kFailed
                                                                   : kCompleted;
  if (inbox) inbox->inbox->settle(seen, outcome, text_or_empty(reason));
}

ginnel_delivery* ginnel_inbox_defer(ginnel_inbox* inbox) {
  return inbox ? new ginnel_delivery{inbox->inbox->defer()} : nullptr;
}

ginnel_request* ginnel_inbox_take_request(ginnel_inbox* inbox) {
  const auto request = inbox ? inbox->inbox->take_request() : std::nullopt;
  return request ? new ginnel_request{*request} : nullptr;
}

uint64_t ginnel_inbox_missed(const ginnel_inbox* inbox) {
  return inbox ? inbox->inbox->missed() : 0;
}

void ginnel_inbox_stop(ginnel_inbox* inbox) {
  if (inbox) inbox->inbox->cancel();
}

void ginnel_inbox_free(ginnel_inbox* inbox) {
  ginnel_inbox_stop(inbox);  // waits for a callback that is still using the batch
  delete inbox;
}

}  // extern "C"

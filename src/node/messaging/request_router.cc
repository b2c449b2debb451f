#include "node/messaging/request_router.h"

namespace ginnel::node {

void RequestRouter::send(Instant now, AckedSend request, ConstBytes data, WhenUnserved unserved) {
  const bool may_retry = request.peer_text == kAnyAlias || unserved == WhenUnserved::kWait;
  if (!may_retry || data.size() > wire::kMessageBytesMax)
    return messages_.start_send(now, std::move(request), data);
  Routed routed{
      request,
      to_vector(data),
      unserved,
      {Errc::kNotServed,
       "no reachable node handles requests on channel " + request.kcp_stream.channel, ""}};
  if (!quota_.has_capacity(request.peer_text, routed.cost())) {
    return emit(RequestCompleted{
        request.call,
        {},
        request.peer_text,
        Fail(Error{Errc::kWouldBlock, "too many requests in flight to " + request.peer_text,
                   "wait for some to complete"})});
  }
  quota_.add(request.peer_text, routed.cost());
  attempt(now, routed_.emplace(request.call, std::move(routed)).first->second);
}

// May complete the request, which destroys `routed`.
void RequestRouter::attempt(Instant now, Routed& routed) {
  AckedSend request = routed.request;
  if (now >= request.deadline) return back_off(now, routed);
  if (request.peer_text == kAnyAlias) {
    routed.chosen = choose(routed);
    if (!routed.chosen) return back_off(now, routed);
    request.peer_text = routed.chosen->text();
  } else if (!routed.rejected.empty()) {
    return back_off(now, routed);
  }
  messages_.start_send(now, std::move(request), routed.data);
}

void RequestRouter::back_off(Instant now, Routed& routed) {
  const AckedSend& request = routed.request;
  if (routed.unserved == WhenUnserved::kFail || now >= request.deadline) {
    return handle_outcome({request.call, {}, request.peer_text, Fail(routed.error)}, false);
  }
  if (routed.backoff == kBackoffInitial) {
    emit(AwaitingListener{request.call, request.peer_text, request.kcp_stream.channel});
  }
  routed.rejected.clear();
  // An attempt just before the deadline would turn a definite failure into a timeout.
  const bool has_time = now + routed.backoff * 3 / 2 < request.deadline;
  retries_.set(request.call, has_time ? now + routed.backoff : request.deadline);
  routed.backoff = std::min(2 * routed.backoff, kBackoffMax);
}

// Least outstanding requests, with round-robin among equals. A node that may be dead is chosen only
// if there is no other.
std::optional<Id> RequestRouter::choose(const Routed& routed) {
  if (loads_.size() > directory_.peers().size() + 1) {
    std::erase_if(loads_, [](const auto& entry) { return entry.second.in_flight == 0; });
  }
  auto candidates = subscriptions_.listeners(routed.request.kcp_stream);
  std::erase_if(candidates,
                [&](const auto& listener) { return routed.rejected.contains(listener.id); });
  if (candidates.empty()) return std::nullopt;
  const auto rank = [&](const ChannelDirectory::Listener& listener) {
    const Load& load = loads_[listener.id];
    return std::tuple(listener.is_suspect || is_unresponsive(listener.id), load.in_flight,
                      load.last_choice);
  };
  const Id best = std::ranges::min_element(candidates, {}, rank)->id;
  Load& load = loads_[best];
  ++load.in_flight;
  load.last_choice = ++choices_;
  return best;
}

// The hubs, or our own unacknowledged data, may reveal a failure before gossip does.
bool RequestRouter::is_unresponsive(const Id& id) const {
  const Session* session = find(id);
  if (session && session->messages.peer_timeout.elapsed() >= PeerTimeout::kTickInterval)
    return true;
  const Peer* peer = directory_.find(id);
  return peer && !peer->hubs.empty() && !peer->is_online();
}

void RequestRouter::handle_outcome(RequestCompleted outcome, bool was_rejected) {
  const auto it = routed_.find(outcome.call);
  const bool should_retry = was_rejected && it != routed_.end() &&
                            (it->second.chosen || outcome.reply.error().code == Errc::kNotServed);
  if (!should_retry) {
    cancel(outcome.call);
    return emit(std::move(outcome));
  }
  release_load(it->second);
  it->second.rejected.insert(outcome.peer);
  it->second.error = outcome.reply.error();
  rejected_calls_.push_back(outcome.call);
}

void RequestRouter::pump(Instant now) {
  while (const auto call = retries_.take_expired(now)) attempt(now, routed_.at(*call));
  while (!rejected_calls_.empty()) {
    for (const std::uint64_t call : std::exchange(rejected_calls_, {})) {
      if (const auto it = routed_.find(call); it != routed_.end()) attempt(now, it->second);
    }
  }
}

void RequestRouter::cancel(std::uint64_t call) {
  const auto it = routed_.find(call);
  if (it == routed_.end()) return;
  release_load(it->second);
  quota_.remove(it->second.request.peer_text, it->second.cost());
  retries_.stop(call);
  routed_.erase(it);
}

void RequestRouter::release_load(Routed& routed) {
  if (routed.chosen) --loads_[*routed.chosen].in_flight;
  routed.chosen.reset();
}

}  // namespace ginnel::node

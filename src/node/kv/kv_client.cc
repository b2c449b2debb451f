#include "node/kv/kv_client.h"

namespace ginnel::node {
namespace {

// Doubles with each timeout, since a large page can take longer on a slow link.
constexpr Nanoseconds kKvAttemptTimeout = 3s;
constexpr Nanoseconds kKvFirstBackoff = 30ms;
constexpr int kKvDoublingsMax = 5;
// How long a long poll is retried before its watch counts as interrupted.
constexpr Nanoseconds kKvPollRetryTime = 5s;

Nanoseconds doubled(Nanoseconds time, int count) {
  return time * (1 << std::min(count, kKvDoublingsMax));
}

Error store_unavailable(std::string reason) {
  return kv::to_error(kv::failure(kv::Status::kUnavailable, std::move(reason)));
}

}  // namespace

void KvClient::start(Instant now, std::uint64_t call, KvCall options) {
  Pending& pending = pending_[call] = {std::move(options), call};
  if (own_.uses_shared_secret())
    return fail(pending, {Errc::kSharedSecret, "a shared-secret network has no key-value store",
                          "use metadata instead"});
  if (kv::is_long_poll(pending.operation)) pending.timeout = kKvPollRetryTime;
  if (!std::holds_alternative<kv::Changes>(pending.operation)) idle_.record_use(now);
  pending.deadline = now + pending.delay + pending.timeout;
  if (auto* write = std::get_if<kv::Write>(&pending.operation)) {
    pending.has_caller_id = write->id.since != 0;
    if (!pending.has_caller_id) write->id.nonce = rng_.array<sizeof write->id.nonce>();
  }
  if (pending.delay > 0ns) return timers_.set(call, now + pending.delay);
  enqueue(now, pending);
}

void KvClient::cancel(std::uint64_t call) {
  const auto it = pending_.find(call);
  if (it == pending_.end()) return;
  end_attempt(it->second);
  timers_.stop(call);
  pending_.erase(it);
}

// --- Sending

Result<std::vector<Id>, Error> KvClient::find_hubs(
    const std::optional<kv::StoreAddress>& chosen) const {
  if (!chosen && !location_) return Fail(store_unavailable("no hub has sent its location yet"));
  if (!chosen && location_->successor) return Fail(kv::to_error(kv::failure(kv::Status::kStopped)));
  const kv::StoreAddress& store = chosen ? *chosen : location_->current;
  if (store.hub && authority_.is_revoked(*store.hub))
    return Fail(
        Error{Errc::kUnavailable, "the hub of the key-value store was revoked",
              "ginnel kv restore BACKUP --to HUB --force, or --empty if there is no backup"});
  std::vector<Id> out;
  for (const auto& [hub, membership] : authority_.hubs()) {
    const Session* session = find(hub);
    const bool is_connected =
        session && session->is_ready() && (!session->is_to_hub() || session->is_to_online_hub());
    if (store.is_served_by(hub) && (hub == self_.id || is_connected)) out.push_back(hub);
  }
  if (out.empty())
    return Fail(store_unavailable(store.hub ? "its hub is unreachable" : "no hub is reachable"));
  return out;
}

// Prefers the hub whose last failure is the oldest, and then the nearest one.
Result<void, Error> KvClient::assign_hub(Instant now, Pending& pending) {
  if (pending.store || location_)
    pending.destination = pending.store ? *pending.store : location_->current;
  auto hubs = find_hubs(pending.store);
  if (!hubs) {
    const std::optional<Id>& only = pending.destination.hub;
    if (only && *only != self_.id) opener_->ensure_background_session(now, *only);
    return Fail(hubs.error());
  }
  if (!pending.hub.is_nil())
    std::erase_if(*hubs, [&](const Id& hub) { return hub != pending.hub; });
  if (hubs->empty()) return Fail(store_unavailable("its hub is unreachable"));
  pending.assigned_hub = std::ranges::min(*hubs, {}, [&](const Id& hub) {
    const Nanoseconds rtt = hub == self_.id ? 0ns : find(hub)->rtt().value_or(kKvAttemptTimeout);
    return std::pair(last_failure_[hub], rtt);
  });
  return {};
}

void KvClient::enqueue(Instant now, Pending& pending) {
  end_attempt(pending);
  if (auto assigned = assign_hub(now, pending); !assigned)
    return retry(now, pending, assigned.error());
  queued_[pending.assigned_hub].insert(pending.call);
  timers_.set(pending.call, std::min(pending.deadline, now + kKvAttemptTimeout));
  wake_hub(pending.assigned_hub);
}

void KvClient::wake_hub(const Id& hub) {
  if (const Session* session = find(hub)) wake(*session);
}

std::optional<kv::Request> KvClient::poll_request(Instant now, const Id& hub) {
  const auto queue = queued_.find(hub);
  if (queue == queued_.end() || queue->second.empty() || in_window_ >= kKvWindow)
    return std::nullopt;
  Pending& pending = pending_.at(queue->second.extract(queue->second.begin()).value());
  pending.is_in_flight = true;
  pending.tried.insert(hub);
  ++pending.attempts;
  const Instant timeout = now + doubled(kKvAttemptTimeout, pending.timeouts);
  if (kv::is_long_poll(pending.operation)) {
    timers_.set(pending.call, timeout + kKvPollTimeout);
  } else {
    timers_.set(pending.call, std::min(timeout, pending.deadline));
    ++in_window_;
  }
  if (auto* write = std::get_if<kv::Write>(&pending.operation)) prepare(pending, *write);
  return kv::Request{
      {pending.call + call_offset_, pending.attempts}, pending.destination, pending.operation};
}

// The id may change only while no copy with the old one can have an effect.
void KvClient::prepare(Pending& pending, kv::Write& write) {
  write.has_duplicates = pending.has_caller_id || !pending.unresolved.empty();
  if (!write.has_duplicates) write.id.since = last_seen_;
  if (kv::generation_of(write.id.since) == pending.destination.generation)
    pending.unresolved.insert(pending.attempts);
}

void KvClient::end_attempt(Pending& pending) {
  queued_[pending.assigned_hub].erase(pending.call);
  if (!std::exchange(pending.is_in_flight, false) || kv::is_long_poll(pending.operation)) return;
  --in_window_;
  for (const auto& [hub, queue] : queued_) {
    if (!queue.empty()) wake_hub(hub);
  }
}

// --- Results

void KvClient::handle_reply(Instant now, const Id& hub, kv::Reply reply) {
  using kv::Status;
  const auto it = pending_.find(reply.attempt.call - call_offset_);
  if (it == pending_.end() || !it->second.tried.contains(hub)) return;
  Pending& pending = it->second;
  kv::Response& response = reply.response;
  const Status status = response.status;
  if (status != Status::kUnknown) pending.unresolved.erase(reply.attempt.number);
  // A later attempt can still succeed after an earlier one was rejected.
  if (!response.ok() && (!pending.is_in_flight || reply.attempt.number != pending.attempts)) return;
  // Within a generation it never decreases, which lets the store detect that it was rolled back.
  const bool is_same_generation =
      kv::generation_of(response.revision) == kv::generation_of(last_seen_);
  if (response.revision > (is_same_generation ? last_seen_ : 0) && !pending.store)
    last_seen_ = response.revision;
  if (response.ok() && std::holds_alternative<kv::Probe>(pending.operation))
    response.detail = kv::RequestId{response.revision, rng_.array<16>()}.text();

  const bool is_for_admin =
      pending.store && (status == Status::kMissing || status == Status::kFull);
  if (response.ok() || status == Status::kGap || is_for_admin) {
    end_attempt(pending);
    pending.assigned_hub = hub;
    complete(pending, kv::encode(response));
  } else if (kv::is_verdict(status)) {
    complete(pending, Fail(kv::to_error(response)));
  } else if (status == Status::kStaleId) {
    if (!pending.has_caller_id && pending.unresolved.empty()) return enqueue(now, pending);
    Error error = kv::outcome_unknown_error("the store has moved, or has discarded its result");
    error.hint = "read the key to find out";
    complete(pending, Fail(std::move(error)));
  } else if (status == Status::kDenied || status == Status::kFull) {
    fail(pending, kv::to_error(response));
  } else {
    retry(now, pending, kv::to_error(response));
  }
}

void KvClient::retry(Instant now, Pending& pending, Error reason) {
  if (pending.is_in_flight) last_failure_[pending.assigned_hub] = now;
  end_attempt(pending);
  if (kv::is_long_poll(pending.operation) && pending.failures == 0)
    pending.deadline = now + pending.timeout;
  pending.last_error = std::move(reason);
  const Nanoseconds backoff = doubled(kKvFirstBackoff, pending.failures++);
  timers_.set(pending.call,
              std::min(std::max(now, pending.deadline), now + rng_.between(backoff / 2, backoff)));
}

void KvClient::fail(Pending& pending, const Error& reason) {
  complete(pending,
           Fail(pending.unresolved.empty() ? reason : kv::outcome_unknown_error(reason.text)));
}

void KvClient::complete(Pending& pending, Result<ByteVector, Error> response) {
  emit(KvCompleted{pending.call, pending.assigned_hub, std::move(response)});
  cancel(pending.call);
}

void KvClient::handle_hub_lost(Instant now, const Id& hub) {
  for (auto& [call, pending] : pending_) {
    if (pending.assigned_hub == hub && (pending.is_in_flight || queued_[hub].contains(call)))
      retry(now, pending, store_unavailable("the connection to its hub was lost"));
  }
}

void KvClient::handle_timeout(Instant now) {
  while (const auto call = timers_.take_expired(now)) {
    Pending& pending = pending_.at(*call);
    Error reason = pending.last_error.value_or(
        store_unavailable("its hub or backend did not respond in time"));
    if (pending.is_in_flight) {
      ++pending.timeouts;
      retry(now, pending, std::move(reason));
    } else if (pending.deadline <= now) {
      fail(pending, reason);
    } else {
      enqueue(now, pending);
    }
  }
}

}  // namespace ginnel::node

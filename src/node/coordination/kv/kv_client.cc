#include "node/coordination/kv/kv_client.h"

#include "base/problem_ids.h"

namespace ginnel::node {
namespace {

// If a hub sends nothing at all for this long, another one is asked before it counts as offline.
constexpr Nanoseconds kKvSilenceMax = 3s;
// The messaging component needs a deadline even for a request that only a lack of progress ends.
constexpr Nanoseconds kKvTransferMax = 24h;
constexpr Nanoseconds kKvFirstBackoff = 30ms;
constexpr int kKvDoublingsMax = 5;
// How long a long poll is retried before its watch counts as interrupted.
constexpr Nanoseconds kKvPollRetryTime = 5s;

Error store_unavailable(std::string reason) {
  return kv::to_error(kv::failure(kv::Status::kUnavailable, std::move(reason)));
}

// Small operations have a channel of their own, so that they do not wait behind pages.
std::string channel_for(const kv::Operation& operation) {
  return std::string(kv::is_paged(operation) ? wire::kKvPageChannel : wire::kKvChannel);
}

}  // namespace

void KvClient::start(Instant now, std::uint64_t call, KvCall options) {
  Pending& pending = pending_[call] = {std::move(options), call};
  is_used_ = true;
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
  send(now, pending);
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
    return Fail(Error{Errc::kUnavailable, "the hub of the key-value store was revoked",
                      hints::kRestoreStoreElsewhere});
  std::vector<Id> out;
  for (const auto& [hub, membership] : authority_.hubs()) {
    const Session* session = find(hub);
    const bool is_connected = session && session->is_ready() &&
                              session->messages.peer_accepts_requests() &&
                              (!session->is_to_hub() || session->is_to_online_hub());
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
    const Nanoseconds rtt = hub == self_.id ? 0ns : find(hub)->rtt().value_or(kKvSilenceMax);
    return std::pair(last_failure_[hub], rtt);
  });
  return {};
}

void KvClient::send(Instant now, Pending& pending) {
  if (pending.deadline <= now) {
    return fail(pending, pending.last_error.value_or(
                             store_unavailable("its hub or backend did not respond in time")));
  }
  if (auto assigned = assign_hub(now, pending); !assigned)
    return retry(now, pending, assigned.error());
  if (auto* write = std::get_if<kv::Write>(&pending.operation)) prepare(pending, *write);
  const kv::Request request{pending.destination,
                            pending.is_probing ? kv::Probe() : pending.operation};
  pending.request = ++last_request_;
  pending.sent_at = now;
  calls_by_request_[pending.request] = pending.call;
  sender_.submit(
      now, {.kind = Outgoing::Kind::kRequest,
            .call = pending.request,
            .peer_text = "its hub",
            .channel = channel_for(pending.operation),
            .payload = std::make_shared<ByteVector>(kv::encode(request)),
            .deadline = kv::is_paged(pending.operation) ? now + kKvTransferMax : pending.deadline,
            .peer = pending.assigned_hub});
  await_reply(now, pending);
}

// The id may change only while no copy with the old one can have an effect.
void KvClient::prepare(Pending& pending, kv::Write& write) const {
  write.has_duplicates = pending.has_caller_id || pending.unresolved > 0;
  if (!write.has_duplicates) write.id.since = last_seen_;
  pending.is_probing =
      !write.has_duplicates && kv::generation_of(last_seen_) != pending.destination.generation;
  if (!pending.is_probing) ++pending.unresolved;
}

void KvClient::end_attempt(Pending& pending) {
  if (calls_by_request_.erase(pending.request) != 0) sender_.cancel(pending.request);
  pending.request = 0;
}

// --- Waiting

void KvClient::await_reply(Instant now, Pending& pending) {
  const bool is_long_poll = kv::is_long_poll(pending.operation);
  const Instant expiry =
      is_long_poll ? std::max(pending.deadline, pending.sent_at + kKvPollTimeout + pending.timeout)
                   : pending.deadline;
  if (expiry <= now || should_fail_over(now, pending))
    return retry(now, pending, pending.last_error);
  timers_.set(pending.call, is_long_poll ? expiry : std::min(expiry, now + kKvSilenceMax));
}

bool KvClient::should_fail_over(Instant now, const Pending& pending) const {
  const Session* session = find(pending.assigned_hub);
  if (!session || !pending.hub.is_nil()) return false;
  const Instant silent_since =
      std::max(pending.sent_at, session->last_activity().value_or(Instant{}));
  if (now - silent_since < kKvSilenceMax) return false;
  const auto hubs = find_hubs(pending.store);
  return hubs && hubs->size() > 1;
}

// The data that is moving may belong to other pages, which this one waits behind.
void KvClient::extend_deadline(Pending& pending) {
  const Instant extended =
      sessions_.last_progress(pending.assigned_hub, wire::kKvPageChannel) + pending.timeout;
  if (!kv::is_paged(pending.operation) || extended <= pending.deadline) return;
  pending.deadline = extended;
  emit(KvProgressed{pending.call});
}

void KvClient::handle_hub_offline(Instant now, const Id& hub) {
  for (auto& [call, pending] : pending_) {
    if (pending.request != 0 && pending.assigned_hub == hub)
      retry(now, pending, store_unavailable("the connection to its hub was lost"));
  }
}

void KvClient::handle_timeout(Instant now) {
  while (const auto call = timers_.take_expired(now)) {
    Pending& pending = pending_.at(*call);
    if (pending.request != 0) {
      extend_deadline(pending);
      await_reply(now, pending);
    } else {
      send(now, pending);
    }
  }
}

// --- Results

void KvClient::handle_result(Instant now, const RequestCompleted& result) {
  const auto call = calls_by_request_.extract(result.call);
  if (call.empty()) return;  // canceled since
  Pending& pending = pending_.at(call.mapped());
  if (!result.reply) {
    const Error& error = result.reply.error();
    if (error.code == Errc::kTimeout) return retry(now, pending, pending.last_error);
    if (error.code == Errc::kRefused || error.code == Errc::kNotServed) pending.resolve();
    return retry(now, pending, store_unavailable(error.text));
  }
  auto response =
      out_.parsed(result.reply->size() <= kv::kMessageBytesMax ? kv::parse_response(*result.reply)
                                                               : std::nullopt);
  if (!response) return retry(now, pending, store_unavailable("its hub's response is malformed"));
  handle_response(now, pending, *std::move(response));
}

void KvClient::handle_response(Instant now, Pending& pending, kv::Response response) {
  using kv::Status;
  const Status status = response.status;
  if (status != Status::kUnknown) pending.resolve();
  // Within a generation it never decreases, which lets the store detect that it was rolled back.
  const bool is_same_generation =
      kv::generation_of(response.revision) == kv::generation_of(last_seen_);
  if (response.revision > (is_same_generation ? last_seen_ : 0) && !pending.store)
    last_seen_ = response.revision;
  if (response.ok() && std::holds_alternative<kv::Probe>(pending.operation))
    response.detail = kv::RequestId{response.revision, rng_.array<16>()}.text();

  const bool is_for_admin =
      pending.store && (status == Status::kMissing || status == Status::kFull);
  const bool can_renew_id =
      pending.is_probing
          ? response.ok()
          : status == Status::kStaleId && !pending.has_caller_id && pending.unresolved == 0;
  if (can_renew_id) {
    end_attempt(pending);
    send(now, pending);
  } else if (response.ok() || status == Status::kGap || is_for_admin) {
    complete(pending, kv::encode(response));
  } else if (kv::is_verdict(status)) {
    complete(pending, Fail(kv::to_error(response)));
  } else if (status == Status::kStaleId) {
    Error error = kv::outcome_unknown_error("the store has moved, or has discarded its result");
    error.set_hint("read the key to find out");
    complete(pending, Fail(std::move(error)));
  } else if (status == Status::kDenied || status == Status::kFull) {
    fail(pending, kv::to_error(response));
  } else {
    retry(now, pending, kv::to_error(response));
  }
}

void KvClient::retry(Instant now, Pending& pending, std::optional<Error> reason) {
  if (pending.request != 0) last_failure_[pending.assigned_hub] = now;
  end_attempt(pending);
  if (kv::is_long_poll(pending.operation) && pending.failures == 0)
    pending.deadline = now + pending.timeout;
  pending.last_error = std::move(reason);
  const Nanoseconds backoff =
      kKvFirstBackoff * (1 << std::min(pending.failures++, kKvDoublingsMax));
  timers_.set(pending.call,
              std::min(std::max(now, pending.deadline), now + rng_.between(backoff / 2, backoff)));
}

void KvClient::fail(Pending& pending, const Error& reason) {
  complete(pending,
           Fail(pending.unresolved == 0 ? reason : kv::outcome_unknown_error(reason.text)));
}

void KvClient::complete(Pending& pending, Result<ByteVector, Error> response) {
  emit(KvCompleted{pending.call, pending.assigned_hub, std::move(response)});
  cancel(pending.call);
}

}  // namespace ginnel::node

#include "node/coordination/master/lock_client.h"

#include <algorithm>
#include <limits>

#include "base/problem_ids.h"
#include "base/timers.h"

namespace ginnel::node {
namespace {

using wire::LockRejected;

// Shorter than the renewal interval, since the Master may be new or not yet connected.
constexpr Nanoseconds kLockRetryInterval = 250ms;
// A pending request fails if the Master does not respond within this time.
constexpr Nanoseconds kLockResponseTimeout = 15s;
constexpr Instant kNever{std::numeric_limits<std::int64_t>::max()};

Error no_lock_master() {
  return {Errc::kNoQuorum, "there is currently no Master to grant locks", hints::kShowMaster};
}

Error lock_lost(const std::string& name, std::string reason) {
  return {Errc::kNotMaster, "lock " + name + " was lost: " + std::move(reason), ""};
}

}  // namespace

// --- Application interface

void LockClient::acquire(Instant now, std::uint64_t call, LockOptions options) {
  // Use a random request number, so that a restarted node does not inherit its previous locks.
  const auto it =
      locks_.emplace(rng_.u64(), Lock{.call = call, .options = std::move(options)}).first;
  Lock& lock = it->second;
  lock.deadline = lock.options.timeout ? now + *lock.options.timeout : kNever;
  lock.unanswered_since = now;
  if (!wire::is_lock_name(lock.options.name)) {
    return fail(it,
                {Errc::kUsage, "lock name must be 1 to 64 ASCII characters without spaces", ""});
  }
  send_request(now, it);
}

LockClient::Locks::iterator LockClient::find(std::uint64_t call) {
  return std::ranges::find(locks_, call, [](const auto& entry) { return entry.second.call; });
}

void LockClient::release(std::uint64_t call) {
  const auto it = find(call);
  if (it == locks_.end()) return;
  const Lock& lock = it->second;
  requests_.push_back({lock.server, {wire::LockRelease{it->first, lock.options.name}}});
  locks_.erase(it);
}

void LockClient::abandon(std::uint64_t call) {
  const auto it = find(call);
  if (it == locks_.end()) return;
  if (!it->second.is_held) return release(call);  // no work has started
  locks_.erase(it);
}

void LockClient::fail(Locks::iterator it, Error reason) {
  const Lock& lock = it->second;
  events_.push_back(LockEnded{lock.call, std::move(reason)});
  // The holder's work may still be running, and has the rest of the lease to stop.
  if (!lock.is_held)
    requests_.push_back({lock.server, {wire::LockRelease{it->first, lock.options.name}}});
  locks_.erase(it);
}

// --- Protocol

bool LockClient::can_use_provisional(const Lock& lock) const {
  return lock.options.allow_provisional && !leaders_.is_present && !leaders_.provisional.is_nil();
}

// A provisional Master cannot renew a fenced grant.
Id LockClient::server_for(const Lock& lock) const {
  return can_use_provisional(lock) && !lock.proof ? leaders_.provisional : leaders_.master;
}

void LockClient::send_request(Instant now, Locks::iterator it) {
  Lock& lock = it->second;
  if (std::exchange(lock.is_answered, false)) lock.unanswered_since = now;
  lock.next_send_at = now + kLockRetryInterval;
  lock.server = server_for(lock);
  const LockOptions& options = lock.options;
  requests_.push_back({lock.server,
                       {wire::LockAcquire{.request_id = it->first,
                                          .timestamp = static_cast<std::uint64_t>(now.ns),
                                          .no_wait = options.try_only,
                                          .allow_provisional = options.allow_provisional,
                                          .name = options.name,
                                          .proof = lock.proof}}});
}

void LockClient::set_leaders(Instant now, const LockLeaders& leaders) {
  const bool master_recovered = leaders.is_present && !leaders_.is_present;
  leaders_ = leaders;
  for (auto it = locks_.begin(); it != locks_.end();) {
    const auto next = std::next(it);
    Lock& lock = it->second;
    const bool server_changed = server_for(lock) != lock.server;
    if (server_changed && lock.is_held && !lock.proof) {
      fail(it, lock_lost(lock.options.name, "the provisional Master stepped down"));
    } else if (server_changed || master_recovered) {
      lock.is_answered = true;  // restart the response timer
      send_request(now, it);
    }
    it = next;
  }
}

void LockClient::handle_response(Instant now, const Id& from, const wire::LockResponse& response) {
  const auto it = locks_.find(response.request_id);
  if (it == locks_.end() || from != it->second.server) return;
  it->second.is_answered = true;
  it->second.next_send_at = now + kLockRenewInterval;
  std::visit([&](const auto& payload) { handle(now, it, payload); }, response.body);
}

// Measure the lease from our send time, which precedes the Master's start time.
void LockClient::handle(Instant now, Locks::iterator it, const wire::LockHeld& held) {
  Lock& lock = it->second;
  const Instant sent = std::min(now, Instant{static_cast<std::int64_t>(held.timestamp)});
  if (sent + kLockClientLease <= now) return send_request(now, it);  // already expired
  lock.valid_until = std::max(lock.valid_until, sent + kLockClientLease);
  lock.is_held = true;
  lock.next_send_at = lock.valid_until - kLockClientLease + kLockRenewInterval;
  if (held.fence != 0) lock.proof = {held.fence, lock.server, held.signature};
  events_.push_back(LockGranted{lock.call, held.fence, lock.valid_until});
}

void LockClient::handle(Instant, Locks::iterator it, const wire::LockQueued& queued) {
  Lock& lock = it->second;
  if (lock.is_held || lock.holder == queued.holder) return;
  lock.holder = queued.holder;
  events_.push_back(LockWaiting{lock.call, queued.holder});
}

void LockClient::handle(Instant, Locks::iterator it, const LockRejected& rejected) {
  const std::string& name = it->second.options.name;
  switch (rejected.code) {
    case LockRejected::Code::kBusy:
      events_.push_back(LockWaiting{it->second.call, rejected.holder});
      return fail(it, {Errc::kWouldBlock, "another program holds the lock " + name, ""});
    case LockRejected::Code::kDenied:
      return fail(
          it, {Errc::kDenied, "no rule in the network ACL allows lock/" + name + " from this node",
               hints::kShowPolicy});
    case LockRejected::Code::kLost:
      return fail(it, lock_lost(name, "the Master has no record of this node holding it"));
    case LockRejected::Code::kFull:
      return fail(it,
                  {Errc::kWouldBlock, "the Master has reached its lock limit", hints::kListLocks});
    case LockRejected::Code::kProvisional:
      return fail(it, {Errc::kNoQuorum, "only a provisional Master is available", ""});
  }
}

// --- Timers

void LockClient::report_no_master(Lock& lock) {
  if (lock.is_held || std::exchange(lock.reported_no_master, true)) return;
  lock.holder.reset();
  events_.push_back(LockWaiting{lock.call, Id(), false});
}

void LockClient::check_timers(Instant now, Locks::iterator it) {
  Lock& lock = it->second;
  const std::string& name = lock.options.name;
  if (lock.is_held && lock.valid_until <= now) {
    return fail(it, lock_lost(name, "not renewed by a Master for " +
                                        std::to_string(kLockClientLease / 1s) + " s"));
  }
  const bool has_leader = leaders_.is_present || can_use_provisional(lock);
  const bool is_unresponsive = now - lock.unanswered_since > kLockResponseTimeout;
  if (!lock.is_held && !has_leader && lock.deadline <= now) {
    return fail(it, no_lock_master());
  }
  if (!lock.is_held && lock.deadline <= now) {
    return fail(it, {Errc::kTimeout, "lock " + name + " was not released in time", ""});
  }
  if (lock.next_send_at > now) return;
  if (!lock.is_held && lock.options.try_only && !has_leader) return fail(it, no_lock_master());
  if (!has_leader) report_no_master(lock);
  if (!lock.is_held && has_leader && is_unresponsive) {
    return fail(
        it, {Errc::kTimeout, "the Master did not respond to the lock request", hints::kShowMaster});
  }
  send_request(now, it);
}

void LockClient::handle_timeout(Instant now) {
  for (auto it = locks_.begin(); it != locks_.end();) {
    const auto next = std::next(it);
    check_timers(now, it);
    it = next;
  }
}

std::optional<Instant> LockClient::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [number, lock] : locks_) {
    out =
        earlier(out, std::min(lock.next_send_at, lock.is_held ? lock.valid_until : lock.deadline));
  }
  return out;
}

std::optional<LockClient::Outgoing> LockClient::poll_request() {
  if (requests_.empty()) return std::nullopt;
  auto out = std::move(requests_.front());
  requests_.pop_front();
  return out;
}

std::optional<Event> LockClient::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

}  // namespace ginnel::node

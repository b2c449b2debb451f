#include "node/coordination/master/lock_table.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::node {

using wire::LockRejected;

// --- Leadership

void LockTable::set_master(Instant now, std::optional<raft::Term> term) {
  const bool became_master = term && (!term_ || (term == kProvisional) != is_provisional());
  if (became_master && term == kProvisional) {
    clear();
    grace_until_ = now;
  } else if (became_master && is_table_current(now, *term)) {
    extend_leases(now);
  } else if (became_master) {
    clear();
    grace_until_ = is_new_network_ ? now : now + kLockLease;
  }
  if (term && term != kProvisional && *term != grant_term_) {
    grant_term_ = *term;
    grants_ = 0;
    next_check_at_ = now;  // waiters may have been blocked on token exhaustion
  }
  term_ = term;
  if (!term || is_provisional()) return;
  last_master_at_ = now;
  is_new_network_ = false;
}

// The table survives a reelection within one lease, because any interim Master was in its grace
// period. That does not hold for another generation's Master, or if our own grace period was cut
// short: the interim Master may then have renewed a lock that we never saw.
bool LockTable::is_table_current(Instant now, raft::Term term) const {
  return last_master_at_ && now - *last_master_at_ < kLockLease &&
         term / raft::kTermsPerGeneration == grant_term_ / raft::kTermsPerGeneration &&
         (term <= grant_term_ + 1 || !in_grace_period(*last_master_at_));
}

// Holders get extra time after a reelection, since they could not renew meanwhile.
void LockTable::extend_leases(Instant now) {
  for (auto& [name, lock] : locks_) {
    if (lock.holder) lock.holder->expires_at = now + kLockLease;
    for (Waiter& waiter : lock.waiters)
      waiter.last_seen = std::max(waiter.last_seen, now - kLockRenewInterval);
  }
}

void LockTable::clear() {
  locks_.clear();
  quota_.clear();
  last_master_at_.reset();
}

// --- Requests

bool LockTable::needs_proof(Instant now, const Id& from, const wire::LockAcquire& request) const {
  if (!term_ || !request.proof || !in_grace_period(now)) return false;
  const auto it = locks_.find(request.name);
  return it == locks_.end() || !it->second.holder ||
         it->second.holder->requester != Requester{from, request.request_id};
}

void LockTable::handle_acquire(Instant now, const Id& from, const wire::LockAcquire& request,
                               bool is_verified) {
  if (!term_) return;
  const Requester requester{from, request.request_id};
  if (is_provisional() && !request.allow_provisional) {
    return respond(requester, LockRejected{LockRejected::Code::kProvisional, Id()});
  }
  const auto it = locks_.try_emplace(request.name).first;
  Lock& lock = it->second;
  if (lock.holder && lock.holder->expires_at <= now) drop_holder(lock);
  if (lock.holder && lock.holder->requester == requester) {
    lock.holder->expires_at = now + kLockLease;
    respond(requester,
            wire::LockHeld{request.timestamp, lock.holder->fence, lock.holder->signature});
  } else if (!request.proof) {
    enqueue(now, from, request, lock);
  } else if (is_verified && in_grace_period(now) && request.proof->fence <= last_fence() &&
             (!lock.holder || lock.holder->fence < request.proof->fence)) {
    reclaim(now, from, request, lock);
  } else {
    respond(requester, LockRejected{LockRejected::Code::kLost,
                                    lock.holder ? lock.holder->requester.id : Id()});
  }
  update_lock(now, it);
}

// Between conflicting grants, the higher fencing token wins.
void LockTable::reclaim(Instant now, const Id& from, const wire::LockAcquire& request, Lock& lock) {
  const Requester requester{from, request.request_id};
  if (lock.holder) {
    respond(lock.holder->requester, LockRejected{LockRejected::Code::kLost, from});
    drop_holder(lock);
  }
  const raft::Fence fence = request.proof->fence;
  lock.holder = Holder{requester, fence, sign(request.name, from, fence), now + kLockLease};
  quota_.add(from);
  respond(requester, wire::LockHeld{request.timestamp, fence, lock.holder->signature});
}

void LockTable::enqueue(Instant now, const Id& from, const wire::LockAcquire& request, Lock& lock) {
  const Requester requester{from, request.request_id};
  if (request.no_wait && lock.holder) {
    return respond(requester, LockRejected{LockRejected::Code::kBusy, lock.holder->requester.id});
  }
  auto waiter = std::ranges::find(lock.waiters, requester, &Waiter::requester);
  if (waiter == lock.waiters.end()) {
    if (!quota_.has_capacity(from))
      return respond(requester, LockRejected{LockRejected::Code::kFull, Id()});
    quota_.add(from);
    waiter = lock.waiters.insert(lock.waiters.end(), {requester, 0, now, request.no_wait});
  }
  waiter->timestamp = request.timestamp;
  waiter->last_seen = now;
  if (is_grantable(now, lock) && (waiter == lock.waiters.begin() || external_fence_))
    return;  // a grant is imminent
  respond(requester,
          wire::LockQueued{request.timestamp, lock.holder ? lock.holder->requester.id : Id()});
}

void LockTable::handle_release(Instant now, const Id& from, const wire::LockRelease& release) {
  const auto it = locks_.find(release.name);
  if (!term_ || it == locks_.end()) return;
  const Requester requester{from, release.request_id};
  Lock& lock = it->second;
  if (lock.holder && lock.holder->requester == requester) drop_holder(lock);
  const auto waiter = std::ranges::find(lock.waiters, requester, &Waiter::requester);
  if (waiter != lock.waiters.end()) {
    lock.waiters.erase(waiter);
    quota_.remove(from);
  }
  update_lock(now, it);
}

void LockTable::handle_list(const Id& from, const wire::LockList& list) {
  if (!term_) return;
  wire::LockEntries entries;
  for (const auto& [name, lock] : locks_) {
    entries.push_back({name, lock.holder ? lock.holder->requester.id : Id(),
                       lock.holder ? lock.holder->fence : 0,
                       static_cast<std::uint16_t>(lock.waiters.size())});
  }
  respond({from, list.request_id}, std::move(entries));
}

// --- Granting

void LockTable::update_lock(Instant now, Locks::iterator it) {
  const auto& name = it->first;
  auto& lock = it->second;
  expire_waiters(now, lock);
  if (is_grantable(now, lock)) {
    if (const auto fence = next_fence()) grant(name, lock, *fence);
  }
  if (lock.holder) {
    std::erase_if(lock.waiters, [&](const Waiter& waiter) {
      if (!waiter.try_only) return false;
      respond(waiter.requester, LockRejected{LockRejected::Code::kBusy, lock.holder->requester.id});
      quota_.remove(waiter.requester.id);
      return true;
    });
  }
  schedule_check(now, lock);
  if (!lock.holder && lock.waiters.empty()) locks_.erase(it);
}

raft::Fence LockTable::last_fence() const {
  return external_fence_.value_or(raft::make_fence(grant_term_, grants_));
}

std::optional<raft::Fence> LockTable::next_fence() {
  needs_token_ = external_fence_.has_value();
  if (needs_token_ || grants_ + 1 >= raft::kGrantsPerTerm) return std::nullopt;
  return is_provisional() ? 0 : raft::make_fence(grant_term_, ++grants_);
}

void LockTable::handle_token(Instant now, raft::Fence token) {
  if (!term_ || !external_fence_ || token <= *external_fence_) return;
  external_fence_ = token;
  needs_token_ = false;
  for (auto it = locks_.begin(); it != locks_.end();) {
    expire_waiters(now, it->second);
    if (is_grantable(now, it->second)) grant(it->first, it->second, token);
    update_lock(now, it++);
  }
}

// The lease starts at the waiter's last request, matching the client's calculation.
void LockTable::grant(const std::string& name, Lock& lock, raft::Fence fence) {
  const Waiter next = lock.waiters.front();
  lock.waiters.pop_front();
  lock.holder = Holder{next.requester, fence, sign(name, next.requester.id, fence),
                       next.last_seen + kLockLease};
  respond(next.requester, wire::LockHeld{next.timestamp, fence, lock.holder->signature});
}

void LockTable::drop_holder(Lock& lock) {
  quota_.remove(lock.holder->requester.id);
  lock.holder.reset();
}

void LockTable::expire_waiters(Instant now, Lock& lock) {
  std::erase_if(lock.waiters, [&](const Waiter& waiter) {
    if (now - waiter.last_seen < kLockWaiterTimeout) return false;
    quota_.remove(waiter.requester.id);
    return true;
  });
}

crypto::Signature LockTable::sign(const std::string& name, const Id& holder,
                                  raft::Fence fence) const {
  return wire::sign_grant(key_, network_, {name, holder, fence});
}

// --- Timers

void LockTable::schedule_check(Instant now, const Lock& lock) {
  if (lock.holder) next_check_at_ = earlier(next_check_at_, lock.holder->expires_at);
  if (in_grace_period(now)) next_check_at_ = earlier(next_check_at_, grace_until_);
  for (const Waiter& waiter : lock.waiters) {
    next_check_at_ = earlier(next_check_at_, waiter.last_seen + kLockWaiterTimeout);
  }
}

void LockTable::handle_timeout(Instant now) {
  if (!term_ || !next_check_at_ || *next_check_at_ > now) return;
  next_check_at_.reset();
  for (auto it = locks_.begin(); it != locks_.end();) {
    const auto next = std::next(it);
    Lock& lock = it->second;
    if (lock.holder && lock.holder->expires_at <= now) drop_holder(lock);
    update_lock(now, it);
    it = next;
  }
}

std::optional<LockTable::Outgoing> LockTable::poll() {
  if (out_.empty()) return std::nullopt;
  Outgoing out = std::move(out_.front());
  out_.pop_front();
  return out;
}

}  // namespace ginnel::node

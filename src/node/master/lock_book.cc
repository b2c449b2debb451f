#include "node/master/lock_book.h"

#include <algorithm>
#include <limits>

#include "base/timers.h"

namespace ginnel::node {

using control::LockRefused;

// --- being Master

void LockBook::set_master(Instant now, std::optional<election::Term> term) {
  const bool begins = term && (!term_ || (term == kProvisional) != is_provisional());
  if (begins && term == kProvisional) {
    forget();
    quiet_until_ = now;
  } else if (begins && master_at_ && now - *master_at_ < kLockLease) {
    keep(now);
  } else if (begins) {
    forget();
    quiet_until_ = is_new_network_ ? now : now + kLockLease;
  }
  if (term && term != kProvisional && *term != grant_term_) {
    grant_term_ = *term;
    grants_ = 0;
    look_at_ = now;  // the fences of the last term may have been used up
  }
  term_ = term;
  if (!term || is_provisional()) return;
  master_at_ = now;
  is_new_network_ = false;
}

// A hub that was Master less than a lease ago: whoever was Master in between was too new to grant
// anything. Holders could not say that they still hold their locks, so they get time for it.
void LockBook::keep(Instant now) {
  for (auto& [name, lock] : locks_) {
    if (lock.holder) lock.holder->until = now + kLockLease;
    for (Waiter& waiter : lock.waiting) waiter.heard = std::max(waiter.heard, now - kLockSayEach);
  }
}

void LockBook::forget() {
  locks_.clear();
  asks_.clear();
  master_at_.reset();
}

// --- what nodes say

bool LockBook::needs_proof(Instant now, const Id& from, const control::LockWant& want) const {
  if (!term_ || !want.proof || !is_quiet(now)) return false;
  const auto at = locks_.find(want.name);
  return at == locks_.end() || !at->second.holder ||
         at->second.holder->who != Asker{from, want.number};
}

void LockBook::handle_want(Instant now, const Id& from, const control::LockWant& want,
                           bool is_proven) {
  if (!term_) return;
  const Asker who{from, want.number};
  if (is_provisional() && !want.provisional) {
    return say(who, LockRefused{LockRefused::Code::kProvisional, Id()});
  }
  const auto at = locks_.try_emplace(want.name).first;
  Lock& lock = at->second;
  if (lock.holder && lock.holder->until <= now) drop_holder(lock);
  if (lock.holder && lock.holder->who == who) {
    lock.holder->until = now + kLockLease;
    say(who, control::LockHeld{want.stamp, lock.holder->fence, lock.holder->signature});
  } else if (!want.proof) {
    queue(now, from, want, lock);
  } else if (is_proven && is_quiet(now) &&
             want.proof->fence <= election::fence_of(grant_term_, grants_) &&
             (!lock.holder || lock.holder->fence < want.proof->fence)) {
    adopt(now, from, want, lock);
  } else {
    say(who, LockRefused{LockRefused::Code::kLost, lock.holder ? lock.holder->who.id : Id()});
  }
  settle(now, at);
}

// Of two grants the one with the greater fence is the later one.
void LockBook::adopt(Instant now, const Id& from, const control::LockWant& want, Lock& lock) {
  const Asker who{from, want.number};
  if (lock.holder) {
    say(lock.holder->who, LockRefused{LockRefused::Code::kLost, from});
    drop_holder(lock);
  }
  const election::Fence fence = want.proof->fence;
  lock.holder = Holder{who, fence, sign(want.name, from, fence), now + kLockLease};
  asks_.add(from);
  say(who, control::LockHeld{want.stamp, fence, lock.holder->signature});
}

void LockBook::queue(Instant now, const Id& from, const control::LockWant& want, Lock& lock) {
  const Asker who{from, want.number};
  if (want.only_now && lock.holder) {
    return say(who, LockRefused{LockRefused::Code::kBusy, lock.holder->who.id});
  }
  auto waiter = std::ranges::find(lock.waiting, who, &Waiter::who);
  if (waiter == lock.waiting.end()) {
    if (!asks_.has_room(from)) return say(who, LockRefused{LockRefused::Code::kFull, Id()});
    asks_.add(from);
    waiter = lock.waiting.insert(lock.waiting.end(), {who, 0, now, want.only_now});
  }
  waiter->stamp = want.stamp;
  waiter->heard = now;
  if (!lock.holder && !is_quiet(now) && waiter == lock.waiting.begin()) return;  // settle() grants
  say(who, control::LockWaits{want.stamp, lock.holder ? lock.holder->who.id : Id()});
}

void LockBook::handle_release(Instant now, const Id& from, const control::LockRelease& release) {
  const auto at = locks_.find(release.name);
  if (!term_ || at == locks_.end()) return;
  const Asker who{from, release.number};
  Lock& lock = at->second;
  if (lock.holder && lock.holder->who == who) drop_holder(lock);
  const auto waiter = std::ranges::find(lock.waiting, who, &Waiter::who);
  if (waiter != lock.waiting.end()) {
    lock.waiting.erase(waiter);
    asks_.remove(from);
  }
  settle(now, at);
}

void LockBook::handle_list(const Id& from, const control::LockList& list) {
  if (!term_) return;
  control::LockRows rows;
  for (const auto& [name, lock] : locks_) {
    rows.push_back({name, lock.holder ? lock.holder->who.id : Id(),
                    lock.holder ? lock.holder->fence : 0,
                    static_cast<std::uint16_t>(lock.waiting.size())});
  }
  say({from, list.number}, std::move(rows));
}

// --- who gets it next

void LockBook::settle(Instant now, Locks::iterator at) {
  const auto& name = at->first;
  auto& lock = at->second;
  drop_silent(now, lock);
  if (!lock.holder && !is_quiet(now)) grant(name, lock);
  if (lock.holder) {
    std::erase_if(lock.waiting, [&](const Waiter& waiter) {
      if (!waiter.only_now) return false;
      say(waiter.who, LockRefused{LockRefused::Code::kBusy, lock.holder->who.id});
      asks_.remove(waiter.who.id);
      return true;
    });
  }
  look_again(now, lock);
  if (!lock.holder && lock.waiting.empty()) locks_.erase(at);
}

// The lease begins when the node spoke last, because it counts from there, too.
void LockBook::grant(const std::string& name, Lock& lock) {
  if (lock.waiting.empty() || grants_ + 1 >= election::kGrantsPerTerm) return;
  const Waiter next = lock.waiting.front();
  lock.waiting.pop_front();
  const election::Fence fence = is_provisional() ? 0 : election::fence_of(grant_term_, ++grants_);
  lock.holder = Holder{next.who, fence, sign(name, next.who.id, fence), next.heard + kLockLease};
  say(next.who, control::LockHeld{next.stamp, fence, lock.holder->signature});
}

void LockBook::drop_holder(Lock& lock) {
  asks_.remove(lock.holder->who.id);
  lock.holder.reset();
}

void LockBook::drop_silent(Instant now, Lock& lock) {
  std::erase_if(lock.waiting, [&](const Waiter& waiter) {
    if (now - waiter.heard < kLockWaiterSilence) return false;
    asks_.remove(waiter.who.id);
    return true;
  });
}

crypto::Signature LockBook::sign(const std::string& name, const Id& holder,
                                 election::Fence fence) const {
  return control::sign_grant(key_, network_, {name, holder, fence});
}

// --- time

void LockBook::look_again(Instant now, const Lock& lock) {
  if (lock.holder) look_at_ = earlier(look_at_, lock.holder->until);
  if (is_quiet(now)) look_at_ = earlier(look_at_, quiet_until_);
  for (const Waiter& waiter : lock.waiting) {
    look_at_ = earlier(look_at_, waiter.heard + kLockWaiterSilence);
  }
}

void LockBook::handle_timeout(Instant now) {
  if (!term_ || !look_at_ || *look_at_ > now) return;
  look_at_.reset();
  for (auto at = locks_.begin(); at != locks_.end();) {
    const auto next = std::next(at);
    Lock& lock = at->second;
    if (lock.holder && lock.holder->until <= now) drop_holder(lock);
    settle(now, at);
    at = next;
  }
}

std::optional<LockBook::Outgoing> LockBook::poll() {
  if (out_.empty()) return std::nullopt;
  Outgoing out = std::move(out_.front());
  out_.pop_front();
  return out;
}

}  // namespace ginnel::node

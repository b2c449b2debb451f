#include "api/client/call_table.h"

#include "api/held_lock.h"
#include "base/problem_ids.h"
#include "proto/kv/messages.h"

namespace ginnel::api {
namespace {

Error lease_expired_error() {
  return {Errc::kNotMaster, "lock lost: its lease was not renewed in time", hints::kShowStatus};
}

}  // namespace

// Used on the I/O thread only, once the call has been queued.
struct CallTable::LockState {
  LockDone done;
  std::shared_ptr<Listener<Error>> on_lost;
  std::shared_ptr<HeldLock> held;  // set once granted
};

void CallTable::Entry::abandon(std::uint64_t call, const Error& reason) const {
  done({call, is_write ? kv::outcome_unknown_error(reason.text) : reason});
}

std::uint64_t CallTable::add(broker::Call call, Entry entry, const CancelToken& token) {
  if (executor_->is_forked()) {
    entry.done({0, node_closed_error()});
    return 0;
  }
  call.timeout = std::clamp(call.timeout, 0ns, broker::kTimeoutMax);
  entry.timeout = call.timeout + kTimeoutGrace;
  entry.deadline = executor_->now() + entry.timeout;
  entry.is_write = call.kind == broker::Call::Kind::kKvWrite;
  const bool is_delayed = call.kind == broker::Call::Kind::kDelayedKvRead;
  std::unique_lock guard(mutex_);
  const std::uint64_t id = call.call = ++last_call_;
  if (token && !token->on_cancel([self = shared_from_this(), id] { self->cancel(id); })) return id;
  entries_.emplace(id, std::move(entry));
  guard.unlock();
  const auto queued = out_->call(std::move(call));
  if (queued) return id;
  if (is_delayed && queued.error().code != Errc::kClosed) {
    // It fails with the next attempt to reach the daemon, which paces the caller's retries.
    guard.lock();
    if (const auto it = entries_.find(id); it != entries_.end())
      it->second.deadline = executor_->now();
  } else {
    handle(broker::Completed{id, queued.error()});
    executor_->recheck();  // has_writes() may have seen the entry
  }
  return id;
}

std::optional<CallTable::Entry> CallTable::take(std::uint64_t call) {
  out_->finish_call(call);
  const std::lock_guard guard(mutex_);
  auto entry = entries_.extract(call);
  return entry.empty() ? std::nullopt : std::optional(std::move(entry.mapped()));
}

void CallTable::handle(broker::Completed result) {
  if (const auto entry = take(result.call)) entry->done(std::move(result));
}

void CallTable::handle(broker::Progressed progressed) {
  std::unique_lock guard(mutex_);
  const auto it = entries_.find(progressed.call);
  if (it == entries_.end()) return;
  it->second.deadline = executor_->now() + it->second.timeout;
  const auto callback = std::exchange(it->second.progressed, nullptr);
  guard.unlock();
  if (callback) callback();
}

void CallTable::give_up(std::uint64_t call, const Error& reason) {
  const auto entry = take(call);
  if (!entry) return;
  out_->drop_call(call);
  // The holder of a lost lock may still be working, but a canceled one was never handed out.
  out_->push(broker::Cancel{call, reason.code != Errc::kCancelled});
  entry->abandon(call, executor_->explain(reason));
}

void CallTable::cancel(std::uint64_t call) { give_up(call, canceled_error()); }

void CallTable::expire(Instant now) {
  std::vector<std::pair<std::uint64_t, bool>> expired;
  {
    const std::lock_guard guard(mutex_);
    for (const auto& [call, entry] : entries_) {
      if (entry.deadline <= now) expired.emplace_back(call, entry.lock && entry.lock->held);
    }
  }
  for (const auto& [call, was_held] : expired) {
    give_up(call, was_held ? lease_expired_error() : daemon_timeout_error());
  }
}

void CallTable::abort(const Error& reason) {
  std::unique_lock guard(mutex_);
  const auto entries = std::exchange(entries_, {});
  guard.unlock();
  for (const auto& [call, entry] : entries) {
    out_->finish_call(call);
    entry.abandon(call, reason);
  }
}

bool CallTable::has_writes() const {
  const std::lock_guard guard(mutex_);
  return std::ranges::any_of(entries_, [](const auto& entry) { return entry.second.is_write; });
}

bool CallTable::empty() const {
  const std::lock_guard guard(mutex_);
  return entries_.empty();
}

// --- Locks

void CallTable::lock(broker::Call call, LockDone done, Lock::OnLost on_lost,
                     const CancelToken& token) {
  if (!on_lost) on_lost = [](const Error&) {};
  const auto state = std::make_shared<LockState>(
      LockState{std::move(done), Listener<Error>::make(executor_, std::move(on_lost)), {}});
  auto ended = [executor = executor_, state](const broker::Completed& result) {
    const Error reason = executor->explain(result.error.value_or(lease_expired_error()));
    if (state->held) {
      state->held->mark_lost();
    } else {
      state->done(Fail(reason));
    }
    executor->dispatch(HandlerQueue::kUrgent,
                       [listener = state->on_lost, was_held = state->held != nullptr, reason] {
                         if (was_held) listener->call(reason);
                         listener->close();
                       });
  };
  add(std::move(call), {std::move(ended), state}, token);
}

// Granted is repeated on each renewal.
void CallTable::handle(const broker::Granted& granted) {
  std::unique_lock guard(mutex_);
  const auto it = entries_.find(granted.call);
  const auto state = it == entries_.end() ? nullptr : it->second.lock;
  if (state) it->second.deadline = granted.until;
  guard.unlock();
  if (!state) return out_->push(broker::Cancel{granted.call, true});
  if (state->held) {
    if (!state->held->renew(granted.until)) give_up(granted.call, lease_expired_error());
    return;
  }
  state->held = std::make_shared<HeldLock>(executor_, granted.fence, granted.until, state->on_lost,
                                           [weak = weak_from_this(), call = granted.call] {
                                             if (const auto self = weak.lock()) self->release(call);
                                           });
  std::exchange(state->done, nullptr)(Lock(state->held));
}

void CallTable::release(std::uint64_t call) {
  if (executor_->is_forked()) return;
  out_->push(broker::Cancel{call});
  (void)take(call);
  executor_->run_posted();  // or a daemon would renew the lease until the next poll()
}

}  // namespace ginnel::api

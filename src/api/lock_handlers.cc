#include "api/lock_handlers.h"

#include "api/held_lock.h"

namespace ginnel::api {

void LockHandlers::want(node::Node& core, Instant now, std::uint64_t call, LockCall wish,
                        Release release) {
  node::LockWish asked{.name = wish.name, .only_now = !wish.deadline, .patience = wish.deadline};
  rows_.emplace(call, Row{std::move(wish), std::move(release), {}});
  core.locks().want(now, call, std::move(asked));
}

void LockHandlers::release(node::Node& core, Instant now, std::uint64_t call) {
  if (rows_.erase(call) != 0) core.locks().release(now, call);
}

bool LockHandlers::handle(const node::Event& event) {
  if (const auto* granted = std::get_if<node::LockGranted>(&event)) {
    grant(*granted);
  } else if (const auto* ended = std::get_if<node::LockEnded>(&event)) {
    auto row = rows_.extract(ended->call);
    if (!row.empty()) end(std::move(row.mapped()), ended->why);
  } else {
    return std::holds_alternative<node::LockWaiting>(event);
  }
  return true;
}

// It comes again with each confirmation.
void LockHandlers::grant(const node::LockGranted& granted) {
  const auto row = rows_.find(granted.call);
  if (row == rows_.end() || std::exchange(row->second.is_granted, true)) return;
  const auto held = std::make_shared<HeldLock>(
      granted.fence, [release = row->second.release, call = granted.call] { release(call); });
  row->second.held = held;
  const LockDone done = std::exchange(row->second.wish.done, nullptr);
  done(Lock(held));  // it may release the lock at once
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the handlers may erase the original
void LockHandlers::end(Row row, const Error& why) {
  if (!row.is_granted) return row.wish.done(Fail(why));
  if (const auto held = row.held.lock()) held->lose();
  if (row.wish.on_lost) row.wish.on_lost(why);
}

void LockHandlers::fail_all() {
  for (auto& [call, row] : std::exchange(rows_, {})) {
    end(std::move(row), Error{Errc::kClosed, "the node was closed", ""});
  }
}

}  // namespace ginnel::api

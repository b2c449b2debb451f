#include "node/sessions/backlog.h"

#include <algorithm>

namespace ginnel::node {
namespace {

constexpr Nanoseconds kJoinRetryDelayMin = 1s;
constexpr Nanoseconds kJoinRetryDelayMax = 10s;
constexpr Nanoseconds kJoinRetrySpacing = 10ms;

}  // namespace

bool Backlog::empty() const {
  return std::ranges::all_of(queues_, [](const auto& items) { return items.empty(); });
}

bool Backlog::push(Priority priority, Item item) {
  std::list<Item>& items = queue(priority);
  if (priority == Priority::kReplication) {
    items.push_back(std::move(item));
    return true;
  }
  if (priority == Priority::kStarted) {
    if (item.bytes.size() > kItemBytesMax || !started_.has_capacity(item.from)) return false;
    started_.add(item.from);
    items.push_back(std::move(item));
    return true;
  }
  if (const auto waiting = initiations_.find(item.from); waiting != initiations_.end()) {
    *waiting->second = std::move(item);
    return true;
  }
  if (items.size() >= kItemsPerPriorityMax) return false;
  Item& added = items.emplace_back(std::move(item));
  initiations_.emplace(added.from, &added);
  return true;
}

Backlog::Item Backlog::take(Priority priority) {
  Item item = std::move(queue(priority).front());
  queue(priority).pop_front();
  if (priority == Priority::kStarted) started_.remove(item.from);
  if (priority >= Priority::kMember) initiations_.erase(item.from);
  return item;
}

std::optional<Backlog::Item> Backlog::pop() {
  using enum Priority;
  if (is_turn_spent()) return std::nullopt;
  for (const Priority priority : {kReplication, kStarted, kMember, kNewcomer}) {
    if (!queue(priority).empty()) return take(priority);
  }
  return std::nullopt;
}

std::optional<Backlog::Item> Backlog::pop_excess() {
  if (queue(Priority::kReplication).size() <= kItemsPerPriorityMax) return std::nullopt;
  return take(Priority::kReplication);
}

void Backlog::discard_replication(wireguard::PeerHandle session) {
  queue(Priority::kReplication).remove_if([&](const Item& item) {
    return item.session == session;
  });
}

std::optional<Nanoseconds> Backlog::defer_join(Instant now) {
  const std::list<Item>& started = queue(Priority::kStarted);
  if (started.empty() || now - started.front().arrived < kBusyDelay) return std::nullopt;
  last_retry_at_ = std::clamp(last_retry_at_ + kJoinRetrySpacing, now + kJoinRetryDelayMin,
                              now + kJoinRetryDelayMax);
  return last_retry_at_ - now;
}

}  // namespace ginnel::node

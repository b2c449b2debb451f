#include "proto/swim/serf/dedup_buffer.h"

namespace ginnel::swim::serf {
namespace {

std::size_t memory_bytes(const SeenEvent& event) {
  return sizeof event + event.name.size() + event.payload.size();
}

}  // namespace

bool EventBuffer::add(const UserEvent& event) {
  clock_.witness(event.ltime);
  if (event.ltime < min_time_ || event.name.size() + event.payload.size() > kSeenEventBytesMax)
    return false;
  Slot& slot = slots_[event.ltime];
  slot.ltime = event.ltime;
  SeenEvent seen{std::string(event.name), to_vector(event.payload)};
  if (slot.events.size() == kPerTimeMax || std::ranges::count(slot.events, seen) > 0) return false;
  bytes_ += memory_bytes(seen);
  slot.events.push_back(std::move(seen));
  while (slots_.size() > kRingSize || bytes_ > kSeenBytesMax) evict_oldest();
  return event.ltime >= min_time_;
}

bool EventBuffer::contains(const UserEvent& event) const {
  if (event.ltime < min_time_) return true;
  const auto slot = slots_.find(event.ltime);
  return slot != slots_.end() &&
         std::ranges::any_of(slot->second.events, [&](const SeenEvent& seen) {
           return seen.name == event.name && equal(seen.payload, event.payload);
         });
}

// Raises min_time_, so that evicted events are not accepted again.
void EventBuffer::evict_oldest() {
  const Slot& oldest = slots_.begin()->second;
  for (const SeenEvent& event : oldest.events) bytes_ -= memory_bytes(event);
  set_min_time(oldest.ltime + 1);
  slots_.erase(slots_.begin());
}

bool QueryBuffer::add(Ltime ltime, std::uint32_t id) {
  clock_.witness(ltime);
  std::set<std::uint32_t>& ids = slots_[ltime];
  const bool is_new = ids.size() < kPerTimeMax && ids.insert(id).second;
  if (slots_.size() > kRingSize) slots_.erase(slots_.begin());
  return is_new && slots_.contains(ltime);
}

}  // namespace ginnel::swim::serf

// Deduplicates user events and queries.
//
//   EventBuffer events;
//   if (events.add(event)) { deliver(event); rebroadcast(event); }
//
// As in serf, the last 512 Lamport times are retained and anything older counts as seen. Unlike
// serf's ring, only times actually in use count, so a clock jump does not invalidate events in
// flight.
#pragma once
#include <map>
#include <set>
#include <string>

#include "proto/swim/serf/lamport.h"

namespace ginnel::swim::serf {

inline constexpr std::size_t kRingSize = 512;  // serf config.go, EventBuffer and QueryBuffer
// Events or queries with the same Lamport time; further ones are dropped.
inline constexpr std::size_t kPerTimeMax = 64;
// Name plus payload; serf's maximum UserEventSizeLimit.
inline constexpr std::size_t kSeenEventBytesMax = 9 * 1024;
// Total size, since every push/pull carries the buffer. The oldest times are evicted.
inline constexpr std::size_t kSeenBytesMax = 1 << 20;

struct SeenEvent {
  std::string name;
  ByteVector payload;
  friend bool operator==(const SeenEvent&, const SeenEvent&) = default;
};

class EventBuffer {
 public:
  struct Slot {
    Ltime ltime = 0;
    std::vector<SeenEvent> events;
  };

  // Returns true if the event is new.
  bool add(const UserEvent& event);
  bool contains(const UserEvent& event) const;
  LamportClock& clock() { return clock_; }
  const LamportClock& clock() const { return clock_; }
  // Ignores events before `time`, e.g. those that predate our join.
  void set_min_time(Ltime time) { min_time_ = std::max(min_time_, time); }
  const std::map<Ltime, Slot>& slots() const { return slots_; }

 private:
  void evict_oldest();

  LamportClock clock_;
  Ltime min_time_ = 0;
  std::size_t bytes_ = 0;
  std::map<Ltime, Slot> slots_;
};

class QueryBuffer {
 public:
  // Returns true if the query is new.
  bool add(Ltime ltime, std::uint32_t id);
  bool contains(Ltime ltime, std::uint32_t id) const {
    const auto slot = slots_.find(ltime);
    return slot != slots_.end() && slot->second.contains(id);
  }
  LamportClock& clock() { return clock_; }
  const LamportClock& clock() const { return clock_; }

 private:
  LamportClock clock_;
  std::map<Ltime, std::set<std::uint32_t>> slots_;
};

}  // namespace ginnel::swim::serf

// Gossip queue that sends each message O(log n) times (TransmitLimitedQueue in memberlist's
// queue.go).
//
//   queue.add("member a", message);           // replaces a message of the same name
//   queue.take(budget, overhead, messages);   // fills one packet
//   queue.prune(transmit_limit);              // after each gossip round
//
// Messages are ordered by fewest transmissions, then largest that fits, then newest.
#pragma once
#include <map>
#include <set>
#include <string>

#include "base/bytes.h"

namespace ginnel::swim {

class BroadcastQueue {
 public:
  // When full, the lowest-priority message is dropped.
  static constexpr std::size_t kMessagesMax = 16384;

  BroadcastQueue() = default;
  BroadcastQueue(const BroadcastQueue&) = delete;
  BroadcastQueue& operator=(const BroadcastQueue&) = delete;

  // A message with an empty name neither replaces nor is replaced.
  void add(std::string_view name, ByteVector message);
  // Appends the messages that fit in `budget_bytes`, charging `overhead_bytes` for each. Returns
  // the remaining budget.
  std::size_t take(std::size_t budget_bytes, std::size_t overhead_bytes,
                   std::vector<ByteVector>& out);
  // Drops messages sent at least `transmit_limit` times.
  void prune(std::uint32_t transmit_limit);
  void clear() { prune(0); }

  bool contains(std::string_view name) const { return by_name_.contains(name); }
  bool empty() const { return messages_.empty(); }
  std::size_t size() const { return messages_.size(); }

 private:
  struct Priority {  // lowest is sent first
    std::uint32_t transmits = 0;
    std::size_t size_inverse = 0;   // larger messages first
    std::uint64_t age_inverse = 0;  // newer ones first
    friend auto operator<=>(const Priority&, const Priority&) = default;
  };
  using NameIndex = std::map<std::string, Priority, std::less<>>;
  struct Entry {
    NameIndex::iterator name;  // end() if unnamed
    ByteVector message;
  };
  static std::size_t inverse(std::size_t size) { return ~size; }
  void erase(std::map<Priority, Entry>::iterator it);

  std::map<Priority, Entry> messages_;
  NameIndex by_name_;
  std::uint64_t added_ = 0;
};

}  // namespace ginnel::swim

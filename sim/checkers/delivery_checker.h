// Checks end-to-end delivery guarantees and reports lost, duplicated, reordered or corrupted
// messages. The test records each send and delivery:
//
//   DeliveryChecker checker(world);
//   world.watch(checker);
//   checker.set_guarantee("voice", DeliveryChecker::Guarantee::kAtMostOnce);
//   checker.sent(alice, bob, "chat", bytes);       // accepted by the node
//   checker.received(alice, bob, "chat", bytes);   // delivered to the application
//   checker.finish(world);                         // outstanding messages count as lost
//
// Payloads should be unique within a flow (from, to, channel); otherwise the oldest outstanding one
// matches. After a crash, in-flight messages may be lost, and those already delivered to the
// crashed node may be redelivered.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/bytes.h"
#include "sim/world/checker.h"

namespace ginnel::sim {

class DeliveryChecker : public Checker {
 public:
  enum class Guarantee : std::uint8_t {
    kAtMostOnce,      // may be lost or reordered, but not duplicated or corrupted
    kReliable,        // exactly once
    kOrdered,         // exactly once, in order: the default
    kPerIncarnation,  // exactly once and in order per pair of incarnations; messages sent before
                      // the sender learns of the receiver's restart may be lost
  };
  // Maximum in-flight messages per flow. Beyond this the oldest is evicted, which is a violation if
  // that message was reliable.
  static constexpr std::size_t kInFlightMax = 16'384;
  // Delivered messages retained per flow to distinguish duplicates from corruption.
  static constexpr std::size_t kRecentMax = 16'384;

  explicit DeliveryChecker(const World& world) : world_(world) {}

  void set_guarantee(std::string channel, Guarantee guarantee);
  void sent(MachineId from, MachineId to, std::string_view channel, ConstBytes bytes);
  // Records that the sender got an error, so delivery is optional.
  void send_failed(MachineId from, MachineId to, std::string_view channel, ConstBytes bytes);
  void received(MachineId from, MachineId to, std::string_view channel, ConstBytes bytes);

  // Records that a clone may have received the messages in flight to `receiver`.
  void on_takeover(MachineId receiver);

  void on_crash(const World& world, MachineId machine) override;
  void finish(const World& world) override;

  struct Counts {
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
    std::uint64_t missing = 0;  // reliable messages in flight
    std::uint64_t lost = 0;     // found missing by finish()
    std::uint64_t duplicated = 0;
    std::uint64_t reordered = 0;
    std::uint64_t unknown = 0;      // corrupted, or never sent
    std::uint64_t redelivered = 0;  // after a crash; not a violation
  };
  const Counts& counts() const { return counts_; }

 private:
  struct Message {
    std::uint64_t hash = 0;
    std::uint64_t sequence = 0;  // per flow, starting at 1
    bool may_be_lost = false;
    bool failed = false;     // the sender got an error
    bool overtaken = false;  // a later message arrived while this one was still due
  };
  // The last kRecentMax messages that were added, by hash.
  class RecentMessages {
   public:
    void add(const Message& message);
    // Returns the message's sequence number, if present.
    std::optional<std::uint64_t> find(std::uint64_t hash) const;
    // Removes one match. Returns false if there is none.
    bool remove(std::uint64_t hash);
    void move_to(RecentMessages& other);

   private:
    std::deque<Message> order_;                              // FIFO; includes removed entries
    std::multimap<std::uint64_t, std::uint64_t> sequences_;  // by hash
  };
  struct FlowId {
    MachineId from;
    MachineId to;
    std::string channel;
    friend auto operator<=>(const FlowId&, const FlowId&) = default;
  };
  struct Flow {
    Guarantee guarantee = Guarantee::kOrdered;
    std::uint64_t last_sequence = 0;
    std::deque<Message> in_flight;  // in the order sent
    // kPerIncarnation only: nothing was delivered since the restart, so the sender may be unaware
    // of it.
    bool receiver_restarted = false;
    std::uint64_t last_before_crash = 0;  // sequence number
    RecentMessages delivered;
    RecentMessages redeliverable;  // may arrive again, or late, after a crash
  };

  Flow& flow(const FlowId& id);
  bool must_arrive(const Flow& flow, const Message& message) const;
  void allow_loss(Flow& flow, Message& message);
  void evict_oldest(const FlowId& id, Flow& flow);
  static void mark_overtaken(Flow& flow, std::size_t index);
  void confirm_restart(Flow& flow, const Message& message);
  void receive_unexpected(const FlowId& id, Flow& flow, std::uint64_t hash);
  void report(std::string_view problem, const FlowId& id, std::uint64_t sequence);

  const World& world_;
  std::map<std::string, Guarantee, std::less<>> guarantees_;
  std::map<FlowId, Flow> flows_;
  std::set<MachineId> crashed_;  // machines that have crashed at least once
  Counts counts_;
};

}  // namespace ginnel::sim

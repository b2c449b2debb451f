// Spreads public-key operations over the driver's turns, so that the socket is read at the speed of
// the cheap packets and a heartbeat never waits for more than one turn.
//
//   if (backlog.must_wait()) return backlog.push(priority, item);
//   handle(item), backlog.charge(cost);
//   ...
//   backlog.start_turn();
//   while (auto item = backlog.pop()) handle(*item), backlog.charge(cost);
//
// Work is charged after it is done, so a flood that is cheap to reject drains in one turn.
#pragma once
#include <array>
#include <list>
#include <map>

#include "base/per_peer_quota.h"
#include "proto/wire/control_message.h"
#include "proto/wireguard/cookie.h"
#include "proto/wireguard/wire.h"

namespace ginnel::node {

class Backlog {
 public:
  // A handshake message takes about 0.2 ms, and a HELLO or JOIN at least twice as long.
  static constexpr int kHandshakeCost = 1;
  static constexpr int kSignatureCost = 2;
  static constexpr std::size_t kSignedBytesPerCost = 256;
  static constexpr int kCostPerTurn = 16;
  // Further items are dropped, and their senders retransmit them. See push() for kReplication.
  static constexpr std::size_t kItemsPerPriorityMax = 1024;
  static constexpr std::size_t kStartedPerSourceMax = 32;
  static constexpr std::size_t kItemBytesMax = 2048;
  // Joiners are turned away once items wait for this long, which is before they would retransmit.
  static constexpr Nanoseconds kBusyDelay = 200ms;

  // Finishing a connection comes before starting another, which keeps the first queue short.
  enum class Priority : std::uint8_t {
    kReplication,  // a control message with records or certificates, from one hub to another
    kStarted,      // a handshake response, or a packet of a session that awaits HELLO or JOIN
    kMember,       // an initiation from the address of an established session
    kNewcomer,     // any other initiation
  };
  struct Item {
    Instant arrived;
    wireguard::Route from;
    ByteVector bytes;
    Address local{};
    // If set, `bytes` is a plaintext of this session. Otherwise it is a handshake message.
    std::optional<wireguard::PeerHandle> session{};
    Instant key_pair_created{};
    std::optional<wire::ControlType> control{};  // if set, `bytes` is only this message's body
  };

  void start_turn() { spent_ = 0; }
  void charge(int cost) { spent_ += cost; }
  bool is_turn_spent() const { return spent_ >= kCostPerTurn; }
  bool must_wait() const { return is_turn_spent() || !empty(); }
  bool empty() const;

  // Returns false if the item was dropped. An initiation takes the place of a waiting one from the
  // same source, since its sender has abandoned that one.
  // A control message has been acknowledged and is never dropped; see pop_excess().
  bool push(Priority priority, Item item);
  // Returns the oldest control message if there are too many. It must be handled at once.
  std::optional<Item> pop_excess();
  // Call when the session's replication starts over.
  void discard_replication(wireguard::PeerHandle session);
  // Returns nullopt once the turn is spent.
  std::optional<Item> pop();

  // If the node is too busy for a JOIN, returns when its sender should retry. Each call reserves a
  // later time, so that the joiners do not return together.
  std::optional<Nanoseconds> defer_join(Instant now);

 private:
  Item take(Priority priority);
  std::list<Item>& queue(Priority priority) { return queues_[static_cast<std::size_t>(priority)]; }

  int spent_ = 0;
  std::array<std::list<Item>, 4> queues_;  // by priority
  PerPeerQuota<wireguard::Route> started_{
      {.total = kItemsPerPriorityMax, .per_owner = kStartedPerSourceMax}};
  std::map<wireguard::Route, Item*> initiations_;
  Instant last_retry_at_;
};

}  // namespace ginnel::node

// Bridges a Node and its data plane (the daemon's forwarding threads or the simulator).
//
//   ForwardingControl control(node);     // requires Config::forwarding_threads
//   control.handle_reports(now, batch);  // the Receiver's reports, in order
//   control.handle(event);               // for each node event
//   control.publish(plane);              // after draining the node, before sending
//
// Use only on the node's thread. The node must outlive this object.
#pragma once
#include <memory>
#include <span>
#include <vector>

#include "node/node.h"
#include "node/paths/relay/relay_server.h"

namespace ginnel::node {

// inject() returns false, with no effect, if the plane's queue is full.
template <class P>
concept DataPlane =
    requires(P plane, std::unique_ptr<const dataplane::ForwardingTable> table,
             std::unique_ptr<wireguard::KeyPair> key_pair, const dataplane::RelayChange& change,
             const dataplane::RxEvent& early) {
      plane.change_relay(change);
      plane.publish(std::move(table));
      plane.retire(std::move(key_pair));
      { plane.inject(early) } -> std::same_as<bool>;
    };

class ForwardingControl {
 public:
  // Limit on buffered packets that arrived before their key pair was published.
  static constexpr std::size_t kEarlyPacketsMax = 64;

  explicit ForwardingControl(Node& node) : node_(node) {}
  ForwardingControl(const ForwardingControl&) = delete;

  // Constructor arguments for the plane's SharedRelay.
  static std::size_t relay_capacity(const Node& node) { return node.relay_server().capacity(); }
  static std::uint64_t relay_rate(const Node& node) { return node.relay_server().rate(); }

  // Pass as many reports as are available, since the node's bookkeeping is per burst of packets.
  void handle_reports(Instant now, std::span<const dataplane::RxEvent> reports);
  void handle_report(Instant now, const dataplane::RxEvent& report);
  // Returns true if the event was consumed.
  bool handle(Event& event);
  template <DataPlane P>
  void publish(P& plane) {
    for (const auto& change : std::exchange(relay_changes_, {})) plane.change_relay(change);
    if (std::exchange(changed_, false)) {
      plane.publish(
          std::make_unique<const dataplane::ForwardingTable>(node_.update_forwarding_table()));
      for (auto& key_pair : std::exchange(released_key_pairs_, {}))
        plane.retire(std::move(key_pair));
    }
    for (EarlyPacket& early : std::exchange(early_, {})) {
      early.report.bytes = early.bytes;
      if (!plane.inject(early.report)) node_.count_drop(DropReason::kSessionQueue);
    }
  }

 private:
  struct EarlyPacket {
    dataplane::RxEvent report;
    ByteVector bytes;
  };

  Node& node_;
  bool changed_ = true;
  // Retired after the next publish, since the current table may still reference them.
  std::vector<std::unique_ptr<wireguard::KeyPair>> released_key_pairs_;
  // Applied by the next publish.
  std::vector<dataplane::RelayChange> relay_changes_;
  std::vector<EarlyPacket> early_;
};

}  // namespace ginnel::node

// A tunnel between two complete nodes. The impaired link is the far node's access link, so it also
// carries that node's traffic with the hub.
#pragma once
#include <ginnel/types.h>

#include <memory>

#include "sim/links/tunnel.h"

namespace ginnel::sim::links {

enum class Route : std::uint8_t {
  kBare,     // no tunnel
  kCore,     // the transport alone (tunnel.h), which is much faster to simulate than nodes
  kHub,      // the near node is the hub
  kDirect,   // two peers
  kRelayed,  // two peers behind symmetric NATs
};

class NodeTunnel {
 public:
  struct Config {
    Route route = Route::kHub;
    bool repair = true;
    std::uint64_t seed = 1;
    std::function<void(ConstBytes packet, bool is_far)> deliver;
    std::size_t near_nodes = 1;  // peers of the far node
  };
  static std::unique_ptr<NodeTunnel> make(Scheduler& scheduler, LossyLink& to_far,
                                          LossyLink& to_near, Config config);
  virtual ~NodeTunnel() = default;

  // Sends an IPv4 packet to the other node, replacing its addresses.
  virtual void push(ConstBytes packet, bool is_far, std::size_t near_index = 0) = 0;
  // Fills the near node's send window with messages.
  virtual void send_messages() = 0;
  // The same with a byte stream, beside a second one on which the far node echoes small messages.
  // Call every few milliseconds.
  virtual void run_streams(bool sends_bulk) = 0;
  virtual std::uint64_t message_bytes() const = 0;  // received, also on the bulk stream
  // The near node's view of the far one.
  virtual PeerInfo peer() = 0;
};

}  // namespace ginnel::sim::links

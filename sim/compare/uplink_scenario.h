// The situations in which Ginnel is compared with a plain tunnel.
//
//   node -------+                 +--- peer 1 ... peer 12
//               +-- access link --+
//   bystander --+                 +--- server
#pragma once
#include <string>
#include <vector>

#include "base/instant.h"
#include "sim/world/starvation.h"

namespace ginnel::sim::compare {

// A source of UDP frames that does not adapt its rate.
struct Stream {
  const char* name = "";
  Nanoseconds interval{};
  double frame_bytes = 0;      // the mean
  double key_frame_bytes = 0;  // every two seconds; 0 for none
  double parity = 0;           // the application's own FEC packets per data packet
  Nanoseconds slack{};         // a frame is late if it takes this much longer than on an idle link
  bool is_in_quic = false;     // sent as QUIC datagrams, which look like a download
};

enum class Transfer { kTcp, kQuic, kPages };

// What drops the packets that exceed the access link's rate.
enum class Bottleneck {
  kTailDrop,
  kCoDel,
  kPolicer,  // has no queue, and admits a burst as long as `queue`
};

struct UplinkScenario {
  std::string name;
  std::uint64_t seed = 1;
  double mbits = 10;
  Nanoseconds rtt = 50ms, queue = 50ms;
  Bottleneck bottleneck = Bottleneck::kTailDrop;
  Nanoseconds jitter{};  // in each direction, like the loss
  double loss = 0;
  Starvation host{};  // of the sending node, when the transport runs alone
  std::size_t peers = 1;
  bool is_upload = true;
  // Each list is distributed over the peers, starting with the first.
  std::vector<Transfer> transfers;
  std::vector<Stream> streams;
  double flood_mbits = 0;      // UDP to the first peer, which is not scored
  bool has_bystander = false;  // a TCP transfer in the same direction, outside the tunnel
  bool uses_bbr = false;       // all transfers, instead of CUBIC
  Nanoseconds settling = 10s, duration = 30s;
  // Targets that differ between scenarios.
  double late_max = 1;
  double queue_loss_max = 1;
  double goodput_ratio_min = 0.7;  // to the plain tunnel
  double bystander_ratio_min = 0.7;
};

// CUBIC and a tail-drop queue, on a link without random loss.
UplinkScenario random_uplink_scenario(std::uint64_t seed);
// Transfers through a policer or CoDel, or with BBR. Their congestion is easily taken for random
// loss, of which the link has none.
UplinkScenario random_bottleneck_scenario(std::uint64_t seed);
std::vector<UplinkScenario> named_uplink_scenarios(std::uint64_t seed);
std::string describe(const UplinkScenario& scenario);

}  // namespace ginnel::sim::compare

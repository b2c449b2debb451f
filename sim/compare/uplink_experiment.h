// Runs an UplinkScenario through one kind of tunnel.
#pragma once
#include "sim/compare/uplink_scenario.h"

namespace ginnel::sim::compare {

enum class Tunnel {
  kPlain,      // adds WireGuard's headers, and does nothing else
  kTransport,  // manages all packets, but has no path probes or trials
  kNodes,      // complete nodes with the default settings
  kNodesWithoutRepair,
};

// Covers the time after settling. Rates are in Mbit/s, and fractions from 0 to 1.
struct Scorecard {
  double goodput = 0;
  double late = 0;  // the fraction of frames that were late or lost, for the worst kind of stream
  std::ptrdiff_t damaged_key_frames = 0;  // too few to show in `late`
  double page_seconds = 0;                // the mean
  double wire_bytes = 0;                  // in both directions, per delivered byte
  double queue_loss = 0;                  // at the bottleneck's queue or policer
  double bystander_rate = 0;
  double bystander_loss = 0;
};

Scorecard run_uplink_scenario(const UplinkScenario& scenario, Tunnel tunnel);

}  // namespace ginnel::sim::compare

// What direct and relayed paths to a peer have in common: PROBE frames feed their monitor and their
// MTU search.
#pragma once
#include "proto/path/monitor.h"
#include "proto/path/mtu_search.h"
#include "proto/path/wire.h"

namespace ginnel::path {

struct ProbedPath {
  // Records a probe. `padded_bytes` is its size at the IP level, or 0 for a regular probe.
  Probe make_probe(Instant now, std::size_t padded_bytes) {
    monitor.on_probe_sent(now, ++sequence, padded_bytes);
    return {.transaction = transaction, .sequence = sequence};
  }
  // Returns true if the response matches an outstanding probe.
  bool handle_response(Instant now, const ProbeResponse& response, const Load& load) {
    if (response.transaction != transaction) return false;
    const auto sample = monitor.on_response(now, response.sequence, load);
    if (sample && sample->padded_bytes != 0) mtu.on_probe_acked(now, sample->padded_bytes);
    return sample.has_value();
  }

  std::uint64_t transaction;  // random, so that responses cannot be guessed
  MtuSearch mtu;
  PathMonitor monitor{};
  std::uint32_t sequence = 0;
};

}  // namespace ginnel::path

/// @file
/// Gossip timing and fanout settings, named as in hashicorp/memberlist.
///
/// @code
///   ginnel::gossip::MemberlistOptions options{.name = "a"};
///   options.tuning.probe_interval = 2s;
///   options.tuning.probe_timeout = 1s;
/// @endcode
///
/// Unset fields use the preset's value. Settings may differ between members, but intervals should
/// be similar, since infrequent probes delay failure detection. Memberlist::create() rejects
/// invalid values with kUsage and names the setting.
#pragma once
#include <ginnel/require_cxx20.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace ginnel::gossip {

/// Overrides for the values of a timing preset. See memberlist_tuning.h.
struct Tuning {
  using Time = std::optional<std::chrono::nanoseconds>;  ///< A duration; unset uses the preset.
  using Number = std::optional<std::uint32_t>;           ///< A count; unset uses the preset.

  Time probe_interval = {};                ///< One member is probed per interval.
  Time probe_timeout = {};                 ///< Wait before indirect probes; below the interval.
  Number indirect_checks = {};             ///< Members used for indirect probes; 0 disables.
  bool stream_pings = true;                ///< Also probe over a stream as a fallback.
  Number suspicion_mult = {};              ///< Scales the suspicion timeout.
  Number suspicion_max_timeout_mult = {};  ///< Extra factor for unconfirmed suspicions.
  Number awareness_max_multiplier = {};    ///< Maximum probe backoff while unhealthy.

  /// Time between gossip rounds.
  Time gossip_interval = {};
  Number gossip_nodes = {};                      ///< Fanout per round.
  Number retransmit_mult = {};                   ///< Scales retransmissions of each update.
  Time gossip_to_the_dead_time = {};             ///< How long dead members receive gossip.
  std::optional<std::size_t> packet_bytes = {};  ///< Datagram size (UDPBufferSize).

  Time push_pull_interval = {};  ///< Time between full state syncs; 0 disables.
  Time tcp_timeout = {};         ///< Timeout for stream operations.

  Time dead_node_reclaim_time = {};  ///< Delay until a dead member's name is reusable; 0 is never.
  Time reconnect_interval = {};      ///< Time between redials of failed members; 0 is never.
};

}  // namespace ginnel::gossip

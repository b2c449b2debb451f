// The timing of a gossip member and how much it sends: memberlist's settings, under its names.
//
//   ginnel::gossip::MemberlistOptions options{.name = "a"};
//   options.tuning.probe_interval = 2s;
//   options.tuning.probe_timeout = 1s;
//
// A setting that is left out has the preset's value. Members may have different settings, but their
// times should be similar: a member that is probed rarely is also suspected late. create() refuses
// values that cannot work and names the setting (kUsage).
#pragma once
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace ginnel::gossip {

struct Tuning {
  using Time = std::optional<std::chrono::nanoseconds>;
  using Number = std::optional<std::uint32_t>;

  // Finding out who is dead.
  Time probe_interval = {};                // one member is probed each time
  Time probe_timeout = {};                 // then indirect probes begin; shorter than the interval
  Number indirect_checks = {};             // members that probe for us; 0: none
  bool stream_pings = true;                // then also probe over a stream
  Number suspicion_mult = {};              // how long a suspect may refute
  Number suspicion_max_timeout_mult = {};  // times that, while nobody else suspects it
  Number awareness_max_multiplier = {};    // how much slower we probe while unhealthy

  // Spreading news.
  Time gossip_interval = {};
  Number gossip_nodes = {};                      // how many are told each time
  Number retransmit_mult = {};                   // how often each piece of news is sent
  Time gossip_to_the_dead_time = {};             // how long dead members still get news
  std::optional<std::size_t> packet_bytes = {};  // of a datagram; memberlist's UDPBufferSize

  // Streams, and the exchange of all state.
  Time push_pull_interval = {};  // 0: never
  Time tcp_timeout = {};

  // Coming back.
  Time dead_node_reclaim_time = {};  // then another address may take a dead member's name; 0: never
  Time reconnect_interval = {};      // between attempts to reach members that are gone; 0: never
};

}  // namespace ginnel::gossip

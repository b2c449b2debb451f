// All settings of a member, and memberlist's three presets.
//
//   Config config = Config::lan();
//   config.name = "a";
//   config.advertise = *Endpoint::parse("10.0.0.1:7946");
#pragma once
#include "base/instant.h"
#include "proto/swim/frame.h"

namespace ginnel::swim {

class Authenticator;

inline constexpr std::uint16_t kDefaultPort = 7946;

struct Config {
  std::string name;    // unique in the cluster, 1 to kNameBytesMax bytes
  Endpoint advertise;  // its port is the default for members without one
  ByteVector meta;     // at most kMetaBytesMax bytes
  Vsn vsn;
  // When to replace our delegate protocol versions with those of a cluster, before the first merge.
  enum class Adoption : std::uint8_t {
    kNever,
    kOnOwnJoin,     // if no member of the cluster that we join has ours
    kOnAnyContact,  // those of the first member contacted
  };
  Adoption adopt_versions = Adoption::kNever;
  FrameOptions frame;

  // memberlist's settings, with the LAN defaults.
  Nanoseconds tcp_timeout = 10s;
  std::size_t indirect_checks = 3;
  std::uint32_t retransmit_mult = 4;
  std::uint32_t suspicion_mult = 4;              // Lifeguard's alpha
  std::uint32_t suspicion_max_timeout_mult = 6;  // Lifeguard's beta; 1 gives a fixed timeout
  Nanoseconds push_pull_interval = 30s;          // 0 disables
  Nanoseconds probe_timeout = 500ms;
  Nanoseconds probe_interval = 1s;
  bool disable_tcp_pings = false;
  std::uint32_t awareness_max_multiplier = 8;  // 1 disables local health
  std::size_t gossip_nodes = 3;
  Nanoseconds gossip_interval = 200ms;
  Nanoseconds gossip_to_the_dead_time = 30s;
  std::size_t udp_buffer_bytes = 1400;
  Nanoseconds dead_node_reclaim_time = 30s;  // until a dead name may move; 0 (never) in memberlist
  std::vector<Prefix> cidrs_allowed;         // empty allows all
  bool require_node_names = false;           // reject pings without a target name

  // Ginnel extensions.
  // If null, messages are unauthenticated, as in memberlist. Must outlive the member.
  Authenticator* authenticator = nullptr;
  // Compare incarnations as serial numbers. Otherwise an accusation with the maximum incarnation
  // can never be refuted. Incompatible with memberlist, which compares them as plain integers.
  bool incarnations_wrap = false;
  Nanoseconds reconnect_interval = 15s;     // for failed members and seeds; 0 disables
  Nanoseconds reconnect_backoff_max = 60s;  // per member; doubles from reconnect_interval
  Nanoseconds tombstone_timeout = 24h;      // until dead or left members are reaped
  bool is_ephemeral = false;                // see Agent::forget()
  std::size_t members_max = 100'000;
  bool buddy_system = true;          // notify suspects directly (Lifeguard section IV-C)
  bool scale_probe_timeout = false;  // as in the Lifeguard paper, unlike memberlist
  bool early_nack = false;           // nack at 80% of the timeout, as in the paper
  bool approve_alive = false;        // emit AliveApprovalRequest for other members
  bool approve_merge = false;        // emit MergeApprovalRequest for each join

  static Config lan() { return {}; }
  static Config wan();
  static Config local();
};

}  // namespace ginnel::swim

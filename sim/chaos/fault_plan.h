// A fault schedule, generated up front from a seed so that it can be printed and replayed. Executed
// by FaultInjector.
//
//   const FaultTargets targets = collect_fault_targets(world, hubs);
//   FaultPlan plan = make_fault_plan({.start = Instant{} + 10s, .stop = Instant{} + 10min},
//                                    targets, world.fork("faults"));
//
// All faults end by `stop`, after which liveness can be checked.
#pragma once
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "base/rng.h"
#include "sim/world/world.h"

namespace ginnel::sim {

enum class FaultKind : std::uint8_t {
  kLossBurst,         // 30 to 90 % on one link, both ways
  kPartition,         // splits the sites into two groups
  kOneWayPartition,   // blocks one direction only
  kClog,              // buffers one direction of a link, then releases it
  kLinkDown,          // both ways
  kNatRebind,         // a NAT loses its mappings
  kNatAddressChange,  // as above, with a new external address
  kHostCrash,         // a peer restarts with its disk intact
  kHubRestart,        // a hub restarts with its disk intact
  kClockJump,         // temporary wall clock offset of up to 10 minutes
  kDuplicationStorm,  // 50% duplication on one link, both ways
  kMtuDrop,           // lowers one link's MTU to 1280..1420
  kPathCut,           // blocks traffic between two sites
  kDelay,             // 50 to 500 ms more on one link, both ways
  kReorder,           // half of all packets 10 ms late, on one link, both ways
  kCorruption,        // one bit flipped in a fifth of all packets, on one link, both ways
  kRoam,              // a machine moves to another LAN, and back to its own with a new address
  kSuspend,           // system suspend; memory is preserved
  kDiskRollback,      // a node restarts from an old disk snapshot
  kDiskLoss,          // a node restarts with only its keys
  kClone,             // a second machine runs a copy of a node's disk
  kCount,
};
inline constexpr std::size_t kFaultKinds = static_cast<std::size_t>(FaultKind::kCount);

std::string_view fault_name(FaultKind kind);

struct Fault {
  Instant at;
  Nanoseconds duration{0};
  FaultKind kind = FaultKind::kLossBurst;
  std::uint32_t subject = 0;        // machine, attachment or NAT ID
  std::uint32_t object = 0;         // the other site of kPathCut, the zone of kRoam
  double amount = 0;                // probability, seconds or MTU bytes, depending on `kind`
  std::vector<AttachmentId> group;  // one side of a partition

  std::string describe() const;
};
using FaultPlan = std::vector<Fault>;  // sorted by time

struct FaultTargets {
  std::vector<MachineId> peers;
  std::vector<MachineId> hubs;
  std::vector<AttachmentId> links;       // machine and middlebox links
  std::vector<AttachmentId> sites;       // attachments in the internet
  std::vector<AttachmentId> peer_sites;  // sites without a hub
  std::vector<BoxId> boxes;              // internet-facing NATs
  std::vector<MachineId> movable;        // peers in LANs
  std::vector<ZoneId> lans;              // LANs that contain a peer
};

// Lists the fault targets that currently exist in `world`.
FaultTargets collect_fault_targets(const World& world, const std::vector<MachineId>& hubs);

struct FaultPlanOptions {
  Instant start;
  Instant stop;
  double per_minute = 1;  // one fault at a random time in each interval
  Nanoseconds duration_min = 500ms;
  Nanoseconds duration_max = 15s;
  // Relative probability of each kind; 0 disables it.
  std::array<double, kFaultKinds> weights = [] {
    std::array<double, kFaultKinds> out{};
    out.fill(1);
    return out;
  }();
};

FaultPlan make_fault_plan(const FaultPlanOptions& options, const FaultTargets& targets, Rng rng);

}  // namespace ginnel::sim

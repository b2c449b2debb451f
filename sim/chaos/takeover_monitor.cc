#include "sim/chaos/takeover_monitor.h"

#include <algorithm>

namespace ginnel::sim {
namespace {

// A clone's last HELLO can still be in flight, and is accepted after a challenge of one second.
constexpr Nanoseconds kCloneGracePeriod = 2s;
// After a fault, the original needs this long to notice a lost session and to reconnect.
constexpr Nanoseconds kReconnectTime = 10s;

}  // namespace

bool TakeoverMonitor::allows_takeover(MachineId machine) {
  observe();  // the takeover may be part of the current event
  return std::ranges::any_of(clones_, [&](const Clone& clone) {
    return clone.original == machine && clone.has_taken_over;
  });
}

void TakeoverMonitor::observe() {
  for (; machines_seen_ < world_.machines(); ++machines_seen_) {
    const MachineId machine{machines_seen_};
    const auto* host = dynamic_cast<const NodeHost*>(&world_.host(machine));
    if (!host || !host->node() || std::ranges::count(network_.nodes(), machine) > 0) continue;
    clones_.push_back({machine, network_.machine_of(host->node()->self().id), world_.now()});
  }
  for (Clone& clone : clones_) observe(clone);
  std::erase_if(clones_, [&](const Clone& clone) {
    return world_.now() - clone.last_running > kCloneGracePeriod;
  });
}

void TakeoverMonitor::observe(Clone& clone) {
  if (const node::Node* copy = network_.node(clone.machine)) {
    clone.last_running = world_.now();
    for (const auto& [handle, session] : copy->sessions().all())
      clone.epochs.insert(session->hello.own_epoch());
  }
  const Id& id = network_.host(clone.original).id();
  for (const MachineId observer : network_.nodes()) {
    const node::Node* node = network_.node(observer);
    const node::Session* session = node ? node->sessions().find(id) : nullptr;
    if (!session || !clone.epochs.contains(session->hello.peer_epoch())) {
      clone.accepted_by.erase(observer);
    } else if (clone.accepted_by.insert(observer).second && is_cut_off(clone.original, observer)) {
      clone.has_taken_over = true;
    }
  }
}

bool TakeoverMonitor::is_cut_off(MachineId original, MachineId observer) const {
  const auto& hubs = network_.hubs();
  const bool needs_hub =
      std::ranges::count(hubs, original) + std::ranges::count(hubs, observer) == 0;
  return std::ranges::any_of(faults_, [&](const Fault& fault) {
    if (world_.now() < fault.at || world_.now() > fault.at + fault.duration + kReconnectTime)
      return false;
    const auto is_lost = [&](MachineId hub) { return interrupts(fault, original, hub); };
    return interrupts(fault, original, observer) ||
           (needs_hub && std::ranges::any_of(hubs, is_lost));
  });
}

// Whether the fault affects one of the two machines, their sites or the path between them.
bool TakeoverMonitor::interrupts(const Fault& fault, MachineId a, MachineId b) const {
  const Topology& net = world_.net();
  const auto is_at_either_site = [&](AttachmentId link) {
    const auto is_same = [&](AttachmentId own) { return net.wan_of(own) == net.wan_of(link); };
    return std::ranges::any_of(world_.machine(a).attachments(), is_same) ||
           std::ranges::any_of(world_.machine(b).attachments(), is_same);
  };
  switch (fault.kind) {
    case FaultKind::kClockJump:
    case FaultKind::kDuplicationStorm:
    case FaultKind::kReorder:
    case FaultKind::kClone: return false;
    case FaultKind::kHostCrash:
    case FaultKind::kHubRestart:
    case FaultKind::kRoam:
    case FaultKind::kSuspend:
    case FaultKind::kDiskRollback:
    case FaultKind::kDiskLoss: return fault.subject == a.value() || fault.subject == b.value();
    case FaultKind::kPartition:
    case FaultKind::kOneWayPartition:
      return std::ranges::count_if(fault.group, is_at_either_site) == 1;
    case FaultKind::kNatRebind:
    case FaultKind::kNatAddressChange:
      return is_at_either_site(net.box(BoxId{fault.subject}).outside);
    case FaultKind::kPathCut:
      return is_at_either_site(AttachmentId{fault.subject}) &&
             is_at_either_site(AttachmentId{fault.object});
    default: return is_at_either_site(AttachmentId{fault.subject});
  }
}

}  // namespace ginnel::sim

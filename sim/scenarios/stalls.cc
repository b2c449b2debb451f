#include "sim/scenarios/stalls.h"

#include <charconv>

#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr std::array<std::string_view, kStallFaults> kNames = {
    "sender roams", "receiver roams", "interface swap", "silent cut",      "NAT rebind",
    "NAT address",  "hub restart",    "sender sleeps",  "receiver sleeps", "MTU drop"};

constexpr Nanoseconds kSendInterval = 10ms;  // 100 messages a second
// A lower rate keeps a minute's backlog small.
constexpr Nanoseconds kSuspendedSendInterval = 20ms;
constexpr std::size_t kMessageBytes = 1200;
constexpr Nanoseconds kWarmUpTime = 10s;
constexpr Nanoseconds kObservationTime = 20s;
constexpr Nanoseconds kHubDowntime = 1s;
constexpr Nanoseconds kSleep = 60s;
constexpr Nanoseconds kOverlap = 1s;  // time for which both interfaces are up
constexpr Nanoseconds kSendTimeout = 120s;
constexpr std::size_t kSmallMtu = 1280;

class StallExperiment : public Workload {
 public:
  explicit StallExperiment(const StallCase& test_case)
      : test_case_(test_case),
        world_({.seed = test_case.seed, .trace_entries = 0, .hash_payloads = false}),
        rng_(world_.fork("stalls")),
        sites_(world_),
        network_(world_, *this, 0.5) {}

  Stall run();

  void on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) override;
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted& result) override {
    ++settled_;
    if (result.error) ++stall_.failed;
  }

 private:
  NatKind kind() const {
    return test_case_.route == RouteKind::kDirect ? NatKind::kPortrestricted : NatKind::kSymmetric;
  }
  Site site(NatKind kind) {
    return sites_.add_site(kind, {.wan = symmetric_link({.delay = rng_.between(5ms, 25ms)})});
  }
  bool build();
  bool uses_expected_path();
  void send();
  void inject_fault();
  void roam(MachineId machine);
  void swap_interface();
  void sleep(MachineId machine);
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  BoxId box(MachineId machine) { return *world_.net().attachment(wan(machine)).box; }

  StallCase test_case_;
  World world_;
  Rng rng_;
  SiteBuilder sites_;
  Network network_;
  MachineId hub_, alice_, bob_;
  Nanoseconds interval_ = kSendInterval;
  bool sending_ = true;
  std::vector<bool> received_;  // indexed by message number
  std::size_t settled_ = 0;
  // Start of the current delivery gap; nullopt while not measuring.
  std::optional<Instant> since_;
  Stall stall_;
};

void StallExperiment::on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) {
  const std::string_view text = as_string_view(bytes);
  std::size_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  if (received_[number]) ++stall_.duplicated;
  received_[number] = true;
  if (!since_) return;
  stall_.longest = std::max(stall_.longest, world_.now() - *since_);
  since_ = world_.now();
}

bool StallExperiment::build() {
  // Otherwise a sleeping receiver would count as gone.
  network_.configure([](node::Config& config) { config.retain = kSendTimeout; });
  hub_ = network_.add_hub("hub", sites_, site(NatKind::kOpen));
  world_.run_for(100ms);
  alice_ = network_.add_peer("alice", sites_, site(kind()));
  bob_ = network_.add_peer("bob", sites_, site(kind()));
  return network_.wait(10s, [&] { return network_.all_peers_online(); });
}

bool StallExperiment::uses_expected_path() {
  const PathKind path = network_.path(alice_, bob_);
  return test_case_.route == RouteKind::kDirect ? path == PathKind::kPunched
                                                : path == PathKind::kRelayUdp;
}

void StallExperiment::send() {
  if (!sending_) return;
  if (world_.machine(alice_).is_running()) {
    std::string text = std::to_string(received_.size()) + " ";
    text.resize(kMessageBytes, '.');
    const std::size_t number = received_.size();
    received_.push_back(false);
    ++stall_.sent;
    (void)network_.send_acked(alice_, bob_, number, "jobs", bytes_of(text), kSendTimeout);
  }
  world_.call_at(world_.now() + interval_, [this](World&) { send(); });
}

void StallExperiment::roam(MachineId machine) {
  world_.detach(world_.machine(machine).attachments().front());
  sites_.attach(machine, site(kind()));
}

void StallExperiment::swap_interface() {
  const AttachmentId first = world_.machine(alice_).attachments().front();
  sites_.attach(alice_, site(kind()));
  world_.run_for(kOverlap);
  world_.detach(first);
}

// Time spent suspended does not count toward the stall.
void StallExperiment::sleep(MachineId machine) {
  since_.reset();
  world_.suspend(machine);
  world_.run_for(kSleep);
  world_.resume(machine);
  since_ = world_.now();
}

void StallExperiment::inject_fault() {
  since_ = world_.now();
  switch (test_case_.fault) {
    case StallFault::kSenderRoams: return roam(alice_);
    case StallFault::kReceiverRoams: return roam(bob_);
    case StallFault::kInterfaceSwap: return swap_interface();
    case StallFault::kSilentCut: {
      const std::array one{wan(alice_)}, other{wan(bob_)};
      world_.net().block(world_.now(), one, other);
      return world_.net().block(world_.now(), other, one);
    }
    case StallFault::kNatRebind: return world_.net().box(box(alice_)).nat.flush();
    case StallFault::kNatAddress:
      return world_.net().set_outside(box(alice_), sites_.next_public());
    case StallFault::kHubRestart:
      world_.crash(hub_);
      world_.run_for(kHubDowntime);
      return world_.start(hub_);
    case StallFault::kSenderSleeps: return sleep(alice_);
    case StallFault::kReceiverSleeps: return sleep(bob_);
    case StallFault::kMtuDrop: {
      Attachment& access_link = world_.net().attachment(wan(alice_));
      const Impairment small{.until = kForever, .mtu_bytes = kSmallMtu};
      access_link.up.impair(world_.now(), small);
      return access_link.down.impair(world_.now(), small);
    }
    case StallFault::kCount: return;
  }
}

Stall StallExperiment::run() {
  if (!build()) return stall_;
  if (test_case_.fault == StallFault::kReceiverSleeps) interval_ = kSuspendedSendInterval;
  send();
  world_.run_for(kWarmUpTime + rng_.between(0ns, 2s));
  stall_.used_expected_path = uses_expected_path();
  inject_fault();
  world_.run_for(kObservationTime);
  sending_ = false;
  network_.wait(kSendTimeout, [&] { return settled_ == stall_.sent; }, kSendInterval);
  stall_.failed += stall_.sent - settled_;
  return stall_;
}

}  // namespace

std::string_view stall_fault_name(StallFault fault) {
  return kNames[static_cast<std::size_t>(fault)];
}

Stall measure_stall(const StallCase& test_case) { return StallExperiment(test_case).run(); }

}  // namespace ginnel::sim

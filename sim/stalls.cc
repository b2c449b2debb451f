// The flow of a run: build the network and wait until it is stable, send for a while, cause the
// fault, continue to send, and wait for the last acknowledgement.
#include "sim/stalls.h"

#include <charconv>

#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr std::array<std::string_view, kTroubles> kNames = {
    "sender roams", "receiver roams", "interface swap", "silent cut",      "NAT rebind",
    "NAT address",  "hub restart",    "sender sleeps",  "receiver sleeps", "MTU drop"};

constexpr Nanoseconds kEvery = 10ms;  // 100 messages a second
// While the receiver sleeps for a minute, all messages wait. 100 a second would be more than a node
// holds (kAckedSendsMax).
constexpr Nanoseconds kEveryToASleeper = 20ms;
constexpr std::size_t kMessageBytes = 1200;
constexpr Nanoseconds kBefore = 10s;
constexpr Nanoseconds kAfter = 20s;
constexpr Nanoseconds kHubAway = 1s;
constexpr Nanoseconds kSleep = 60s;
constexpr Nanoseconds kOverlap = 1s;  // of two interfaces
constexpr Nanoseconds kDeadline = 120s;
constexpr std::size_t kSmallMtu = 1280;

class Pair : public Programs {
 public:
  explicit Pair(const StallCase& what)
      : what_(what),
        world_({.seed = what.seed, .trace_entries = 0, .hash_payloads = false}),
        rng_(world_.fork("stalls")),
        places_(world_),
        network_(world_, *this, 0.5) {}

  Stall run();

  void message(MachineId, MachineId, const std::string&, ConstBytes bytes) override;
  void packet(MachineId, ConstBytes) override {}
  void settled(MachineId, const node::AckSettled& what) override {
    ++settled_;
    if (what.error) ++stall_.failed;
  }

 private:
  NatKind kind() const {
    return what_.way == Way::kDirect ? NatKind::kPortrestricted : NatKind::kSymmetric;
  }
  Site site(NatKind kind) {
    return places_.add_site(kind, {.wan = both({.delay = rng_.between(5ms, 25ms)})});
  }
  bool build();
  bool is_on_its_way();
  void send();
  void trouble();
  void move(MachineId machine);
  void swap_interface();
  void sleep(MachineId machine);
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  BoxId box(MachineId machine) { return *world_.net().attachment(wan(machine)).box; }

  StallCase what_;
  World world_;
  Rng rng_;
  Places places_;
  Network network_;
  MachineId hub_, alice_, bob_;
  Nanoseconds every_ = kEvery;
  bool sending_ = true;
  std::vector<bool> taken_;  // by number
  std::size_t settled_ = 0;
  // The stall is measured from here on; nullopt: not yet.
  std::optional<Instant> since_;
  Stall stall_;
};

void Pair::message(MachineId, MachineId, const std::string&, ConstBytes bytes) {
  const std::string_view text = text_of(bytes);
  std::size_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  if (taken_[number]) ++stall_.doubled;
  taken_[number] = true;
  if (!since_) return;
  stall_.longest = std::max(stall_.longest, world_.now() - *since_);
  since_ = world_.now();
}

bool Pair::build() {
  hub_ = network_.add_hub("hub", places_, site(NatKind::kOpen));
  world_.run_for(100ms);
  alice_ = network_.add_peer("alice", places_, site(kind()));
  bob_ = network_.add_peer("bob", places_, site(kind()));
  return network_.wait(10s, [&] { return network_.all_know_each_other(); });
}

bool Pair::is_on_its_way() {
  const PathKind path = network_.path(alice_, bob_);
  return what_.way == Way::kDirect ? path == PathKind::kPunched : path == PathKind::kRelayUdp;
}

void Pair::send() {
  if (!sending_) return;
  if (world_.machine(alice_).is_running()) {
    std::string text = std::to_string(taken_.size()) + " ";
    text.resize(kMessageBytes, '.');
    const std::size_t number = taken_.size();
    taken_.push_back(false);
    ++stall_.sent;
    (void)network_.send_acked(alice_, bob_, number, "jobs", bytes_of(text), kDeadline);
  }
  world_.call_at(world_.now() + every_, [this](World&) { send(); });
}

void Pair::move(MachineId machine) {
  world_.detach(world_.machine(machine).attachments().front());
  places_.put(machine, site(kind()));
}

void Pair::swap_interface() {
  const AttachmentId first = world_.machine(alice_).attachments().front();
  places_.put(alice_, site(kind()));
  world_.run_for(kOverlap);
  world_.detach(first);
}

// Only the time awake counts for the stall.
void Pair::sleep(MachineId machine) {
  since_.reset();
  world_.suspend(machine);
  world_.run_for(kSleep);
  world_.resume(machine);
  since_ = world_.now();
}

void Pair::trouble() {
  since_ = world_.now();
  switch (what_.trouble) {
    case Trouble::kSenderRoams: return move(alice_);
    case Trouble::kReceiverRoams: return move(bob_);
    case Trouble::kInterfaceSwap: return swap_interface();
    case Trouble::kSilentCut: {
      const std::array one{wan(alice_)}, other{wan(bob_)};
      world_.net().block(world_.now(), one, other);
      return world_.net().block(world_.now(), other, one);
    }
    case Trouble::kNatRebind: return world_.net().box(box(alice_)).nat.flush();
    case Trouble::kNatAddress: return world_.net().set_outside(box(alice_), places_.next_public());
    case Trouble::kHubRestart:
      world_.crash(hub_);
      world_.run_for(kHubAway);
      return world_.start(hub_);
    case Trouble::kSenderSleeps: return sleep(alice_);
    case Trouble::kReceiverSleeps: return sleep(bob_);
    case Trouble::kMtuDrop: {
      Attachment& line = world_.net().attachment(wan(alice_));
      const Disturbance small{.until = kForever, .mtu_bytes = kSmallMtu};
      line.up.disturb(world_.now(), small);
      return line.down.disturb(world_.now(), small);
    }
    case Trouble::kCount: return;
  }
}

Stall Pair::run() {
  if (!build()) return stall_;
  if (what_.trouble == Trouble::kReceiverSleeps) every_ = kEveryToASleeper;
  send();
  world_.run_for(kBefore + rng_.between(0ns, 2s));
  stall_.as_meant = is_on_its_way();
  trouble();
  world_.run_for(kAfter);
  sending_ = false;
  network_.wait(kDeadline, [&] { return settled_ == stall_.sent; }, kEvery);
  stall_.failed += stall_.sent - settled_;
  return stall_;
}

}  // namespace

std::string_view trouble_name(Trouble trouble) { return kNames[static_cast<std::size_t>(trouble)]; }

Stall measure_stall(const StallCase& what) { return Pair(what).run(); }

}  // namespace ginnel::sim

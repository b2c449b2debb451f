#include "sim/node_schedule.h"

#include <cstdio>

#include "base/reader.h"
#include "base/writer.h"
#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr int kScheduleChanges = 10;
constexpr Nanoseconds kScheduleStep = 20ms;
constexpr Nanoseconds kScheduleStallMax = 5s;

class NodeSchedule : public Programs {
 public:
  NodeSchedule(std::uint64_t seed, Nanoseconds prints_each)
      : world_({.seed = seed, .trace_entries = 0, .hash_payloads = false}),
        rng_(world_.fork("schedule")),
        places_(world_),
        network_(world_, *this, 0.5),
        prints_each_(prints_each) {}

  // Empty: all is well.
  std::string run() {
    if (!build()) return "the nodes did not meet";
    for (int change = 0; change < kScheduleChanges && wrong_.empty(); ++change) {
      if (rng_.chance(0.3)) black_out();
      if (rng_.chance(0.15)) cut_direct_way();
      if (rng_.chance(0.7)) line().up.set_config(random_link());
      if (rng_.chance(0.7)) line().down.set_config(random_link());
      send_for(rng_.between(3s, 8s), true);
    }
    const auto is_done = [](const Flow& flow) { return flow.taken == flow.sent; };
    if (wrong_.empty() &&
        !network_.wait(5min, [&] { return std::ranges::all_of(flows_, is_done); }, kScheduleStep)) {
      complain("messages are missing in the end");
    }
    return wrong_;
  }

  void message(MachineId at, MachineId, const std::string&, ConstBytes bytes) override {
    Flow& flow = flows_[at == bob_ ? 0 : 1];
    if (Reader(bytes).u64le() != flow.taken++) complain("a message is missing, or came twice");
    flow.moved = world_.now();
  }
  void undelivered(MachineId, MachineId, const std::string&, ConstBytes) override {
    complain("a message came back");
  }
  void packet(MachineId, ConstBytes) override {}
  void settled(MachineId, const node::AckSettled&) override {}

 private:
  struct Flow {
    std::uint64_t sent = 0;
    std::uint64_t taken = 0;
    Instant moved;  // the last one was taken, or the link was back
  };

  bool build() {
    const auto site = [&](NatKind kind) {
      return places_.add_site(kind, {.wan = both({.delay = 1ms})});
    };
    if (rng_.chance(0.3)) network_.set_relay_rate(100'000 + rng_.below(1'000'000));
    network_.add_hub("hub", places_, site(NatKind::kOpen));
    world_.run_for(100ms);
    alice_ = network_.add_peer("alice", places_, site(NatKind::kPortrestricted));
    bob_ = network_.add_peer("bob", places_, site(NatKind::kPortrestricted));
    if (!network_.wait(10s, [&] { return network_.all_know_each_other(); })) return false;
    send_for(100ms, true);
    line().up.set_config(random_link());
    return true;
  }
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  Attachment& line() { return world_.net().attachment(wan(alice_)); }

  LinkConfig random_link() {
    LinkConfig out{.delay = rng_.between(1ms, 150ms),
                   .rate_bits = 1'000'000 * (1 + rng_.below(20))};
    out.queue_bytes = out.rate_bits / 8 * (20 + rng_.below(180)) / 1000 + 3000;
    if (rng_.chance(0.6)) out.loss = rng_.uniform() * 0.12;
    if (rng_.chance(0.2)) out.burst = {.enter = 0.005, .leave = 0.2};
    if (rng_.chance(0.3)) out.jitter = rng_.between(0ms, 20ms);
    if (rng_.chance(0.1)) out.reorder = 0.02;
    if (rng_.chance(0.1)) out.mtu_bytes = 1280;
    return out;
  }
  void black_out() {
    const Nanoseconds time = rng_.between(50ms, 10s);
    const Disturbance down{.until = world_.now() + time, .down = true};
    const std::uint64_t ways = rng_.below(3);
    if (ways != 0) line().up.disturb(world_.now(), down);
    if (ways != 1) line().down.disturb(world_.now(), down);
    send_for(time, false);
  }
  void cut_direct_way() {
    const std::array one{wan(alice_)}, other{wan(bob_)};
    const Instant until = world_.now() + rng_.between(2s, 15s);
    world_.net().block(world_.now(), one, other, until);
    world_.net().block(world_.now(), other, one, until);
  }

  bool send(MachineId from, MachineId to, Flow& flow, std::size_t size) {
    ByteVector bytes(size);
    Writer(bytes).u64le(flow.sent);
    const bool is_taken = network_.send(from, to, "jobs", bytes);
    flow.sent += is_taken;
    return is_taken;
  }
  // `must_move`: the link carries something.
  void send_for(Nanoseconds time, bool must_move) {
    for (const Instant end = world_.now() + time; world_.now() < end && wrong_.empty();) {
      while (send(alice_, bob_, flows_[0], 8000)) {
      }
      send(bob_, alice_, flows_[1], 64);
      world_.run_for(kScheduleStep);
      if (prints_each_ > 0ns && world_.now() - printed_ >= prints_each_) print(must_move);
      for (Flow& flow : flows_) {
        if (!must_move) flow.moved = world_.now();
        if (world_.now() - flow.moved > kScheduleStallMax)
          complain(&flow == &flows_[0] ? "bulk stands still" : "small messages stand still");
      }
    }
  }
  void print(bool is_up) {
    printed_ = world_.now();
    std::printf("%6lld ms%s, %llu bulk, %llu small",
                static_cast<long long>(printed_.ns / 1'000'000), is_up ? "" : " blackout",
                static_cast<unsigned long long>(flows_[0].taken),
                static_cast<unsigned long long>(flows_[1].taken));
    for (const LinkConfig& link : {line().up.config(), line().down.config()}) {
      std::printf(" | %.0f Mb/s, %lld ms, loss %.2f, MTU %zu",
                  static_cast<double>(link.rate_bits) / 1e6,
                  static_cast<long long>(link.delay / 1ms), link.loss, std::size_t{link.mtu_bytes});
    }
    const auto bob = network_.node(alice_)->look().peer_info(printed_, network_.host(bob_).id());
    if (bob && bob->repair.is_on) std::printf(" | repaired at %.2f Mb/s", bob->repair.rate * 8e-6);
    std::printf(" | %s\n", network_.describe(alice_, bob_).c_str());
  }
  void complain(const char* what) {
    if (!wrong_.empty()) return;
    wrong_ = "at " + std::to_string((world_.now() - Instant{}) / 1ms) + " ms: " + what + "; " +
             network_.describe(alice_, bob_);
  }

  World world_;
  Rng rng_;
  Places places_;
  Network network_;
  Nanoseconds prints_each_;
  Instant printed_;
  MachineId alice_, bob_;
  std::array<Flow, 2> flows_;  // to Bob, to Alice
  std::string wrong_;
};

}  // namespace

std::string run_node_schedule(std::uint64_t seed, Nanoseconds prints_each) {
  const std::string wrong = NodeSchedule(seed, prints_each).run();
  return wrong.empty() ? "" : "seed " + std::to_string(seed) + " " + wrong;
}

}  // namespace ginnel::sim

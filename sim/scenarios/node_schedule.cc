#include "sim/scenarios/node_schedule.h"

#include <cstdio>

#include "base/reader.h"
#include "base/writer.h"
#include "node/reporting/status_view.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr int kScheduleChanges = 10;
constexpr Nanoseconds kScheduleStep = 20ms;
constexpr Nanoseconds kScheduleStallMax = 5s;

class NodeSchedule : public Workload {
 public:
  NodeSchedule(std::uint64_t seed, Nanoseconds print_interval)
      : world_({.seed = seed, .trace_entries = 0, .hash_payloads = false}),
        rng_(world_.fork("schedule")),
        sites_(world_),
        network_(world_, *this, 0.5),
        print_interval_(print_interval) {}

  // Returns a failure description, or an empty string on success.
  std::string run() {
    if (!build()) return "peer discovery timed out";
    for (int change = 0; change < kScheduleChanges && failure_.empty(); ++change) {
      if (rng_.chance(0.3)) black_out();
      if (rng_.chance(0.15)) cut_direct_path();
      if (rng_.chance(0.7)) access_link().up.set_config(random_link());
      if (rng_.chance(0.7)) access_link().down.set_config(random_link());
      send_for(rng_.between(3s, 8s), true);
    }
    const auto is_done = [](const Flow& flow) { return flow.received == flow.sent; };
    if (failure_.empty() &&
        !network_.wait(5min, [&] { return std::ranges::all_of(flows_, is_done); }, kScheduleStep)) {
      fail("messages still missing at the end of the run");
    }
    return failure_;
  }

  void on_message(MachineId at, MachineId, const std::string&, ConstBytes bytes) override {
    Flow& flow = flows_[at == bob_ ? 0 : 1];
    if (Reader(bytes).u64le() != flow.received++) fail("message lost or duplicated");
    flow.last_progress = world_.now();
  }
  void on_undelivered(MachineId, MachineId, const std::string&, ConstBytes) override {
    fail("message reported as undeliverable");
  }
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

 private:
  struct Flow {
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
    Instant last_progress;  // last delivery or end of an outage
  };

  bool build() {
    const auto site = [&](NatKind kind) {
      return sites_.add_site(kind, {.wan = symmetric_link({.delay = 1ms})});
    };
    if (rng_.chance(0.3)) network_.set_relay_rate(100'000 + rng_.below(1'000'000));
    network_.add_hub("hub", sites_, site(NatKind::kOpen));
    world_.run_for(100ms);
    alice_ = network_.add_peer("alice", sites_, site(NatKind::kPortrestricted));
    bob_ = network_.add_peer("bob", sites_, site(NatKind::kPortrestricted));
    if (!network_.wait(10s, [&] { return network_.all_peers_online(); })) return false;
    send_for(100ms, true);
    access_link().up.set_config(random_link());
    return true;
  }
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  Attachment& access_link() { return world_.net().attachment(wan(alice_)); }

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
    const Impairment down{.until = world_.now() + time, .down = true};
    const std::uint64_t directions = rng_.below(3);
    if (directions != 0) access_link().up.impair(world_.now(), down);
    if (directions != 1) access_link().down.impair(world_.now(), down);
    send_for(time, false);
  }
  void cut_direct_path() {
    const std::array one{wan(alice_)}, other{wan(bob_)};
    const Instant until = world_.now() + rng_.between(2s, 15s);
    world_.net().block(world_.now(), one, other, until);
    world_.net().block(world_.now(), other, one, until);
  }

  bool send(MachineId from, MachineId to, Flow& flow, std::size_t size) {
    ByteVector bytes(size);
    Writer(bytes).u64le(flow.sent);
    const bool accepted = network_.send(from, to, "jobs", bytes);
    flow.sent += accepted;
    return accepted;
  }
  void send_for(Nanoseconds time, bool expect_progress) {
    for (const Instant end = world_.now() + time; world_.now() < end && failure_.empty();) {
      while (send(alice_, bob_, flows_[0], 8000)) {
      }
      send(bob_, alice_, flows_[1], 64);
      world_.run_for(kScheduleStep);
      if (print_interval_ > 0ns && world_.now() - last_print_ >= print_interval_)
        print(expect_progress);
      for (Flow& flow : flows_) {
        if (!expect_progress) flow.last_progress = world_.now();
        if (world_.now() - flow.last_progress > kScheduleStallMax)
          fail(&flow == &flows_[0] ? "bulk flow stalled" : "small messages stalled");
      }
    }
  }
  void print(bool is_up) {
    last_print_ = world_.now();
    std::printf("%6lld ms%s, %llu bulk, %llu small",
                static_cast<long long>(last_print_.ns / 1'000'000), is_up ? "" : " blackout",
                static_cast<unsigned long long>(flows_[0].received),
                static_cast<unsigned long long>(flows_[1].received));
    for (const LinkConfig& link : {access_link().up.config(), access_link().down.config()}) {
      std::printf(" | %.0f Mb/s, %lld ms, loss %.2f, MTU %zu",
                  static_cast<double>(link.rate_bits) / 1e6,
                  static_cast<long long>(link.delay / 1ms), link.loss, std::size_t{link.mtu_bytes});
    }
    const auto bob =
        network_.node(alice_)->status().peer_info(last_print_, network_.host(bob_).id());
    if (bob) std::printf(" | inner MTU %zu", bob->path.mtu);
    if (bob && bob->repair.is_on) std::printf(" | repaired at %.2f Mb/s", bob->repair.rate * 8e-6);
    std::printf(" | %s\n", network_.describe(alice_, bob_).c_str());
  }
  void fail(const char* reason) {
    if (!failure_.empty()) return;
    failure_ = "at " + std::to_string((world_.now() - Instant{}) / 1ms) + " ms: " + reason + "; " +
               network_.describe(alice_, bob_);
  }

  World world_;
  Rng rng_;
  SiteBuilder sites_;
  Network network_;
  Nanoseconds print_interval_;
  Instant last_print_;
  MachineId alice_, bob_;
  std::array<Flow, 2> flows_;  // to Bob, to Alice
  std::string failure_;
};

}  // namespace

std::string run_node_schedule(std::uint64_t seed, Nanoseconds print_interval) {
  const std::string failure = NodeSchedule(seed, print_interval).run();
  return failure.empty() ? "" : "seed " + std::to_string(seed) + " " + failure;
}

}  // namespace ginnel::sim

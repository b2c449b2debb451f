#include "sim/compare/experiment.h"

#include <cstdio>

#include "dataplane/testing/packets.h"
#include "sim/links/tcp_flow.h"
#include "sim/nodes/network.h"
#include "sim/world/flow_policer.h"

namespace ginnel::sim::compare {
namespace {

std::uint64_t to_bits(double mbits) { return static_cast<std::uint64_t>(mbits * 1e6); }

LinkConfig link_config(const Route& route, Nanoseconds delay) {
  const double queue_bytes = route.mbits * 1e6 / 8 * to_seconds(route.queue);
  return {.delay = delay,
          .loss = route.loss,
          .rate_bits = to_bits(route.mbits),
          .queue_bytes = static_cast<std::size_t>(std::max(queue_bytes, 8000.0))};
}

class Experiment : Workload {
 public:
  Experiment(const Scenario& scenario, std::optional<FixedSetting> fixed, bool prints_timeline)
      : scenario_(scenario), fixed_(fixed), prints_timeline_(prints_timeline) {}

  double run() {
    const auto phases = std::span(scenario_.phases).last(fixed_ ? 1 : scenario_.phases.size());
    add_nodes();
    set_routes(phases.front());
    network_.wait(60s, [&] { return network_.all_peers_online(); }, 100ms);
    run_for(3s);
    for (const Phase& phase : phases.first(phases.size() - 1)) {
      enter(phase);
      run_for(phase.duration);
    }
    enter(phases.back());
    run_for(scenario_.settling);
    const std::uint64_t before = received_bytes_;
    const Nanoseconds window = phases.back().duration - scenario_.settling;
    run_for(window);
    return mbits_since(before) / to_seconds(window);
  }

 private:
  static constexpr std::size_t kSourceOffset = 12, kPortsOffset = 20;

  void add_nodes() {
    network_.configure([this](node::Config& config) {
      if (!fixed_) return;
      config.repair = fixed_->repair;
      config.prefer = path::Preference::kDirect;
      config.port_search = false;
    });
    relay_ = network_.add_hub("relay", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    const Site far = sites_.add_site(scenario_.far_nat);
    far_ = scenario_.is_far_hub ? network_.add_hub("far", sites_, far)
                                : network_.add_peer("far", sites_, far);
    const LinkPair access = symmetric_link(link_config({scenario_.access_mbits}, 0ns));
    near_ = network_.add_peer("near", sites_, sites_.add_site(scenario_.near_nat, {.wan = access}));
    sender_ = scenario_.is_upload ? near_ : far_;
    receiver_ = scenario_.is_upload ? far_ : near_;
    for (Link* link : links_between(near_, far_))
      link->set_filter([this](Instant now, const Packet& at) { return policer_.admit(now, at); });
  }
  std::array<Link*, 2> links_between(MachineId a, MachineId b) {
    Topology& net = world_.net();
    const AttachmentId one = net.wan_of(world_.machine(a).attachments().front());
    const AttachmentId other = net.wan_of(world_.machine(b).attachments().front());
    return {&net.pair_link(one, other), &net.pair_link(other, one)};
  }
  void set_routes(const Phase& phase) {
    LinkConfig direct = link_config(phase.direct, phase.direct.rtt / 2);
    if (fixed_ && fixed_->is_relayed) direct.loss = 1;
    const Nanoseconds leg = phase.relayed.rtt / 4;
    for (Link* link : links_between(near_, far_)) link->set_config(direct);
    for (Link* link : links_between(near_, relay_))
      link->set_config(link_config(phase.relayed, leg));
    for (Link* link : links_between(far_, relay_)) link->set_config({.delay = leg});
  }
  void enter(const Phase& phase) {
    if (prints_timeline_) std::puts("  next phase");
    set_routes(phase);
    world_.starve(sender_, phase.sender);
    world_.starve(receiver_, phase.receiver);
    if (phase.policer_mbits && !fixed_) policer_.police_known_flows(to_bits(*phase.policer_mbits));
    if (phase.restarts_near && !fixed_) {
      world_.crash(near_);
      world_.start(near_);
    }
    const bool continues = is_transferring_ && phase.activity == Activity::kTransfer;
    is_transferring_ = phase.activity != Activity::kPings;
    if (is_transferring_ && !continues && !scenario_.uses_messages) start_tcp();
  }

  // A connection's port is its position in flows_. All but the last are cut off.
  bool is_current(std::size_t port) const { return is_transferring_ && port == flows_.size(); }
  void start_tcp() {
    const auto port = static_cast<std::uint16_t>(flows_.size() + 1);
    const auto output_of = [this, port](MachineId from) {
      return [this, port, from](ConstBytes packet) {
        if (is_current(port)) send_ip(from, to_vector(packet));
      };
    };
    const links::TcpFlow::Config config{port, 1200, scenario_.window_bytes};
    flows_.emplace_back(scheduler_, config, output_of(sender_), output_of(receiver_)).start();
  }
  void send_ip(MachineId from, ByteVector packet) {
    Writer(Bytes(packet).subspan(kSourceOffset))
        .put(network_.overlay(from).value().wire())
        .put(network_.overlay(from == near_ ? far_ : near_).value().wire());
    network_.send_packet(from, packet);
  }
  void receive_ip(MachineId at, ConstBytes packet) {
    if (packet.size() == ping_.size()) {
      if (at == far_) send_ip(far_, ping_);
      return;
    }
    Reader ports(packet.subspan(kPortsOffset));
    if (!is_current(std::min({ports.u16be(), ports.u16be()}))) return;
    links::TcpFlow& flow = flows_.back();
    if (at == sender_) return flow.handle_ack(packet);
    const std::uint64_t before = flow.received_bytes();
    flow.handle_data(packet);
    received_bytes_ += flow.received_bytes() - before;
  }
  void run_for(Nanoseconds time) {
    for (const Instant end = world_.now() + time; world_.now() < end; ++elapsed_ms_) {
      if (!is_transferring_ && elapsed_ms_ % 500 == 0) send_ip(near_, ping_);
      if (is_transferring_ && scenario_.uses_messages && elapsed_ms_ % 20 == 0) {
        while (network_.send(sender_, receiver_, "bulk", message_)) continue;
      }
      world_.run_for(1ms);
      scheduler_.run_until(scheduler_.now() + 1ms);
      if (prints_timeline_ && elapsed_ms_ % 1000 == 999) print_second();
    }
  }
  double mbits_since(std::uint64_t bytes) const {
    return static_cast<double>(received_bytes_ - bytes) * 8 / 1e6;
  }
  void print_second() {
    const std::string path = network_.describe(sender_, receiver_);
    std::printf("  %5.1f s %6.2f Mbit/s, %zu flows, %s\n", to_seconds(world_.now() - Instant{}),
                mbits_since(std::exchange(printed_bytes_, received_bytes_)), policer_.flows(),
                path.substr(0, path.find(';')).c_str());
  }

  void on_packet(MachineId at, ConstBytes bytes) override {
    scheduler_.schedule(scheduler_.now(),
                        [this, at, ip = to_vector(bytes)] { receive_ip(at, ip); });
  }
  void on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) override {
    received_bytes_ += bytes.size();
  }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  const Scenario& scenario_;
  const std::optional<FixedSetting> fixed_;
  const bool prints_timeline_;
  World world_{{.seed = scenario_.seed, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  FlowPolicer policer_;
  MachineId relay_, near_, far_, sender_, receiver_;
  links::Scheduler scheduler_;
  std::deque<links::TcpFlow> flows_;
  // Shorter than any TCP packet.
  const ByteVector ping_ = dataplane::testing::make_packet(
      {.tcp = false, .source = Address::v4(0), .destination = Address::v4(0), .payload = 8});
  const ByteVector message_ = ByteVector(16'000);
  bool is_transferring_ = false;
  std::uint64_t elapsed_ms_ = 0, received_bytes_ = 0, printed_bytes_ = 0;
};

}  // namespace

double measure_goodput(const Scenario& scenario, std::optional<FixedSetting> fixed,
                       bool prints_timeline) {
  return Experiment(scenario, fixed, prints_timeline).run();
}

}  // namespace ginnel::sim::compare

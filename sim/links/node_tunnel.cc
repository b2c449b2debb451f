#include "sim/links/node_tunnel.h"

#include "node/messaging/streams.h"
#include "node/reporting/status_view.h"
#include "sim/nodes/network.h"

namespace ginnel::sim::links {
namespace {

// The scheduler drives the world, whose clock is ahead by the time that the setup took.
class WorldTunnel final : public NodeTunnel, Workload {
 public:
  WorldTunnel(Scheduler& scheduler, LossyLink& to_far, LossyLink& to_near, Config config)
      : scheduler_(scheduler),
        config_(std::move(config)),
        world_({.seed = config_.seed, .trace_entries = 0, .hash_payloads = false}),
        timer_(scheduler, [this] { run([] {}); }) {
    const LossyLinkConfig& link = to_far.config();
    connect(link.delay + (link.trace ? link.trace->delay(link.trace_offset) : 0ns));
    offset_ = world_.now() - scheduler.now();
    Attachment& access =
        world_.net().attachment(world_.net().wan_of(world_.machine(far_).attachments().front()));
    access.down.set_model(model_of(to_far));
    access.up.set_model(model_of(to_near));
    run([] {});
  }

  void push(ConstBytes packet, bool is_far, std::size_t near_index) override {
    constexpr std::size_t kSourceOffset = 12;
    const MachineId peer = near_[near_index];
    const MachineId from = is_far ? far_ : peer, to = is_far ? peer : far_;
    ByteVector bytes = to_vector(packet);
    Writer(Bytes(bytes).subspan(kSourceOffset))
        .put(network_.overlay(from)->wire())
        .put(network_.overlay(to)->wire());
    run([&] { network_.send_packet(from, bytes); });
  }
  void send_messages() override {
    run([&] {
      while (network_.send(near_[0], far_, "bulk", message_)) {
      }
    });
  }
  void run_streams(bool sends_bulk) override {
    run([&] {
      node::Streams& near = network_.node(near_[0])->streams();
      node::Streams& far = network_.node(far_)->streams();
      if (!bulk_.is_open()) {
        open_next_stream();
      } else {
        while (sends_bulk && near.write(*bulk_.near, message_)) continue;
        while (const auto bytes = far.take(*bulk_.far)) message_bytes_ += bytes->size();
        if (world_.now() >= next_echo_) {
          (void)near.write(*echo_.near, ConstBytes(message_).first(64));
          next_echo_ = world_.now() + 33ms;
        }
        while (const auto bytes = far.take(*echo_.far)) (void)far.write(*echo_.far, *bytes);
        while (near.take(*echo_.near)) continue;
      }
      for (const MachineId machine : {near_[0], far_}) world_.poke(machine);
    });
  }
  std::uint64_t message_bytes() const override { return message_bytes_; }
  PeerInfo peer() override {
    return network_.node(near_[0])
        ->status()
        .peer_info(world_.now(), network_.host(far_).id())
        .value();
  }

 private:
  struct StreamEnds {
    std::optional<node::StreamId> near, far;
    bool is_opening = false;
    bool is_open() const { return near && far; }
  };

  // Streams are opened one at a time.
  StreamEnds& opening() { return echo_.is_open() ? bulk_ : echo_; }
  void open_next_stream() {
    if (std::exchange(opening().is_opening, true)) return;
    network_.node(near_[0])->streams().open(world_.now(), 1, "far", "stream", 1min);
  }
  void connect(Nanoseconds delay) {
    const NatKind nat =
        config_.route == Route::kRelayed ? NatKind::kSymmetric : NatKind::kPortrestricted;
    network_.set_repair(config_.repair);
    const MachineId hub = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    if (config_.route == Route::kHub) near_.push_back(hub);
    while (near_.size() < config_.near_nodes) {
      const std::string name = near_.empty() ? "near" : "near" + std::to_string(near_.size());
      near_.push_back(network_.add_peer(name, sites_, sites_.add_site(nat)));
    }
    far_ = network_.add_peer("far", sites_,
                             sites_.add_site(nat, {.wan = symmetric_link({.delay = delay})}));
    GINNEL_ASSERT(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
    for (const MachineId peer : near_) network_.send(peer, far_, "hello", {});
    world_.run_for(10s);
  }
  Link::Model model_of(LossyLink& link) {
    return [this, &link](Instant now, std::size_t bytes) {
      const auto at = link.enter(now - offset_, bytes);
      return at ? std::optional(*at + offset_) : std::nullopt;
    };
  }
  template <class Action>
  void run(Action action) {
    world_.run_until(scheduler_.now() + offset_);
    action();
    if (const auto next = world_.next_event()) timer_.set(*next - offset_);
  }

  void on_packet(MachineId at, ConstBytes bytes) override {
    scheduler_.schedule(scheduler_.now(), [this, at, packet = to_vector(bytes)] {
      config_.deliver(packet, at == far_);
    });
  }
  void on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) override {
    message_bytes_ += bytes.size();
  }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  std::vector<std::string> stream_channels() const override { return {"stream"}; }
  void on_stream_event(MachineId at, const node::Event& event) override {
    if (const auto* incoming = std::get_if<node::StreamIncoming>(&event)) {
      if (network_.node(at)->streams().accept(incoming->id)) opening().far = incoming->id;
    } else if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
      if (opened->stream) opening().near = *opened->stream;
    }
  }

  Scheduler& scheduler_;
  Config config_;
  World world_;
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  Timer timer_;
  std::vector<MachineId> near_;
  MachineId far_;
  Nanoseconds offset_{0};
  const ByteVector message_ = ByteVector(16'000);
  std::uint64_t message_bytes_ = 0;
  StreamEnds echo_, bulk_;
  Instant next_echo_;
};

}  // namespace

std::unique_ptr<NodeTunnel> NodeTunnel::make(Scheduler& scheduler, LossyLink& to_far,
                                             LossyLink& to_near, Config config) {
  return std::make_unique<WorldTunnel>(scheduler, to_far, to_near, std::move(config));
}

}  // namespace ginnel::sim::links

#include "sim/compare/uplink_experiment.h"

#include <cmath>

#include "base/reader.h"
#include "sim/links/link_experiment.h"

namespace ginnel::sim::compare {
namespace {

constexpr std::uint8_t kUdp = 17;
constexpr std::size_t kPortsOffset = 20, kUdpHeaders = 28, kTagBytes = 8;
constexpr std::uint32_t kPayloadBytes = 1200, kPageBytes = 200'000;
constexpr Nanoseconds kKeyFrameInterval = 2s, kPageInterval = 3s;
// Perfectly timed senders would lock onto a full queue, as in LinkExperiment::send().
constexpr Nanoseconds kHostJitter = 1ms;

double ratio(auto part, auto whole) {
  return whole > 0 ? static_cast<double>(part) / static_cast<double>(whole) : 0;
}

links::LossyLinkConfig access_link(const UplinkScenario& scenario) {
  constexpr double kPolicedLineRate = 100e6 / 8;
  const double rate = scenario.mbits * 1e6 / 8;
  const bool is_policed = scenario.bottleneck == Bottleneck::kPolicer;
  return {.rate = is_policed ? kPolicedLineRate : rate,
          .queue = scenario.queue,
          .has_codel = scenario.bottleneck == Bottleneck::kCoDel,
          .delay = scenario.rtt / 2,
          .jitter = scenario.jitter,
          .preserves_order = true,
          .loss = scenario.loss,
          .policer = is_policed ? rate : 0,
          .policer_burst = rate * to_seconds(scenario.queue)};
}

std::uint64_t drops_of(const links::LossyLink& link) {
  return link.counts.queue_drops + link.counts.policer_drops;
}

class UplinkExperiment {
 public:
  UplinkExperiment(const UplinkScenario& scenario, Tunnel tunnel)
      : scenario_(scenario), tunnel_(tunnel) {}

  Scorecard run() {
    if (tunnel_ == Tunnel::kTransport) connect_transports();
    if (tunnel_ == Tunnel::kNodes || tunnel_ == Tunnel::kNodesWithoutRepair) connect_nodes();
    start_traffic();
    scheduler_.run_until(begin_);
    counts_ = {};
    forward_.link.counts = reverse_.link.counts = {};
    scheduler_.run_until(end_);
    const links::LossyLink::Counts& link = forward_.link.counts;
    const std::uint64_t wire = link.bytes + reverse_.link.counts.bytes - counts_.bystander_wire;
    const double seconds = to_seconds(scenario_.duration);
    Scorecard out{.goodput = links::to_mbps(counts_.payload, seconds),
                  .wire_bytes = ratio(wire, counts_.payload),
                  .queue_loss = ratio(drops_of(forward_.link), link.packets),
                  .bystander_rate = links::to_mbps(counts_.bystander_payload, seconds),
                  .bystander_loss = ratio(counts_.bystander_drops, counts_.bystander_packets)};
    scheduler_.run_until(end_ + 1s);  // the last frames are still in flight
    for (const auto& [name, frames] : frames_by_kind_)
      out.late = std::max(out.late, 1 - ratio(frames.on_time, frames.sent));
    out.damaged_key_frames = std::ranges::count_if(frames_, [](const Frame& frame) {
      return frame.counts && frame.is_key && frame.missing_packets > 0;
    });
    for (const Page& page : pages_)
      out.page_seconds += ratio(to_seconds(page.end - page.start), pages_.size());
    return out;
  }

 private:
  enum class Direction { kForward, kReverse };
  using Receive = std::function<void(ConstBytes, Direction)>;
  // A flow's port is its position in flows_.
  struct Flow {
    std::optional<std::size_t> peer;  // none for the bystander
    Receive receive;
    std::array<Instant, 2> busy_until{};  // by direction
  };
  struct FrameCounts {
    int sent = 0, on_time = 0;
  };
  struct Frame {
    Instant deadline;
    int missing_packets = 0;
    FrameCounts* counts = nullptr;  // null if not scored
    bool is_key = false;
  };
  struct Page {
    Instant start, end;
  };
  struct Counts {
    std::uint64_t payload = 0;
    std::uint64_t bystander_payload = 0, bystander_wire = 0;
    std::uint64_t bystander_packets = 0, bystander_drops = 0;
  };

  // --- tunnels

  void connect_transports() {
    for (std::size_t peer = 0; peer < scenario_.peers; ++peer) {
      links::TunnelEnd& source = ends_.emplace_back(scheduler_, forward_, 2 * peer);
      links::TunnelEnd& target = ends_.emplace_back(scheduler_, reverse_, 2 * peer + 1);
      source.connect(target);
      target.connect(source);
      source.scheduling_jitter = target.scheduling_jitter = kHostJitter;
      source.starvation = scenario_.host;
      source.deliver = [this](ConstBytes packet) { deliver(packet, Direction::kReverse); };
      target.deliver = [this](ConstBytes packet) { deliver(packet, Direction::kForward); };
    }
  }
  // NodeTunnel's far node is the one behind the access link.
  void connect_nodes() {
    const bool is_upload = scenario_.is_upload;
    const auto on_packet = [=, this](ConstBytes packet, bool is_far) {
      deliver(packet, is_far == is_upload ? Direction::kReverse : Direction::kForward);
    };
    nodes_ = links::NodeTunnel::make(scheduler_, (is_upload ? reverse_ : forward_).link,
                                     (is_upload ? forward_ : reverse_).link,
                                     {.route = links::Route::kDirect,
                                      .repair = tunnel_ == Tunnel::kNodes,
                                      .seed = scenario_.seed,
                                      .deliver = on_packet,
                                      .near_nodes = scenario_.peers});
  }
  std::uint16_t add_flow(std::optional<std::size_t> peer, Receive receive) {
    flows_.push_back({peer, std::move(receive)});
    return static_cast<std::uint16_t>(flows_.size());
  }
  void send(std::uint16_t port, ByteVector packet, Direction direction) {
    Flow& flow = flows_[port - 1];
    Instant& at = flow.busy_until[static_cast<std::size_t>(direction)];
    at = std::max(at, scheduler_.now() + host_rng_.between(0ns, kHostJitter));
    scheduler_.schedule(at, [this, &flow, direction, bytes = std::move(packet)] {
      if (!flow.peer) return send_outside(bytes, direction);
      send_inside(*flow.peer, bytes, direction);
    });
  }
  void send_inside(std::size_t peer, ConstBytes packet, Direction direction) {
    const bool is_forward = direction == Direction::kForward;
    switch (tunnel_) {
      case Tunnel::kPlain:
        return transmit(packet, kUdpHeaders + 32 + (packet.size() + 15) / 16 * 16, direction);
      case Tunnel::kTransport: return void(ends_[2 * peer + !is_forward].push(packet));
      case Tunnel::kNodes:
      case Tunnel::kNodesWithoutRepair:
        return nodes_->push(packet, is_forward == scenario_.is_upload, peer);
    }
  }
  void send_outside(ConstBytes packet, Direction direction) {
    const std::uint64_t drops = drops_of(forward_.link);
    transmit(packet, packet.size(), direction);
    counts_.bystander_wire += packet.size();
    counts_.bystander_packets += direction == Direction::kForward;
    counts_.bystander_drops += drops_of(forward_.link) - drops;
  }
  void transmit(ConstBytes packet, std::size_t wire_bytes, Direction direction) {
    links::SharedLink& link = direction == Direction::kForward ? forward_ : reverse_;
    link.send(wire_bytes, [=, this, bytes = to_vector(packet)] { deliver(bytes, direction); });
  }
  void deliver(ConstBytes packet, Direction direction) {
    constexpr std::size_t kProtocolOffset = 9;
    if (packet[kProtocolOffset] == std::byte{1}) return;  // ICMP errors are not modeled
    Reader ports(packet.subspan(kPortsOffset));
    flows_.at(std::min({ports.u16be(), ports.u16be()}) - 1).receive(packet, direction);
  }

  // --- traffic

  void start_traffic() {
    const auto soon = [this](std::function<void()> start) {
      scheduler_.schedule(Instant{} + traffic_rng_.between(0s, 2s), std::move(start));
    };
    for (std::size_t i = 0; i < scenario_.transfers.size(); ++i)
      soon([this, i] { start_transfer(i % scenario_.peers, scenario_.transfers[i]); });
    if (scenario_.has_bystander) soon([this] { start_transfer(std::nullopt, Transfer::kTcp); });
    for (std::size_t i = 0; i < scenario_.streams.size(); ++i) {
      const std::uint16_t port = add_flow(
          i % scenario_.peers, [this](ConstBytes packet, Direction) { receive_frame(packet); });
      soon([this, i, port] { send_frame(scenario_.streams[i], port, 0); });
    }
    if (scenario_.flood_mbits > 0)
      flood(add_flow(0, [this](ConstBytes, Direction) { counts_.payload += kPayloadBytes; }));
  }
  bool is_scoring() const { return scheduler_.now() >= begin_ && scheduler_.now() < end_; }

  void start_transfer(std::optional<std::size_t> peer, Transfer kind) {
    const std::uint16_t port = add_flow(peer, {});
    links::TcpFlow::Config config{
        .port = port, .segment_bytes = kPayloadBytes, .uses_bbr = scenario_.uses_bbr};
    Page* page = nullptr;
    if (kind == Transfer::kPages) {
      config.bytes = kPageBytes;
      if (is_scoring()) page = &pages_.emplace_back(Page{scheduler_.now(), end_ + 1s});
      scheduler_.schedule(scheduler_.now() + kPageInterval,
                          [=, this] { start_transfer(peer, kind); });
    }
    const auto output = [=, this](Direction direction) {
      return [=, this](ConstBytes tcp) {
        send(port, kind == Transfer::kQuic ? as_quic(port, tcp) : to_vector(tcp), direction);
      };
    };
    links::TcpFlow& tcp = connections_.emplace_back(scheduler_, config, output(Direction::kForward),
                                                    output(Direction::kReverse));
    flows_.back().receive = [=, this, &tcp](ConstBytes packet, Direction direction) {
      if (kind == Transfer::kQuic) packet = packet.subspan(kUdpHeaders);
      if (direction == Direction::kReverse) return tcp.handle_ack(packet);
      const std::uint64_t before = tcp.received_bytes();
      tcp.handle_data(packet);
      (peer ? counts_.payload : counts_.bystander_payload) += tcp.received_bytes() - before;
      if (page && tcp.received_bytes() >= kPageBytes)
        page->end = std::min(page->end, scheduler_.now());
    };
    tcp.start();
  }
  // Models QUIC as CUBIC in UDP, with the first byte of a protected short header.
  ByteVector as_quic(std::uint16_t port, ConstBytes tcp) {
    ByteVector out = links::make_ip_packet(kUdp, port, false, kUdpHeaders + tcp.size(), 0);
    std::ranges::copy(tcp, out.begin() + kUdpHeaders);
    out[kUdpHeaders] = quic_short_header();
    return out;
  }
  std::byte quic_short_header() { return static_cast<std::byte>(0x40 + host_rng_.below(32)); }

  void send_frame(const Stream& stream, std::uint16_t port, std::int64_t index) {
    const bool is_key =
        stream.key_frame_bytes > 0 && index % (kKeyFrameInterval / stream.interval) == 0;
    const double bytes =
        is_key ? stream.key_frame_bytes : stream.frame_bytes * (0.75 + traffic_rng_.uniform() / 2);
    const int needed = static_cast<int>(std::ceil(bytes / kPayloadBytes));
    const int packets = needed + static_cast<int>(std::ceil(needed * stream.parity));
    const Nanoseconds on_idle_link =
        scenario_.rtt / 2 + scenario_.jitter + 1us * std::lround(bytes * 8 / scenario_.mbits);
    const std::size_t size = kUdpHeaders + kTagBytes + static_cast<std::size_t>(bytes / needed);
    for (int i = 0; i < packets; ++i) {
      ByteVector packet = links::make_ip_packet(kUdp, port, false, size, frames_.size());
      if (stream.is_in_quic) packet[kUdpHeaders] = quic_short_header();
      send(port, std::move(packet), Direction::kForward);
    }
    frames_.push_back({scheduler_.now() + on_idle_link + stream.slack, needed, nullptr, is_key});
    if (is_scoring()) {
      frames_.back().counts = &frames_by_kind_[stream.name];
      ++frames_.back().counts->sent;
    }
    scheduler_.schedule(scheduler_.now() + stream.interval,
                        [=, this, &stream] { send_frame(stream, port, index + 1); });
  }
  void receive_frame(ConstBytes packet) {
    counts_.payload += packet.size() - kUdpHeaders;
    Frame& frame = frames_[Reader(packet.subspan(kUdpHeaders + kTagBytes / 2)).u32be()];
    if (--frame.missing_packets == 0 && frame.counts)
      frame.counts->on_time += scheduler_.now() <= frame.deadline;
  }
  void flood(std::uint16_t port) {
    send(port, links::make_ip_packet(kUdp, port, false, kUdpHeaders + kPayloadBytes, 0),
         Direction::kForward);
    const Nanoseconds gap = 1us * std::lround(kPayloadBytes * 8 / scenario_.flood_mbits);
    scheduler_.schedule(scheduler_.now() + gap, [=, this] { flood(port); });
  }

  const UplinkScenario& scenario_;
  const Tunnel tunnel_;
  const Instant begin_ = Instant{} + scenario_.settling, end_ = begin_ + scenario_.duration;
  // Separate generators give every tunnel the same frames.
  Rng traffic_rng_ = Rng::from_seed(scenario_.seed).fork("traffic");
  Rng host_rng_ = Rng::from_seed(scenario_.seed).fork("hosts");
  links::Scheduler scheduler_;
  links::SharedLink forward_{scheduler_, access_link(scenario_), 2 * scenario_.seed};
  links::SharedLink reverse_{scheduler_, access_link(scenario_), 2 * scenario_.seed + 1};
  std::deque<links::TunnelEnd> ends_;  // a source and a target for each peer
  std::unique_ptr<links::NodeTunnel> nodes_;
  std::deque<Flow> flows_;
  std::deque<links::TcpFlow> connections_;
  std::deque<Page> pages_;
  std::vector<Frame> frames_;
  std::map<std::string_view, FrameCounts> frames_by_kind_;
  Counts counts_;
};

}  // namespace

Scorecard run_uplink_scenario(const UplinkScenario& scenario, Tunnel tunnel) {
  return UplinkExperiment(scenario, tunnel).run();
}

}  // namespace ginnel::sim::compare

#include "sim/links/link_experiment.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <numeric>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::sim::links {
namespace {

constexpr std::size_t kPingBytes = 20 + 8 + 64;
constexpr std::size_t kPacketBytes = 1392;
constexpr std::uint16_t kForwardPort = 5001, kCrossPort = 5002, kReversePort = 5003;
constexpr std::uint16_t kGreedyPort = 5999, kFirstDownloadPort = 6000;

}  // namespace

ByteVector make_ip_packet(std::uint8_t protocol, std::uint16_t port, bool is_reverse,
                          std::size_t size, std::uint64_t tag) {
  ByteVector out(size);
  Writer w(out);
  w.u8(0x45).u8(0).u16be(static_cast<std::uint16_t>(size)).u32be(0).u8(64).u8(protocol).u16be(0);
  w.u32be(is_reverse ? 0x0a000002 : 0x0a000001).u32be(is_reverse ? 0x0a000001 : 0x0a000002);
  w.u16be(port).u16be(port);
  if (protocol == 6) w.u64be(0).u32be(0x50100000).u32be(0);
  if (protocol != 6) w.u32be(0);
  w.u64be(tag);
  return out;
}

LinkExperiment::LinkExperiment(const LinkExperimentConfig& config)
    : uplink(scheduler, config.link, config.seed * 2),
      downlink(scheduler, config.reverse_link.value_or(config.link), config.seed * 2 + 1),
      near(scheduler, uplink, config.seed * 2),
      far(scheduler, downlink, config.seed * 2 + 1),
      config_(config),
      rng_(Rng::from_seed(config.seed).fork("bare")) {
  near.connect(far);
  far.connect(near);
  near.deliver = [this](ConstBytes p) { deliver(p, false); };
  far.deliver = [this](ConstBytes p) { deliver(p, true); };
  near.scheduling_jitter = far.scheduling_jitter = config.scheduling_jitter;
  if (config.route > Route::kCore) {
    nodes = NodeTunnel::make(scheduler, uplink.link, downlink.link,
                             {config.route, config.repair, config.seed,
                              [this](ConstBytes p, bool is_far) { deliver(p, is_far); }});
  }
  tcp_ = make_tcp(kForwardPort, config.route, config.uses_bbr);
  reverse_tcp_ = make_tcp(kReversePort, config.route, config.uses_bbr);
  if (config.reverse_tcp) reverse_tcp_->start();
  if (config.load == Load::kTcp) tcp_->start();
  if (config.load == Load::kGreedy)
    scheduler.schedule(Instant{} + config.load_start, [this] { feed(); });
  if (config.pings) ping();
  if (config.load == Load::kMessages) feed_messages();
  if (config.load == Load::kStream) feed_stream();
  scheduler.schedule(Instant{} + config.cross_traffic_start, [this] { start_cross_traffic(); });
  if (config.print_interval > 0ns) print(0, 0);
}

std::unique_ptr<TcpFlow> LinkExperiment::make_tcp(std::uint16_t port, Route route, bool uses_bbr) {
  TcpFlow::Config config{.port = port, .window_max = config_.tcp_window, .uses_bbr = uses_bbr};
  if (route == Route::kBare) config.segment_bytes = 1448;
  return std::make_unique<TcpFlow>(
      scheduler, config, [=, this](ConstBytes p) { send(route, p, port == kReversePort); },
      [=, this](ConstBytes p) { send(route, p, port != kReversePort); });
}

Nanoseconds LinkExperiment::download(std::uint64_t bytes, double initial_cwnd) {
  const Instant start = scheduler.now();
  const auto port = static_cast<std::uint16_t>(kFirstDownloadPort + downloads_.size());
  const TcpFlow::Config config{
      .port = port, .window_max = config_.tcp_window, .bytes = bytes, .initial_cwnd = initial_cwnd};
  const auto to_receiver = [this](ConstBytes p) { send(config_.route, p, false); };
  const auto to_sender = [this](ConstBytes p) { send(config_.route, p, true); };
  TcpFlow& flow =
      downloads_.try_emplace(port, scheduler, config, to_receiver, to_sender).first->second;
  run(config_.link.delay);
  // An echo stands in for the SYN-ACK and the request.
  to_receiver(
      make_ip_packet(17, 7, false, kPingBytes, static_cast<std::uint64_t>(scheduler.now().ns)));
  run(2 * config_.link.delay);
  flow.start();
  while (flow.received_bytes() < bytes && scheduler.now() - start < 1min) run(1ms);
  return scheduler.now() - start;
}

void LinkExperiment::send(Route route, ConstBytes packet, bool is_far) {
  if (route == Route::kCore) return void((is_far ? far : near).push(packet));
  if (route != Route::kBare) return nodes->push(packet, is_far);
  const Starvation& starvation = (is_far ? far : near).starvation;
  if (config_.scheduling_jitter == 0ns && starvation.pause == 0ns) return send_bare(packet, is_far);
  // A perfectly timed sender would lock onto a full queue and take every slot as it becomes free
  // (Floyd and Jacobson, "On Traffic Phase Effects in Packet-Switched Gateways").
  Instant& at = bare_busy_until_[is_far];
  at = std::max(at, scheduler.now() + rng_.between(0ns, config_.scheduling_jitter));
  scheduler.schedule(starvation.runs_at(at),
                     [this, is_far, p = to_vector(packet)] { send_bare(p, is_far); });
}

void LinkExperiment::send_bare(ConstBytes packet, bool is_far) {
  (is_far ? downlink : uplink).send(packet.size(), [this, is_far, p = to_vector(packet)] {
    deliver(p, !is_far);
  });
}

void LinkExperiment::feed_messages() {
  nodes->send_messages();
  scheduler.schedule(scheduler.now() + 5ms, [this] { feed_messages(); });
}

void LinkExperiment::feed_stream() {
  nodes->run_streams(scheduler.now() >= Instant{} + config_.load_start);
  scheduler.schedule(scheduler.now() + 2ms, [this] { feed_stream(); });
}

void LinkExperiment::print(std::uint64_t delivered_before, std::uint64_t cross_before) {
  const auto ms = [](Nanoseconds time) { return seconds(time) * 1e3; };
  const auto n = [](std::uint64_t count) { return static_cast<unsigned long long>(count); };
  const double time = seconds(config_.print_interval);
  const congestion::PathStats f = near.path.stats();
  std::printf("%6.2f s %6.2f Mb/s cross %6.2f", seconds(scheduler.now() - Instant{}),
              to_mbps(delivered_bytes() - delivered_before, time),
              to_mbps(cross_traffic_bytes() - cross_before, time));
  std::printf(" | rate %6.2f, %7zu B in flight, rtt %5.1f (%5.1f) ms, loss %.3f", f.rate * 8e-6,
              f.bytes_in_flight, ms(f.smoothed_rtt), ms(f.min_rtt), f.loss);
  std::printf(" | queue %5.1f ms, %llu drops, policer %llu",
              ms(uplink.link.queue_delay(scheduler.now())), n(uplink.link.counts.queue_drops),
              n(uplink.link.counts.policer_drops));
  if (config_.load == Load::kTcp) {
    std::printf(" | cwnd %5.0f, rtt %5.1f ms, %llu cuts, %llu rto", tcp_->cwnd(), ms(tcp_->rtt()),
                n(tcp_->counts.cwnd_reductions), n(tcp_->counts.timeouts));
  }
  if (nodes) {
    const PeerInfo peer = nodes->peer();
    std::printf(
        " | %s, %s", std::string(path_kind_name(peer.path.kind)).c_str(),
        peer.repair.is_on ? "repaired" : std::string(pacing_name(peer.repair.pacing)).c_str());
  }
  std::printf(" | %zu held\n", far.receiver.buffered());
  scheduler.schedule(scheduler.now() + config_.print_interval,
                     [this, delivered = delivered_bytes(), cross_traffic = cross_traffic_bytes()] {
                       print(delivered, cross_traffic);
                     });
}

void LinkExperiment::start_cross_traffic() {
  switch (config_.cross_traffic) {
    case CrossTraffic::kNone: return;
    case CrossTraffic::kBbr:
    case CrossTraffic::kCubic:
      cross_tcp_ = make_tcp(kCrossPort, Route::kBare, config_.cross_traffic == CrossTraffic::kBbr);
      return cross_tcp_->start();
    case CrossTraffic::kTunnel:
      for (int i = 0; i < config_.cross_tunnels; ++i)
        scheduler.schedule(scheduler.now() + i * config_.cross_traffic_start,
                           [this] { start_cross_tunnel(); });
  }
}

void LinkExperiment::start_cross_tunnel() {
  TunnelEnd& source = cross_tunnel_ends_.emplace_back(scheduler, uplink);
  TunnelEnd& target = cross_tunnel_ends_.emplace_back(scheduler, downlink);
  source.connect(target);
  target.connect(source);
  target.deliver = [this, index = cross_tunnel_bytes_.size()](ConstBytes p) {
    cross_tunnel_bytes_[index] += p.size() - 52;
  };
  cross_tunnel_bytes_.push_back(0);
  feed_cross_tunnel(source);
}

void LinkExperiment::feed_cross_tunnel(TunnelEnd& end) {
  const ByteVector data = make_ip_packet(6, kGreedyPort, false, kPacketBytes, 0);
  for (int i = 0; i < 200 && end.push(data);) ++i;
  scheduler.schedule(scheduler.now() + 1ms, [this, &end] { feed_cross_tunnel(end); });
}

void LinkExperiment::feed() {
  for (int i = 0;
       i < 200 && near.push(make_ip_packet(6, kGreedyPort, false, kPacketBytes, greedy_sent_)); ++i)
    ++greedy_sent_;
  scheduler.schedule(scheduler.now() + 1ms, [this] { feed(); });
}

void LinkExperiment::ping() {
  send(config_.route,
       make_ip_packet(17, 7, false, kPingBytes, static_cast<std::uint64_t>(scheduler.now().ns)),
       false);
  scheduler.schedule(scheduler.now() + 33ms, [this] { ping(); });
}

void LinkExperiment::deliver(ConstBytes p, bool is_far) {
  const std::size_t size = p.size();
  Reader r(p);
  r.take(9);
  const std::uint8_t protocol = r.u8();
  if (protocol == 1) return;  // ICMP errors are not modeled
  r.take(10);
  const std::uint16_t source = r.u16be(), port = std::min(source, r.u16be());
  const bool is_greedy = port == kGreedyPort;
  if (protocol == 6 && !is_greedy) {
    TcpFlow& flow = port >= kFirstDownloadPort ? downloads_.at(port)
                    : port == kForwardPort     ? *tcp_
                    : port == kCrossPort       ? *cross_tcp_
                                               : *reverse_tcp_;
    return source == port ? flow.handle_ack(p) : flow.handle_data(p);
  }
  r.take(is_greedy ? 16 : 4);
  const std::uint64_t tag = r.u64be();
  if (is_greedy) {
    greedy_seen_.resize(std::max<std::size_t>(greedy_seen_.size(), greedy_sent_));
    duplicates_ += greedy_seen_[tag];
    greedy_seen_[tag] = true;
    greedy_delivered_ += size - 52;
  } else if (is_far) {
    send(config_.route, make_ip_packet(17, 7, true, kPingBytes, tag), true);
  } else {
    pings_.push_back(static_cast<double>(scheduler.now().ns - static_cast<std::int64_t>(tag)) /
                     1e6);
  }
}

std::uint64_t LinkExperiment::delivered_bytes() const {
  return (nodes ? nodes->message_bytes() : 0) + greedy_delivered_ + tcp_->received_bytes();
}

std::uint64_t LinkExperiment::cross_traffic_bytes() const {
  return cross_tcp_ ? cross_tcp_->received_bytes()
                    : std::reduce(cross_tunnel_bytes_.begin(), cross_tunnel_bytes_.end());
}

double quantile(std::vector<double> values, double q) {
  if (values.empty()) return 0;
  std::sort(values.begin(), values.end());
  const double rank = q * static_cast<double>(values.size() - 1);
  const auto below = static_cast<std::size_t>(rank);
  return std::lerp(values[below], values[std::min(below + 1, values.size() - 1)],
                   rank - std::floor(rank));
}

}  // namespace ginnel::sim::links

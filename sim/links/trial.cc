#include "sim/links/trial.h"

#include <algorithm>
#include <cstdio>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::sim::links {
namespace {

constexpr std::size_t kPingBytes = 20 + 8 + 64;
constexpr std::size_t kPacketBytes = 1392;
constexpr std::size_t kEthernet = 14;
constexpr std::uint16_t kGreedyPort = 5999;

// A packet of TCP on the link itself.
void bare(Wire& wire, TcpFlow* flow, bool is_there, ConstBytes bytes) {
  wire.send(bytes.size() + kEthernet, [flow, is_there, p = to_vector(bytes)] {
    is_there ? flow->arrive_at_receiver(p) : flow->arrive_at_sender(p);
  });
}

}  // namespace

ByteVector packet(std::uint8_t protocol, std::uint16_t port, bool is_back, std::size_t size,
                  std::uint64_t stamp) {
  ByteVector out(size);
  Writer w(out);
  w.u8(0x45).u8(0).u16be(static_cast<std::uint16_t>(size)).u32be(0).u8(64).u8(protocol).u16be(0);
  w.u32be(is_back ? 0x0a000002 : 0x0a000001).u32be(is_back ? 0x0a000001 : 0x0a000002);
  w.u16be(port).u16be(port);
  if (protocol == 6) w.u64be(0).u32be(0x50100000).u32be(0);
  if (protocol != 6) w.u32be(0);
  w.u64be(stamp);
  return out;
}

Trial::Trial(const TrialConfig& config)
    : there(agenda, config.link, config.seed * 2),
      back(agenda, config.link, config.seed * 2 + 1),
      near(agenda, there, config.seed * 2),
      far(agenda, back, config.seed * 2 + 1),
      config_(config) {
  near.connect(far);
  far.connect(near);
  near.deliver = [this](ConstBytes p) { deliver(p, false); };
  far.deliver = [this](ConstBytes p) { deliver(p, true); };
  // A node tries repair on a long path before it knows of any loss.
  if (config.tunnel_starts == 0ns) near.pace.assume_loss(0), far.pace.assume_loss(0);
  near.lateness = far.lateness = config.lateness;
  const auto is_bare = [this] { return agenda.now() < Instant{} + config_.tunnel_starts; };
  tcp_ = std::make_unique<TcpFlow>(
      agenda, TcpFlow::Config{.window_max = config.tcp_window},
      [=, this](ConstBytes p) {
        is_bare() ? bare(there, tcp_.get(), true, p) : void(near.push(p));
      },
      [=, this](ConstBytes p) {
        is_bare() ? bare(back, tcp_.get(), false, p) : void(far.push(p));
      });
  if (config.load == Load::kTcp) tcp_->start();
  if (config.load == Load::kGreedy) agenda.at(Instant{} + config.load_starts, [this] { feed(); });
  if (config.pings) ping();
  if (config.load == Load::kLane) (lane_ = make_lane_flow(agenda, there, back))->send();
  agenda.at(Instant{} + config.rival_starts, [this] { start_rival(); });
  if (config.prints_each > 0ns) print(0, 0);
}

void Trial::print(std::uint64_t arrived_before, std::uint64_t rival_before) {
  const auto ms = [](Nanoseconds time) { return seconds(time) * 1e3; };
  const auto n = [](std::uint64_t count) { return static_cast<unsigned long long>(count); };
  const double time = seconds(config_.prints_each);
  const pace::Figures f = near.pace.figures();
  std::printf("%6.2f s %6.2f Mb/s rival %6.2f", seconds(agenda.now() - Instant{}),
              mbits_of(arrived_bytes() - arrived_before, time),
              mbits_of(rival_bytes() - rival_before, time));
  std::printf(" | rate %6.2f, %7zu B under way, trip %5.1f (%5.1f) ms, loss %.3f", f.rate * 8e-6,
              f.bytes_in_flight, ms(f.usual_trip), ms(f.shortest_trip), f.loss);
  std::printf(" | queue %5.1f ms, %llu drops, policer %llu", ms(there.link.queued(agenda.now())),
              n(there.link.counts.queue_drops), n(there.link.counts.policer_drops));
  if (config_.load == Load::kTcp) {
    std::printf(" | cubic %5.0f, trip %5.1f ms, %llu cuts, %llu rto", tcp_->window(),
                ms(tcp_->round_trip()), n(tcp_->counts.cuts), n(tcp_->counts.timeouts));
  }
  std::printf(" | %zu held\n", far.receiver.waiting());
  agenda.at(agenda.now() + config_.prints_each,
            [this, arrived = arrived_bytes(), rival = rival_bytes()] { print(arrived, rival); });
}

void Trial::start_rival() {
  switch (config_.rival) {
    case Rival::kNone: return;
    case Rival::kBbr:
      return (bare_rival_ = make_bbr_flow(agenda, there, back, config_.seed))->send();
    case Rival::kLane: return (bare_rival_ = make_lane_flow(agenda, there, back))->send();
    case Rival::kCubic:
      rival_ = std::make_unique<TcpFlow>(
          agenda, TcpFlow::Config{.port = 5002},
          [this](ConstBytes p) { bare(there, rival_.get(), true, p); },
          [this](ConstBytes p) { bare(back, rival_.get(), false, p); });
      return rival_->start();
    case Rival::kTunnel:
      for (int i = 0; i < config_.rival_tunnels; ++i)
        agenda.at(agenda.now() + i * config_.rival_starts, [this] { start_rival_tunnel(); });
  }
}

void Trial::start_rival_tunnel() {
  TunnelEnd& source = rival_ends_.emplace_back(agenda, there);
  TunnelEnd& target = rival_ends_.emplace_back(agenda, back);
  source.connect(target);
  target.connect(source);
  target.deliver = [this](ConstBytes p) { rival_arrived_ += p.size() - 52; };
  feed_rival(source);
}

void Trial::feed_rival(TunnelEnd& end) {
  const ByteVector data = packet(6, kGreedyPort, false, kPacketBytes, 0);
  for (int i = 0; i < 200 && end.push(data);) ++i;
  agenda.at(agenda.now() + 1ms, [this, &end] { feed_rival(end); });
}

void Trial::feed() {
  for (int i = 0; i < 200 && near.push(packet(6, kGreedyPort, false, kPacketBytes, greedy_sent_));
       ++i)
    ++greedy_sent_;
  agenda.at(agenda.now() + 1ms, [this] { feed(); });
}

void Trial::ping() {
  ++pings_sent_;
  near.push(packet(17, 7, false, kPingBytes, static_cast<std::uint64_t>(agenda.now().ns)));
  agenda.at(agenda.now() + 33ms, [this] { ping(); });
}

void Trial::deliver(ConstBytes p, bool is_far) {
  const std::size_t size = p.size();
  Reader r(p);
  r.take(9);
  const bool is_tcp = r.u8() == 6;
  r.take(10);
  const bool is_greedy = r.u16be() == kGreedyPort;
  if (is_tcp && !is_greedy) return is_far ? tcp_->arrive_at_receiver(p) : tcp_->arrive_at_sender(p);
  r.take(is_tcp ? 18 : 6);
  const std::uint64_t stamp = r.u64be();
  if (is_greedy) {
    greedy_seen_.resize(std::max<std::size_t>(greedy_seen_.size(), greedy_sent_));
    repeated_ += greedy_seen_[stamp];
    greedy_seen_[stamp] = true;
    greedy_arrived_ += size - 52;
  } else if (is_far) {
    far.push(packet(17, 7, true, kPingBytes, stamp));
  } else {
    pings_.push_back(static_cast<double>(agenda.now().ns - static_cast<std::int64_t>(stamp)) / 1e6);
  }
}

std::uint64_t Trial::arrived_bytes() const {
  return lane_ ? lane_->received_bytes() : greedy_arrived_ + tcp_->received_bytes();
}

std::uint64_t Trial::rival_bytes() const {
  if (bare_rival_) return bare_rival_->received_bytes();
  return rival_ ? rival_->received_bytes() : rival_arrived_;
}

double quantile(std::vector<double> values, double q) {
  if (values.empty()) return 0;
  std::sort(values.begin(), values.end());
  return values[static_cast<std::size_t>(q * static_cast<double>(values.size() - 1))];
}

}  // namespace ginnel::sim::links

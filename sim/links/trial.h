// A tunnel with repair over one bad link, and what runs through it and beside it.
//
//   Trial trial({.link = {.rate = 12.5e6, .delay = 50ms, .loss = 0.01}, .load = Load::kTcp});
//   trial.run(10s);
//   trial.arrived_bytes();
#pragma once
#include <list>
#include <memory>
#include <vector>

#include "sim/links/bare_flow.h"
#include "sim/links/tcp_flow.h"
#include "sim/links/tunnel.h"

namespace ginnel::sim::links {

enum class Load : std::uint8_t {
  kNone,
  kTcp,     // cubic in the tunnel
  kGreedy,  // a flow that always has something to send
  kLane,    // a stream of ours, without repair
};

// Who else fills the link.
enum class Rival : std::uint8_t { kNone, kCubic, kBbr, kTunnel, kLane };

struct TrialConfig {
  BadLinkConfig link;  // both ways
  Load load = Load::kTcp;
  Nanoseconds load_starts{0};  // of kGreedy
  bool pings = false;          // 64 bytes there and back, 30 times a second, in the tunnel
  Rival rival = Rival::kNone;
  Nanoseconds rival_starts{0};
  int rival_tunnels = 1;  // of kTunnel; each starts `rival_starts` after the one before
  // kTcp is on the link itself until then.
  Nanoseconds tunnel_starts{0};
  Nanoseconds lateness{0};                           // of both hosts
  double tcp_window = TcpFlow::Config().window_max;  // bytes, of kTcp
  std::uint64_t seed = 1;
  Nanoseconds prints_each{0};  // a line of figures to stdout; 0: never
};

class Trial {
 public:
  explicit Trial(const TrialConfig& config);
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;

  void run(Nanoseconds time) { agenda.run_until(agenda.now() + time); }
  std::uint64_t arrived_bytes() const;  // of data
  std::uint64_t rival_bytes() const;
  std::uint64_t wire_bytes() const { return near.bytes + far.bytes; }
  // Round trips, in ms, in the order of time.
  const std::vector<double>& pings() const { return pings_; }
  std::size_t pings_sent() const { return pings_sent_; }
  // Packets that came out twice.
  std::uint64_t repeated() const { return repeated_; }
  TcpFlow& tcp() { return *tcp_; }

  Agenda agenda;
  Wire there;
  Wire back;
  TunnelEnd near;
  TunnelEnd far;

 private:
  void deliver(ConstBytes packet, bool is_far);
  void ping();
  void feed();
  void start_rival();
  void start_rival_tunnel();
  void feed_rival(TunnelEnd& end);
  void print(std::uint64_t arrived_before, std::uint64_t rival_before);

  TrialConfig config_;
  std::unique_ptr<TcpFlow> tcp_;
  std::unique_ptr<TcpFlow> rival_;
  std::unique_ptr<BareFlow> lane_, bare_rival_;
  std::list<TunnelEnd> rival_ends_;
  std::uint64_t rival_arrived_ = 0;  // through them
  std::vector<double> pings_;
  std::size_t pings_sent_ = 0;
  std::uint32_t greedy_sent_ = 0;
  std::uint64_t greedy_arrived_ = 0;
  std::vector<bool> greedy_seen_;
  std::uint64_t repeated_ = 0;
};

// IPv4 with UDP or TCP, and eight bytes of ours behind the header.
ByteVector packet(std::uint8_t protocol, std::uint16_t port, bool is_back, std::size_t size,
                  std::uint64_t stamp);

inline double mbits_of(std::uint64_t bytes, double seconds) {
  return static_cast<double>(bytes) * 8e-6 / seconds;
}

// The share q (0..1) of `values` is below what this returns.
double quantile(std::vector<double> values, double q);

}  // namespace ginnel::sim::links

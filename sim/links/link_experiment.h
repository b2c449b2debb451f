// A tunnel with link repair over one impaired link, with a workload and optional cross traffic.
//
//   LinkExperiment experiment({.link = {.delay = 50ms, .loss = 0.01}, .load = Load::kTcp});
//   experiment.run(10s);
//   experiment.delivered_bytes();
#pragma once
#include <array>
#include <list>
#include <memory>
#include <vector>

#include "sim/links/node_tunnel.h"
#include "sim/links/tcp_flow.h"
#include "sim/links/tunnel.h"

namespace ginnel::sim::links {

enum class Load : std::uint8_t {
  kNone,
  kTcp,       // one connection
  kGreedy,    // an always-backlogged sender; requires Route::kCore
  kMessages,  // requires a route between nodes
  kStream,    // the same; a byte stream, beside small messages on another
};

enum class CrossTraffic : std::uint8_t { kNone, kCubic, kBbr, kTunnel };

struct LinkExperimentConfig {
  LossyLinkConfig link;
  std::optional<LossyLinkConfig> reverse_link;  // defaults to `link`
  Route route = Route::kCore;
  bool repair = true;  // of nodes
  Load load = Load::kTcp;
  bool uses_bbr = false;      // instead of CUBIC
  bool reverse_tcp = false;   // adds a transfer from the far end
  Nanoseconds load_start{0};  // kGreedy and kStream only
  bool pings = false;         // 64-byte echoes through the tunnel at 30 Hz
  CrossTraffic cross_traffic = CrossTraffic::kNone;
  Nanoseconds cross_traffic_start{0};
  int cross_tunnels = 1;             // kTunnel only; staggered by cross_traffic_start
  Nanoseconds scheduling_jitter{0};  // of both hosts, and of competing TCP
  double tcp_window = TcpFlow::Config().window_max;  // bytes; kTcp only
  std::uint64_t seed = 1;
  Nanoseconds print_interval{0};  // for stats on stdout; 0 disables
};

class LinkExperiment {
 public:
  explicit LinkExperiment(const LinkExperimentConfig& config);
  LinkExperiment(const LinkExperiment&) = delete;
  LinkExperiment& operator=(const LinkExperiment&) = delete;

  void run(Nanoseconds time) { scheduler.run_until(scheduler.now() + time); }
  // Runs a transfer on a new connection for at most a minute. Returns its duration, including the
  // handshake and the request.
  Nanoseconds download(std::uint64_t bytes, double initial_cwnd);
  std::uint64_t delivered_bytes() const;  // payload only
  std::uint64_t cross_traffic_bytes() const;
  std::uint64_t wire_bytes() const { return uplink.link.counts.bytes + downlink.link.counts.bytes; }
  const std::vector<std::uint64_t>& cross_tunnel_bytes() const { return cross_tunnel_bytes_; }
  std::uint64_t reverse_bytes() const { return reverse_tcp_->received_bytes(); }
  // RTT samples in ms, oldest first.
  const std::vector<double>& pings() const { return pings_; }
  std::uint64_t duplicates() const { return duplicates_; }
  TcpFlow& tcp() { return *tcp_; }

  Scheduler scheduler;
  SharedLink uplink;
  SharedLink downlink;
  TunnelEnd near;
  TunnelEnd far;
  std::unique_ptr<NodeTunnel> nodes;  // replaces `near` and `far` on a route between nodes

 private:
  std::unique_ptr<TcpFlow> make_tcp(std::uint16_t port, Route route, bool uses_bbr);
  void send(Route route, ConstBytes packet, bool is_far);
  void send_bare(ConstBytes packet, bool is_far);
  void feed_messages();
  void feed_stream();
  void deliver(ConstBytes packet, bool is_far);
  void ping();
  void feed();
  void start_cross_traffic();
  void start_cross_tunnel();
  void feed_cross_tunnel(TunnelEnd& end);
  void print(std::uint64_t delivered_before, std::uint64_t cross_before);

  LinkExperimentConfig config_;
  Rng rng_;
  std::array<Instant, 2> bare_busy_until_{};  // near and far
  std::unique_ptr<TcpFlow> tcp_;
  std::unique_ptr<TcpFlow> reverse_tcp_;
  std::unique_ptr<TcpFlow> cross_tcp_;
  std::map<std::uint16_t, TcpFlow> downloads_;  // by port
  std::list<TunnelEnd> cross_tunnel_ends_;
  std::vector<std::uint64_t> cross_tunnel_bytes_;
  std::vector<double> pings_;
  std::uint32_t greedy_sent_ = 0;
  std::uint64_t greedy_delivered_ = 0;
  std::vector<bool> greedy_seen_;
  std::uint64_t duplicates_ = 0;
};

// Builds an IPv4 UDP or TCP packet whose payload starts with `tag`.
ByteVector make_ip_packet(std::uint8_t protocol, std::uint16_t port, bool is_reverse,
                          std::size_t size, std::uint64_t tag);

inline double to_mbps(std::uint64_t bytes, double seconds) {
  return static_cast<double>(bytes) * 8e-6 / seconds;
}

// Returns the q-quantile of `values`, for q in [0, 1].
double quantile(std::vector<double> values, double q);

}  // namespace ginnel::sim::links

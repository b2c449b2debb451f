// Simulates two PathAgents, a relay and NATs (RFC 4787 behavior, TTLs, conntrack conflicts) in
// virtual time. The default RTT is 100 ms relayed and 50 ms direct.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "proto/path/agent.h"

namespace ginnel::path::testing {

using stun::Filtering;
using stun::Mapping;

struct NatOptions {
  Mapping mapping = Mapping::kEim;  // kNone models a stateful firewall
  Filtering filtering = Filtering::kApdf;
  // On Linux, an unsolicited inbound packet occupies the conntrack reply tuple, forcing the
  // outbound flow to that source onto another port.
  bool conntrack_conflict = false;
  bool hairpin = false;
};

class Nat {
 public:
  Nat(const Address& external, const NatOptions& options)
      : options_(options), external_(external) {}

  Endpoint translate_out(const Endpoint& internal, const Endpoint& to);
  std::optional<Endpoint> translate_in(const Endpoint& from, const Endpoint& to);
  void reset() {
    mappings_.clear();
    owners_.clear();
    sent_.clear();
    occupied_.clear();
  }
  const Address& external() const { return external_; }
  const NatOptions& options() const { return options_; }

 private:
  using Key = std::pair<Endpoint, Endpoint>;
  Key mapping_key(const Endpoint& internal, const Endpoint& to) const;
  std::uint16_t free_port(std::uint16_t preferred);

  NatOptions options_;
  Address external_;
  std::map<Key, std::uint16_t> mappings_;
  std::map<std::uint16_t, Endpoint> owners_;
  std::set<std::pair<std::uint16_t, Endpoint>> sent_;      // (external port, remote)
  std::set<std::pair<std::uint16_t, Endpoint>> occupied_;  // by unsolicited packets
  std::uint16_t next_port_ = 30000;
};

struct World;

struct Site {
  std::string name;
  Endpoint host;  // the socket's own address
  Prefix subnet;
  std::vector<std::shared_ptr<Nat>> nats;  // from the inside out
  stun::NatClass nat_class;
  std::vector<Candidate> extra;
  std::unique_ptr<PathAgent> agent;
  Config config;
  std::unique_ptr<ProbeBudget> budget;
  std::vector<PathAgent::Event> events;
  std::size_t probes = 0;  // full-TTL and low-TTL ones over the socket
  std::map<Endpoint, std::size_t> probes_to;
  std::size_t calls = 0;
  std::optional<Instant> first_direct;
  Instant requested_at;
  bool knows_peer = true;  // has the peer's candidates from a hub
  std::size_t direct_selections = 0;

  void add_nat(const NatOptions& options);  // adds an outer NAT
  bool is_direct() const { return agent->selected() && agent->selected()->path == kSocket; }
};

struct World {
  Site a{.name = "a"};
  Site b{.name = "b"};
  Nanoseconds relay_one_way{50ms};
  Nanoseconds direct_one_way{25ms};
  bool blocked = false;  // black-holes the direct path
  bool relay_down = false;
  bool has_shared_lan = false;  // kSharedLan connects second interfaces of both sites
  std::function<bool(const Site&, ConstBytes)> should_drop;
  std::function<Nanoseconds()> jitter;  // added to the direct one-way delay
  bool duplicate = false;               // each frame arrives twice
  std::size_t path_mtu = 1500;
  Instant now;

  World();
  // Creates the agents and requests a direct path from a, and from b if `both`.
  void start(bool both = true);
  void request_direct(Site& site);
  void run_for(Nanoseconds time);
  // Sends data on the selected path every `interval` for `time`.
  void send_traffic(Site& from, Nanoseconds interval, Nanoseconds time);
  Site& peer_of(const Site& site) { return &site == &a ? b : a; }
  std::vector<Candidate> candidates_of(Site& site);  // simulates STUN
  Endpoint lan_endpoint(const Site& site) const {
    return {Address::v4(10, 9, 0, &site == &a ? 1 : 2), site.host.port};
  }
  // Injects an authenticated frame.
  void deliver(Site& to, PathId path, const Endpoint& from, ConstBytes frame, std::size_t size);
  std::size_t received = 0;  // data packets

 private:
  struct Packet {
    Site* to = nullptr;
    PathId path;
    Endpoint from;
    ByteVector frame;
    std::size_t size = 0;
  };
  void drain(Site& site);
  void send(Site& site, const Transmit& transmit, ByteVector frame);
  void send_direct(Site& site, const Transmit& transmit, ByteVector frame, std::size_t size);
  void schedule(Nanoseconds delay, Packet packet);
  std::optional<Instant> next_event() const;
  void step();

  std::multimap<Instant, Packet> queue_;
};

inline constexpr PathId kRelay{1};
inline const Prefix kSharedLan = *Prefix::parse("10.9.0.0/24");
inline const Endpoint kHub{Address::v4(203, 0, 113, 2), 7700};

}  // namespace ginnel::path::testing

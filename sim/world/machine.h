// The simulated kernel under a Host: sockets, addresses and entropy.
//
//   machine.bind(kSocket, 7700);            // datagrams for port 7700 arrive with this path
//   machine.bind(PathId{5}, Machine::kAnyPort);
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/core.h"
#include "base/rng.h"
#include "sim/world/fabric.h"
#include "sim/world/host.h"
#include "sim/world/ids.h"
#include "sim/world/starvation.h"
#include "sim/world/topology.h"

namespace ginnel::sim {

class Machine {
 public:
  static constexpr std::uint16_t kAnyPort = 0;
  // Linux ip_local_port_range.
  static constexpr std::uint16_t kEphemeralFirst = 32'768;
  static constexpr std::uint16_t kEphemeralLast = 60'999;
  static constexpr std::size_t kSocketsMax = 4096;

  Machine(MachineId id, std::string name, const Topology& topology, Rng rng);
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  MachineId id() const { return id_; }
  const std::string& name() const { return name_; }
  // Binds on all addresses. Returns the port, or nullopt if it is in use or the socket limit is
  // reached.
  std::optional<std::uint16_t> bind(PathId path, std::uint16_t port);
  void close(PathId path);
  std::size_t sockets() const { return ports_.size(); }
  // Addresses of all connected interfaces, in attachment order.
  std::vector<Address> addresses() const;
  const std::vector<Address>& addresses(AttachmentId id) const;
  // The smallest interface MTU.
  std::size_t mtu_bytes(Instant now) const;
  // Returns an independent random stream on each call.
  Rng rng() { return rng_.fork("process"); }

  bool is_up() const { return is_up_; }
  bool is_running() const { return is_up_ && !is_suspended_; }
  const std::vector<AttachmentId>& attachments() const { return attachments_; }
  std::optional<std::uint16_t> port_of(PathId path) const;
  std::optional<PathId> path_of(std::uint16_t port) const;
  // Egress interface and source address. With `source` unspecified, prefers an interface in the
  // target's zone, then the first of the same address family.
  struct Route {
    AttachmentId attachment;
    Address source;
  };
  std::optional<Route> route_to(const Address& target, const Address& source) const;

 private:
  friend class World;  // the World starts, stops and connects machines

  struct Cpu {
    enum class Phase : std::uint8_t { kIdle, kReceive, kTimers, kSend };
    CpuCosts costs;
    Phase next = Phase::kIdle;
    std::deque<Delivery> socket{};
  };

  MachineId id_;
  std::string name_;
  const Topology& topology_;
  Rng rng_;
  std::unique_ptr<Host> host_;
  std::vector<AttachmentId> attachments_;
  std::map<PathId, std::uint16_t> ports_;
  std::map<std::uint16_t, PathId> paths_;  // inverse of ports_
  bool is_up_ = false;
  bool is_suspended_ = false;
  Starvation starvation_;
  std::optional<Cpu> cpu_;  // unset if work takes no time
  Nanoseconds wall_offset_{0};
  std::optional<Instant> wake_at_;  // the time of the valid kWake event; others are ignored
  Instant last_timeout_{-1};
  std::uint32_t consecutive_timeouts_ = 0;  // at the instant last_timeout_
};

}  // namespace ginnel::sim

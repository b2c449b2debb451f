// A process on a simulated machine, driven by timers and datagrams. NodeHost runs a full node;
// EchoHost and Pinger (test_hosts.h) are minimal examples.
//
// Hosts never call the World. After each callback it drains the host and polls its next timeout.
#pragma once
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/core.h"

namespace ginnel::sim {

class Machine;

struct Clock {
  Instant now;  // monotonic, shared by all machines
  Wall wall;    // this machine's wall clock
};

// Metadata of a received datagram.
struct Arrival {
  PathId path;  // receiving socket
  Endpoint local;
  Endpoint from;
  std::uint8_t ttl = 0;
  std::uint8_t ecn = 0;
};

// A datagram exceeded the local link's MTU (EMSGSIZE).
struct TooBig {
  Endpoint to;
  std::size_t size = 0;       // payload bytes
  std::size_t mtu_bytes = 0;  // of the link
};

// Receives a host's datagrams. It models ginnel::DatagramSink, so that drain() of base/drain.h can
// use it.
class SendBatch {
 public:
  virtual ~SendBatch() = default;
  // Returns a buffer for the next datagram or segmented batch. Empty if the socket is full; the
  // World drains again shortly.
  virtual Bytes slot() = 0;
  // Sends on socket Transmit::path. The datagram is dropped if that socket is not bound.
  virtual void commit(const Transmit& transmit) = 0;
};

class Host {
 public:
  virtual ~Host() = default;
  // Called on every process start. The simulated disk survives a crash; sockets do not. `machine`
  // outlives the host.
  virtual void start(const Clock& clock, Machine& machine) = 0;
  // `bytes` may be modified in place.
  virtual void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) = 0;
  virtual void handle_timeout(const Clock& clock) = 0;
  virtual std::optional<Instant> next_timeout() const = 0;
  virtual void drain(const Clock& clock, SendBatch& batch) = 0;
  // Discards all state except the simulated disk.
  virtual void crash() = 0;
  // Restore an earlier disk snapshot, or erase all but the keys. The host must be down.
  virtual void roll_back_disk() {}
  virtual void wipe_disk() {}
  // Returns a host with a copy of the disk, or null if unsupported.
  virtual std::unique_ptr<Host> clone() const { return nullptr; }

  virtual void handle_too_big(const Clock&, const TooBig&) {}
  // An interface or address was added or removed; see Machine::addresses().
  virtual void handle_network_change(const Clock&) {}
  // Called on resume from suspend.
  virtual void handle_resumed(const Clock& clock) { handle_network_change(clock); }
};

}  // namespace ginnel::sim

// What the engine needs from the daemon's forwarding threads. Loop thread only.
#pragma once
#include "dataplane/forwarding_counters.h"
#include "io/punched_sockets.h"
#include "node/core/events.h"
#include "runtime/tcp_transport/connection_pool.h"

namespace ginnel::runtime {

// The sockets that a forwarder reads in place of the engine.
struct EngineSockets {
  io::UdpSocket& main;
  io::PunchedSockets& punched;
  tcp_transport::TcpConnectionPool* tcp;  // may be null
};

class Forwarder {
 public:
  virtual ~Forwarder() = default;

  // Readable when receive() has work to do.
  virtual int fd() const = 0;
  virtual void receive() = 0;
  // Called for each core event. Returns true if it was consumed.
  virtual bool handle(node::Event& event) = 0;
  // Called before this iteration's datagrams are sent.
  virtual void publish() = 0;
  // Flushes the core's packets for this host.
  virtual void write_tun() = 0;
  // Returns the memory of unused buffers to the kernel.
  virtual void trim() = 0;
  virtual dataplane::ForwardingCounters counters() const = 0;
};

}  // namespace ginnel::runtime

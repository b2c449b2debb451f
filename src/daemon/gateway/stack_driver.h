// Runs a TcpStack on an event loop, and connects it to the dataplane through a socket pair that
// takes the place of the TUN device. Event loop thread only.
#pragma once
#include "daemon/gateway/tcp_stack.h"
#include "io/event_loop.h"
#include "runtime/forwarding/tun_batch.h"

namespace ginnel::gateway {

class StackDriver {
 public:
  /// Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<StackDriver>, Error> open(io::EventLoop& loop, DropCounters& drops);
  ~StackDriver();

  TcpStack& stack() { return stack_; }
  /// The dataplane's end of the socket pair, for use by any thread.
  const io::Tun& device() const { return *link_.second; }
  /// Sends the stack's packets. Call at the end of each loop iteration.
  void flush();

 private:
  StackDriver(io::EventLoop& loop, io::Tun::Pair link, Rng rng, DropCounters& drops);
  void receive();
  bool is_writable() const;

  io::EventLoop& loop_;
  io::Tun::Pair link_;
  TcpStack stack_;
  forwarding::TunBatch batch_{*link_.first};
  ByteVector buffer_ = ByteVector(io::kTunBufferBytes);
  io::Alarm tick_ = loop_.add_alarm([this] { stack_.tick(); });
};

}  // namespace ginnel::gateway

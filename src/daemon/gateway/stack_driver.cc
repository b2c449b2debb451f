#include "daemon/gateway/stack_driver.h"

#include <poll.h>

#include "io/clock.h"
#include "io/entropy.h"

namespace ginnel::gateway {
namespace {

// A Unix socket is writable while three quarters of its buffer are free, which holds this many.
constexpr int kPacketsPerBatch = 64;

}  // namespace

Result<std::unique_ptr<StackDriver>, Error> StackDriver::open(io::EventLoop& loop,
                                                              DropCounters& drops) {
  const auto entropy = io::entropy();
  if (!entropy) return Fail(entropy.error());
  auto link = io::Tun::open_socket_pair();
  if (!link) return Fail(link.error());
  std::unique_ptr<StackDriver> out(new StackDriver(loop, *std::move(link), Rng(*entropy), drops));
  const auto watched = loop.watch(out->link_.first->fd(), {.read = true},
                                  [driver = out.get()](io::Ready) { driver->receive(); });
  if (!watched) return Fail(watched.error());
  return out;
}

StackDriver::StackDriver(io::EventLoop& loop, io::Tun::Pair link, Rng rng, DropCounters& drops)
    : loop_(loop), link_(std::move(link)), stack_(std::move(rng), drops) {}

StackDriver::~StackDriver() {
  loop_.unwatch(link_.first->fd());
  loop_.remove(tick_);
}

void StackDriver::receive() {
  for (int i = 0; i < kPacketsPerBatch; ++i) {
    const io::TunResult read = link_.first->read(buffer_);
    if (read.status != io::TunStatus::kOk) return;
    const auto packet = dataplane::TunPacket::parse(ConstBytes(buffer_).first(read.size));
    if (packet) stack_.handle_packet(*packet);
  }
}

// Packets wait for buffer space instead of being dropped, because lwIP recovers slowly from loss.
void StackDriver::flush() {
  stack_.flush_acks();
  while (stack_.has_packets() && is_writable()) {
    for (int i = 0; i < kPacketsPerBatch && stack_.has_packets(); ++i)
      batch_.add(*stack_.poll_packet());
    batch_.flush();
  }
  loop_.set_interest(link_.first->fd(), {.read = true, .write = stack_.has_packets()});
  if (stack_.needs_ticks()) loop_.set_if_earlier(tick_, io::now() + TcpStack::kTickInterval);
}

bool StackDriver::is_writable() const {
  pollfd socket{link_.first->fd(), POLLOUT, 0};
  return ::poll(&socket, 1, 0) == 1;
}

}  // namespace ginnel::gateway

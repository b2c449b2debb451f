#include "runtime/forwarding/sender.h"

#include <poll.h>

#include "io/clock.h"
#include "runtime/tcp_transport/connection_pool.h"

namespace ginnel::forwarding {

void Sender::flush() {
  if (tcp_ && !tcp_messages_.empty()) tcp_->send(io::now(), tcp_messages_);
  tcp_messages_.clear();
  while (!batch_.empty()) {
    const io::SendReport report = current_socket().send(batch_);
    for (const io::SendFailure& failure : report.failures) this->report(failure);
    if (!report.would_block || wait_writable()) continue;
    dropped_.fetch_add(batch_.pending().size(), std::memory_order_relaxed);
    batch_.clear();
  }
  batch_socket_.reset();
}

void Sender::report(const io::SendFailure& failure) {
  control_.push({.kind = ControlItem::Kind::kSendFailed, .failure = failure});
}

bool Sender::wait_writable() const {
  // A queued ICMP error also ends the wait, and would do so again at once. Discarding it only
  // delays the detection of a crash until the next one.
  constexpr int kAttemptsMax = 8;
  pollfd ready{current_socket().fd(), POLLOUT, 0};
  for (int i = 0; i < kAttemptsMax && ::poll(&ready, 1, kSendTimeoutMs) == 1; ++i) {
    if ((ready.revents & POLLOUT) != 0) return true;
    current_socket().read_errors([](const Endpoint&, ConstBytes) {});
  }
  return false;
}

}  // namespace ginnel::forwarding

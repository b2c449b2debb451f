#include "runtime/forwarding/receive_loop.h"

#include <poll.h>

#include <algorithm>

#include "base/timers.h"
#include "crypto/thread_memory.h"
#include "io/clock.h"
#include "io/linux/pages.h"
#include "runtime/tcp_transport/connection_pool.h"

namespace ginnel::forwarding {

ReceiveLoop::ReceiveLoop(const Dependencies& deps)
    : deps_(deps),
      receiver_(&deps.relay, deps.families, deps.queue),
      out_({.tcp = true, .udp = deps.tun != nullptr && deps.tun->offloads().udp}),
      batch_(kReceiveSlots),
      sender_(deps.socket, deps.tcp, deps.punched, dataplane::ReceiveOutput::kRelayedMax,
              deps.control),
      injected_(kInjectedMax) {}

void ReceiveLoop::run() {
  // Queued ICMP errors take buffer space from datagrams, so a loop that never waits reads them too.
  constexpr std::size_t kBatchesPerErrorCheck = 256;
  for (std::size_t batches = 1; !deps_.stop.load(); ++batches) {
    if (!process_batch()) wait();
    if (batches % kBatchesPerErrorCheck == 0) read_errors();
  }
}

bool ReceiveLoop::inject(const dataplane::RxEvent& packet) {
  return injected_.push({packet.from, packet.local, to_vector(packet.bytes)});
}

// Returns true if more input is likely. A lone packet is seldom followed by another.
bool ReceiveLoop::process_batch() {
  const Instant now = io::now();
  drain_injected(now);
  std::size_t udp_count = process(now, kSocket, deps_.socket.receive(batch_));
  const auto punched =
      reads_punched() ? deps_.punched->receive(batch_) : std::span<const io::Received>();
  if (!punched.empty()) udp_count += process(now, kSocket, punched);
  const auto tcp_received = reads_tcp() ? deps_.tcp->receive(now) : std::span<const io::Received>();
  return udp_count + (tcp_received.empty() ? 0 : process(now, kTcp, tcp_received)) > 1;
}

std::size_t ReceiveLoop::process(Instant now, PathId path, std::span<const io::Received> received) {
  // Load the table after receiving, so that it is at least as new as the packets.
  const dataplane::ForwardingTable& table = *deps_.tables.enter();
  std::size_t bytes = 0;
  std::size_t total_bytes = 0;
  for (const io::Received& entry : received) {
    handle(now, table, {entry.from, entry.local, entry.bytes, entry.segment_size, path});
    bytes += entry.bytes.size();
    total_bytes += entry.bytes.size();
    if (bytes < kFlushBytes) continue;
    flush(now);
    bytes = 0;
  }
  flush(now);
  deps_.tables.leave();
  // Each entry has a slot of its own, however short it is.
  trim_timer_.record_batch(now, received.size() > 1 ? io::kUdpBytesMax : total_bytes);
  return received.size();
}

void ReceiveLoop::drain_injected(Instant now) {
  while (auto item = injected_.pop()) {
    // The required table was published before inject().
    const dataplane::ForwardingTable& table = *deps_.tables.enter();
    receiver_.handle_unwrapped(now, table, item->from, item->local, item->bytes, out_);
    flush(now);  // before the item is destroyed
  }
}

void ReceiveLoop::handle(Instant now, const dataplane::ForwardingTable& table,
                         const dataplane::ReceivedBatch& batch) {
  for (std::size_t offset = 0; offset < batch.bytes.size();) {
    offset += receiver_.handle(now, table, batch, offset, out_);
    if (out_.full()) flush(now);
  }
}

void ReceiveLoop::flush(Instant now) {
  write_tun();
  for (const dataplane::SealedMessage& relayed : out_.relayed) sender_.add(relayed);
  sender_.flush();
  for (const dataplane::RxEvent& entry : out_.control)
    deps_.control.push({.event = entry}, entry.bytes);
  if (!out_.icmp_error.empty())
    deps_.control.push({.kind = ControlItem::Kind::kTunPacket}, out_.icmp_error);
  deps_.control.flush(now);
  out_.clear();
}

void ReceiveLoop::write_tun() {
  const std::size_t writes = deps_.tun == nullptr ? 0 : out_.tun.finish();
  for (std::size_t i = 0; i < writes; ++i) {
    const auto parts = out_.tun.parts(i);
    if (deps_.diverter && deps_.diverter->divert_received(parts)) continue;
    if (deps_.tun->write(parts).status == io::TunStatus::kOk) continue;
    tun_write_drops_.store(tun_write_drops_.load(std::memory_order_relaxed) + 1,
                           std::memory_order_relaxed);
  }
}

void ReceiveLoop::wait() {
  const Instant now = io::now();
  if (trim_timer_.take_expired(now)) {
    io::discard_pages(batch_.memory());
    crypto::release_thread_memory();
  }
  pollfd ready[] = {{deps_.wakeup.fd(), POLLIN, 0},
                    {deps_.socket.fd(), POLLIN, 0},
                    {reads_punched() ? deps_.punched->fd() : -1, POLLIN, 0},
                    {reads_tcp() ? deps_.tcp->fd() : -1, POLLIN, 0}};
  const auto due = earlier(deps_.control.next_wake(), trim_timer_.next_timeout());
  const timespec timeout = io::to_timespec(std::max(due.value_or(now) - now, 0ns));
  ::ppoll(ready, std::size(ready), due ? &timeout : nullptr, nullptr);
  if (ready[0].revents != 0) deps_.wakeup.acknowledge();
  if ((ready[1].revents & POLLERR) != 0) read_errors();
}

void ReceiveLoop::read_errors() {
  deps_.socket.read_errors([this](const Endpoint& to, ConstBytes quote) {
    ControlItem item;
    item.kind = ControlItem::Kind::kPortUnreachable;
    item.failure.to = to;
    deps_.control.push(item, quote);  // the next batch wakes the control thread
  });
}

}  // namespace ginnel::forwarding

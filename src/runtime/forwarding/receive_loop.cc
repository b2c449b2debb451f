#include "runtime/forwarding/receive_loop.h"

#include <poll.h>

#include <algorithm>

#include "io/clock.h"
#include "runtime/carrier/bundles.h"

namespace ginnel::forwarding {

ReceiveLoop::ReceiveLoop(const Parts& parts)
    : parts_(parts),
      receiver_(parts.relay_places, parts.families, parts.relay_rate),
      out_({.tcp = true, .udp = parts.tun != nullptr && parts.tun->offloads().udp}),
      batch_(kReceiveSlots),
      sender_(parts.socket, parts.tcp, forward::ReceiveOutput::kRelayedMax, parts.control),
      relay_changes_(kRelayChangesMax),
      injected_(kInjectedMax) {}

void ReceiveLoop::run() {
  while (!parts_.stop.load()) {
    if (!move_batch()) wait();
  }
}

bool ReceiveLoop::change_relay(const forward::RelayChange& change) {
  forward::RelayChange copy = change;
  return relay_changes_.push(std::move(copy));
}

bool ReceiveLoop::inject(const forward::ToControl& early) {
  ControlItem item;
  if (early.bytes.size() > kItemBytesMax) return false;
  item.told = early;
  item.storage.assign(early.bytes);
  return injected_.push(std::move(item));
}

// False: probably nothing more waits. After a single packet there is seldom another one.
bool ReceiveLoop::move_batch() {
  const Instant now = io::now();
  take_from_control(now);
  const std::size_t by_udp = move(now, kSocket, parts_.socket.receive(batch_));
  const auto by_tcp = parts_.tcp ? parts_.tcp->receive(now) : std::span<const io::Received>();
  return by_udp + (by_tcp.empty() ? 0 : move(now, kTcp, by_tcp)) > 1;
}

std::size_t ReceiveLoop::move(Instant now, PathId path, std::span<const io::Received> received) {
  // The table is taken after the receive, so that it is not older than the packets.
  const forward::ForwardingTable& table = *parts_.tables.enter();
  std::size_t bytes = 0;
  for (const io::Received& one : received) {
    handle(now, table, {one.from, one.local, one.bytes, one.segment_size, path});
    bytes += one.bytes.size();
    if (bytes < kFlushBytes) continue;
    flush(now);
    bytes = 0;
  }
  flush(now);
  parts_.tables.leave();
  return received.size();
}

void ReceiveLoop::take_from_control(Instant now) {
  while (const auto change = relay_changes_.pop()) receiver_.apply(*change);
  while (auto item = injected_.pop()) {
    // The table that the item waited for was published before the item was returned.
    const forward::ForwardingTable& table = *parts_.tables.enter();
    const forward::ToControl early = item->received();
    receiver_.handle_unwrapped(now, table, early.from, early.local, early.bytes, out_);
    flush(now);  // before the item is destroyed
  }
}

void ReceiveLoop::handle(Instant now, const forward::ForwardingTable& table,
                         const forward::ReceivedRun& run) {
  for (std::size_t at = 0; at < run.bytes.size();) {
    at += receiver_.handle(now, table, run, at, out_);
    if (out_.full()) flush(now);
  }
}

void ReceiveLoop::flush(Instant now) {
  write_tun();
  for (const forward::Relayed& relayed : out_.relayed) {
    sender_.add(relayed.path, {.to = relayed.to,
                               .bytes = relayed.bytes,
                               .segment_size = relayed.segments > 1 ? relayed.segment_size : 0});
  }
  sender_.flush();
  for (const forward::ToControl& one : out_.control) {
    ControlItem item;
    item.told = one;
    parts_.control.push(item, one.bytes);
  }
  if (!out_.answer.empty()) {
    ControlItem item;
    item.kind = ControlItem::Kind::kTunPacket;
    parts_.control.push(item, out_.answer);
  }
  parts_.control.wake(now);
  out_.clear();
}

void ReceiveLoop::write_tun() {
  const std::size_t writes = parts_.tun == nullptr ? 0 : out_.tun.finish();
  for (std::size_t i = 0; i < writes; ++i) {
    if (parts_.tun->write(out_.tun.parts(i)).status == io::TunStatus::kDone) continue;
    unwritten_.store(unwritten_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
}

void ReceiveLoop::wait() {
  pollfd ready[] = {{parts_.wakeup.fd(), POLLIN, 0},
                    {parts_.socket.fd(), POLLIN, 0},
                    {parts_.tcp ? parts_.tcp->fd() : -1, POLLIN, 0}};
  const auto due = parts_.control.next_wake();
  timespec patience{};
  if (due) patience = io::to_timespec(std::clamp(*due - io::now(), 0ns, kGatherTime));
  ::ppoll(ready, std::size(ready), due ? &patience : nullptr, nullptr);
  if (ready[0].revents != 0) parts_.wakeup.acknowledge();
}

}  // namespace ginnel::forwarding

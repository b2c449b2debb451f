#include "runtime/forwarding/transmit_loop.h"

#include <poll.h>

#include <utility>

#include "io/clock.h"

namespace ginnel::forwarding {

using dataplane::Outcome;

namespace {

// The control thread may need this long for a whole TCP window, or to be scheduled on a busy host.
constexpr Nanoseconds kControlQueueTimeout = 100ms;

bool is_tcp(ConstBytes packet) {
  const auto ip = dataplane::IpPacket::parse(packet);
  return ip && ip->protocol == dataplane::kProtocolTcp;
}

}  // namespace

TransmitLoop::TransmitLoop(const Dependencies& deps)
    : deps_(deps),
      transmitter_(deps.queue),
      sender_(deps.socket, deps.tcp, deps.punched, dataplane::SealedBatch::kMessages, deps.control),
      buffer_(io::kTunBufferBytes),
      segment_(io::kTunPacketBytesMax) {}

void TransmitLoop::run() {
  while (!deps_.stop.load()) {
    if (!process_batch()) wait();
  }
}

// Returns false once the device is drained.
bool TransmitLoop::process_batch() {
  const Instant now = io::now();
  bool more = true;
  for (int i = 0; i < kReadsMax && batch_.bytes() < kSendBytes; ++i) {
    const io::TunResult read = deps_.tun.read(buffer_);
    if (read.status == io::TunStatus::kOk) {
      if (deps_.diverter && deps_.diverter->divert(Bytes(buffer_).first(read.size))) continue;
      // Load the table after each read, since an application may send in response to a table being
      // published.
      push(now, *deps_.tables.enter(), Bytes(buffer_).first(read.size));
      continue;
    }
    if (read.status == io::TunStatus::kDeviceRemoved) report_device_gone();
    more = false;
    break;
  }
  send();
  deps_.tables.leave();
  deps_.control.wake(now);
  return more;
}

void TransmitLoop::push(Instant now, const dataplane::ForwardingTable& table, ConstBytes read) {
  dataplane::PushResult result = transmitter_.push(now, table, read, batch_);
  while (result.outcome == Outcome::kFull) {
    send();
    result = transmitter_.push(now, table, read, batch_);
  }
  if (result.outcome == Outcome::kToControl)
    punt_to_control(ControlItem::Kind::kTunPacket, read, result.first_segment);
  if (result.outcome == Outcome::kUnrouted)
    punt_to_control(ControlItem::Kind::kUnrouted, read, result.first_segment);
  if (!result.icmp_error.empty()) deps_.tun.write(std::span(&result.icmp_error, 1));
}

// The control thread cannot handle GSO packets, so segment them.
void TransmitLoop::punt_to_control(ControlItem::Kind kind, ConstBytes read,
                                   std::size_t first_segment) {
  const auto packet = dataplane::TunPacket::parse(read);
  if (!packet) return;
  for (std::size_t i = first_segment; i < packet->segments(); ++i) {
    const Bytes segment = Bytes(segment_).first(packet->write_segment(i, segment_));
    // After link repair fills a gap, TCP bursts a whole window. Drops here would not be repaired.
    // Unrouted packets have passed no access check, and must not delay the others.
    if (kind == ControlItem::Kind::kTunPacket && deps_.control.is_full() && is_tcp(segment)) {
      send();
      deps_.control.wait_for_space(kControlQueueTimeout);
    }
    ControlItem item;
    item.kind = kind;
    if (!deps_.control.push(item, segment)) return;
  }
}

void TransmitLoop::send() {
  for (const dataplane::SealedMessage& message : batch_.messages()) sender_.add(message);
  sender_.flush();
  batch_.clear();
}

void TransmitLoop::report_device_gone() {
  if (std::exchange(device_gone_, true) || deps_.queue != 0) return;
  ControlItem item;
  item.kind = ControlItem::Kind::kDeviceGone;
  deps_.control.push(item, {});
}

void TransmitLoop::wait() {
  pollfd ready[] = {{deps_.wakeup.fd(), POLLIN, 0}, {deps_.tun.fd(), POLLIN, 0}};
  // A deleted device is always readable, so it is not polled.
  ::poll(ready, device_gone_ ? 1 : 2, -1);
  if (ready[0].revents != 0) deps_.wakeup.acknowledge();
}

}  // namespace ginnel::forwarding

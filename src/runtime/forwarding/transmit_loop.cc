#include "runtime/forwarding/transmit_loop.h"

#include <poll.h>

#include <utility>

#include "io/clock.h"

namespace ginnel::forwarding {

using forward::Outcome;

namespace {

// When repair has filled a hole, TCP sends its whole window at once. That can be more than
// control's queue holds, and nobody would repair what is dropped here (docs/decisions/0130).
constexpr Nanoseconds kControlPatience = 10ms;

bool is_tcp(ConstBytes packet) {
  const auto ip = forward::IpPacket::parse(packet);
  return ip && ip->protocol == forward::kProtocolTcp;
}

}  // namespace

TransmitLoop::TransmitLoop(const Parts& parts)
    : parts_(parts),
      sender_(parts.socket, parts.tcp, forward::SealedBatch::kMessages, parts.control),
      buffer_(io::kTunBufferBytes),
      segment_(io::kTunPacketBytesMax) {}

void TransmitLoop::run() {
  while (!parts_.stop.load()) {
    if (!move_batch()) wait();
  }
}

// False: no packet waits.
bool TransmitLoop::move_batch() {
  const Instant now = io::now();
  bool more = true;
  for (int i = 0; i < kReadsMax && batch_.bytes() < kSendBytes; ++i) {
    const io::TunResult read = parts_.tun.read(buffer_);
    if (read.status == io::TunStatus::kDone) {
      // The table is taken after each read. A program may send a packet because it was told that a
      // new table is published. Then that table must decide about the packet.
      push(now, *parts_.tables.enter(), Bytes(buffer_).first(read.size));
      continue;
    }
    if (read.status == io::TunStatus::kGone) note_gone();
    more = false;
    break;
  }
  send();
  parts_.tables.leave();
  parts_.control.wake(now);
  return more;
}

void TransmitLoop::push(Instant now, const forward::ForwardingTable& table, ConstBytes read) {
  forward::Pushed pushed = transmitter_.push(now, table, read, batch_);
  while (pushed.outcome == Outcome::kFull) {
    send();
    pushed = transmitter_.push(now, table, read, batch_);
  }
  if (pushed.outcome == Outcome::kToControl) hand_to_control(read, pushed.first_segment);
  if (!pushed.answer.empty()) parts_.tun.write(std::span(&pushed.answer, 1));
}

// Control cannot handle super packets, so they are split.
void TransmitLoop::hand_to_control(ConstBytes read, std::size_t first_segment) {
  const auto packet = forward::TunPacket::parse(read);
  if (!packet) return;
  for (std::size_t i = first_segment; i < packet->segments(); ++i) {
    const Bytes segment = Bytes(segment_).first(packet->write_segment(i, segment_));
    if (parts_.control.is_full() && is_tcp(segment)) {
      send();
      parts_.control.wait_for_room(kControlPatience);
    }
    ControlItem item;
    item.kind = ControlItem::Kind::kTunPacket;
    if (!parts_.control.push(item, segment)) return;
  }
}

void TransmitLoop::send() {
  for (const forward::SealedMessage& message : batch_.messages()) {
    sender_.add(message.path, {.to = message.to,
                               .source = message.source,
                               .bytes = message.bytes,
                               .segment_size = message.segments > 1 ? message.segment_size : 0});
  }
  sender_.flush();
  batch_.clear();
}

void TransmitLoop::note_gone() {
  if (std::exchange(gone_, true)) return;
  ControlItem item;
  item.kind = ControlItem::Kind::kDeviceGone;
  parts_.control.push(item, {});
}

void TransmitLoop::wait() {
  pollfd ready[] = {{parts_.wakeup.fd(), POLLIN, 0}, {parts_.tun.fd(), POLLIN, 0}};
  // A deleted device is always readable, so it is not polled.
  ::poll(ready, gone_ ? 1 : 2, -1);
  if (ready[0].revents != 0) parts_.wakeup.acknowledge();
}

}  // namespace ginnel::forwarding

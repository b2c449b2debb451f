#include "runtime/forwarding/transmit_loop.h"

#include <poll.h>

#include <utility>

#include "crypto/thread_memory.h"
#include "io/clock.h"
#include "io/linux/pages.h"
#include "proto/tunnel_arq/inner_packet.h"

namespace ginnel::forwarding {

using dataplane::Outcome;

TransmitLoop::TransmitLoop(const Dependencies& deps)
    : deps_(deps),
      transmitter_(deps.queue),
      sender_(deps.socket, deps.tcp, deps.punched, dataplane::SealedBatch::kMessages, deps.control),
      buffer_(io::kTunBufferBytes) {}

void TransmitLoop::run() {
  while (!deps_.stop.load()) {
    if (!process_batch()) wait();
  }
}

// Returns false once the device is drained.
bool TransmitLoop::process_batch() {
  const Instant now = io::now();
  bool more = true;
  std::size_t read_bytes = 0;
  punted_bytes_ = 0;
  for (int i = 0; i < kReadsMax && batch_.bytes() + punted_bytes_ < kSendBytes; ++i) {
    const io::TunResult read = deps_.tun.read(buffer_);
    if (read.status == io::TunStatus::kOk) {
      read_bytes += read.size;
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
  deps_.control.flush(now);  // before send(), which may wait for the socket
  send();
  deps_.tables.leave();
  deps_.control.flush(now);  // its failures
  trim_timer_.record_batch(now, read_bytes);
  return more;
}

void TransmitLoop::push(Instant now, const dataplane::ForwardingTable& table, ConstBytes read) {
  dataplane::PushResult result = transmitter_.push(now, table, read, batch_);
  while (result.outcome == Outcome::kFull) {
    send();
    result = transmitter_.push(now, table, read, batch_);
  }
  if (result.outcome == Outcome::kToControl) {
    const auto inner = tunnel_arq::InnerPacket::parse(read.subspan(dataplane::kVnetHeaderBytes));
    const ControlItem item{.kind = ControlItem::Kind::kTunPacket,
                           .event = {.peer = result.peer},
                           .flow = inner ? inner->flow : 0};
    punt_to_control(item, read, result.first_segment);
  }
  if (result.outcome == Outcome::kUnrouted)
    punt_to_control({.kind = ControlItem::Kind::kUnrouted}, read, result.first_segment);
  if (!result.icmp_error.empty()) deps_.tun.write(std::span(&result.icmp_error, 1));
}

// The control thread cannot handle GSO packets, so segment them.
void TransmitLoop::punt_to_control(const ControlItem& item, ConstBytes read,
                                   std::size_t first_segment) {
  const auto packet = dataplane::TunPacket::parse(read);
  if (!packet) return;
  for (std::size_t i = first_segment; i < packet->segments(); ++i) {
    // Continue after a failure, so that each lost segment is counted.
    const auto segment = deps_.control.append(item, packet->segment_bytes(i));
    if (segment) packet->write_segment(i, *segment);
  }
  punted_bytes_ += read.size();
}

void TransmitLoop::send() {
  for (const dataplane::SealedMessage& message : batch_.messages()) sender_.add(message);
  sender_.flush();
  batch_.clear();
}

void TransmitLoop::report_device_gone() {
  if (std::exchange(device_gone_, true) || deps_.queue != 0) return;
  deps_.control.push({.kind = ControlItem::Kind::kDeviceGone});
}

void TransmitLoop::wait() {
  const Instant now = io::now();
  if (trim_timer_.take_expired(now)) {
    for (const Bytes memory : {batch_.memory(), transmitter_.scratch(), Bytes(buffer_)})
      io::discard_pages(memory);
    crypto::release_thread_memory();
  }
  const auto due = trim_timer_.next_timeout();
  const timespec timeout = io::to_timespec(due.value_or(now) - now);
  pollfd ready[] = {{deps_.wakeup.fd(), POLLIN, 0}, {deps_.tun.fd(), POLLIN, 0}};
  // A deleted device is always readable, so it is not polled.
  ::ppoll(ready, device_gone_ ? 1 : 2, due ? &timeout : nullptr, nullptr);
  if (ready[0].revents != 0) deps_.wakeup.acknowledge();
}

}  // namespace ginnel::forwarding

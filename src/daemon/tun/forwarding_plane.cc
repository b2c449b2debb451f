#include "daemon/tun/forwarding_plane.h"

#include "io/clock.h"

namespace ginnel::daemon {

using forwarding::ControlItem;

Result<std::unique_ptr<ForwardingPlane>, Error> ForwardingPlane::start(
    node::Node& node, const runtime::EngineSockets& sockets, const io::Tun* tun,
    dataplane::Families families, forwarding::PacketDiverter* diverter) {
  forwarding::ForwardingOptions options;
  options.relay_capacity = node::ForwardingControl::relay_capacity(node);
  options.relay_rate = node::ForwardingControl::relay_rate(node);
  options.tcp = sockets.tcp;
  options.punched = &sockets.punched;
  options.families = families;
  options.diverter = diverter;
  auto threads = forwarding::ForwardingThreads::start(sockets.main, tun, options);
  if (!threads) return Fail(threads.error());
  std::unique_ptr<ForwardingPlane> plane(new ForwardingPlane(node, *std::move(threads)));
  if (tun != nullptr) plane->to_tun_.emplace(*tun, diverter);
  return plane;
}

void ForwardingPlane::receive() {
  for (std::size_t items = 0; items < kItemsPerRound;) {
    const auto batch = threads_->control_queue().take();
    if (batch.empty()) return;
    const Instant now = io::now();
    for (const ControlItem* item : batch) dispatch(now, *item);
    deliver_reports(now);
    items += batch.size();
  }
}

// The node does a session's bookkeeping once for all the reports that it gets together.
void ForwardingPlane::deliver_reports(Instant now) {
  if (reports_.empty()) return;
  control_.handle_reports(now, reports_);
  reports_.clear();
}

void ForwardingPlane::dispatch(Instant now, const ControlItem& item) {
  if (item.kind != ControlItem::Kind::kReceived) deliver_reports(now);  // keeps the order
  switch (item.kind) {
    case ControlItem::Kind::kReceived: return reports_.push_back(item.event);
    case ControlItem::Kind::kTunPacket: return node_.handle_tun_packet(now, item.bytes());
    case ControlItem::Kind::kUnrouted: return node_.handle_unrouted_packet(now, item.bytes());
    case ControlItem::Kind::kSendFailed:
      if (item.failure.reason == io::SendError::kTooBig) {
        node_.handle_too_large(now, item.failure.to, item.failure.datagram_bytes);
      }
      return;
    case ControlItem::Kind::kPortUnreachable:
      return node_.handle_port_unreachable(now, item.failure.to, item.bytes());
    case ControlItem::Kind::kDeviceGone:
      if (device_gone_) device_gone_();
      return;
  }
}

bool ForwardingPlane::handle(node::Event& event) {
  auto* const packet = std::get_if<node::TunPacket>(&event);
  if (packet == nullptr) return control_.handle(event);
  if (to_tun_) to_tun_->add(std::move(packet->bytes));
  return true;
}

void ForwardingPlane::write_tun() {
  if (to_tun_) to_tun_->flush();
}

dataplane::ForwardingCounters ForwardingPlane::counters() const {
  dataplane::ForwardingCounters out = threads_->counters();
  if (to_tun_) out.tun_write_drops += to_tun_->tun_write_drops();
  return out;
}

void ForwardingPlane::publish() {
  control_.publish(*threads_);
  threads_->collect();
}

}  // namespace ginnel::daemon

#include "node/members/gossip/gossip_link.h"

#include <algorithm>

namespace ginnel::node {
namespace {

using wire::FrameType;
using GossipKind = wire::Gossip::Kind;

constexpr std::string_view kChannel = "gossip";

}  // namespace

bool GossipLink::push(const wire::Gossip& frame) {
  ByteVector bytes(wire::kGossipOverheadBytes + frame.data.size());
  bytes.resize(wire::write_frame(frame, bytes));
  if (bytes.empty()) return false;
  const bool is_full = frames_.size() == kGossipFramesMax;
  if (is_full) frames_.pop_front();
  frames_.push_back(std::move(bytes));
  return !is_full;
}

void GossipLink::open(const Channels::Options& epochs, MemoryBudget& budget) {
  channels_ = std::make_unique<Channels>(epochs, budget);
  backlog_.clear();
  backlog_bytes_ = 0;
}

Instant GossipLink::last_progress() const {
  return channels_ ? channels_->last_progress(kChannel) : Instant{};
}

bool GossipLink::send(ByteVector message) {
  if (backlog_bytes_ + message.size() > kGossipBacklogBytesMax) return false;
  backlog_bytes_ += message.size() + kQueueEntryOverheadBytes;
  backlog_.push_back(std::move(message));
  pump_backlog();
  return true;
}

void GossipLink::pump_backlog() {
  while (channels_ && !backlog_.empty() && channels_->send(kChannel, 0, backlog_.front())) {
    backlog_bytes_ -= backlog_.front().size() + kQueueEntryOverheadBytes;
    backlog_.pop_front();
  }
}

bool GossipLink::handle_kcp(Instant now, const wire::Gossip& frame) {
  if (!channels_) return frame.kind != GossipKind::kKcp;
  const auto type = frame.kind == GossipKind::kKcp ? FrameType::kKcp : FrameType::kKcpWindow;
  const auto handled = channels_->handle_kcp(now, type, frame.data);
  pump_backlog();
  return handled || frame.kind != GossipKind::kKcp;
}

std::optional<ByteVector> GossipLink::poll_message() {
  if (!channels_) return std::nullopt;
  const KcpStreamKey gossip_stream{KcpStreamKind::kMessages, std::string(kChannel)};
  while (const auto event = channels_->poll_event()) {
    const auto* arrived = std::get_if<MessageArrived>(&*event);
    // Discard messages on other channels, which would otherwise hold budget.
    while (arrived && arrived->kcp_stream != gossip_stream &&
           channels_->take(arrived->kcp_stream)) {
    }
  }
  auto message = channels_->take(gossip_stream);
  return message ? std::optional(std::move(message->data)) : std::nullopt;
}

void GossipLink::handle_timeout(Instant now) {
  if (channels_) channels_->handle_timeout(now);
  pump_backlog();
}

bool GossipLink::handle_outcome(Instant now, const recovery::PacketOutcome& outcome) {
  if (!channels_ || !channels_->handle_outcome(now, outcome)) return false;
  pump_backlog();
  return true;
}

void GossipLink::handle_budget_freed() {
  if (channels_) channels_->handle_budget_freed();
  pump_backlog();
}

std::optional<Instant> GossipLink::next_timeout() const {
  return channels_ ? channels_->next_timeout() : std::nullopt;
}

std::size_t GossipLink::poll_frame(Instant now, Channels::Packet& packet, Bytes out) {
  if (frames_.empty()) return poll_kcp(now, packet, out);
  const ByteVector& frame = frames_.front();
  if (frame.size() > out.size()) return 0;
  std::ranges::copy(frame, out.begin());
  const std::size_t size = frame.size();
  frames_.pop_front();
  return size;
}

// Writes the KCP frame at offset 1, so that its body lines up with the GOSSIP payload:
//
//   | GOSSIP | length + 1 | kind | body …
//            | KCP | length      | body …
std::size_t GossipLink::poll_kcp(Instant now, Channels::Packet& packet, Bytes out) {
  if (!channels_ || out.empty()) return 0;
  packet.frame_bytes = Channels::kSmallFrameBytes;  // gossip is never offered a full-sized packet
  const std::size_t size = channels_->poll_frame(now, packet, out.subspan(1));
  if (size == 0) return 0;
  Reader inner(out.subspan(1));
  const bool back = inner.u8() == static_cast<std::uint8_t>(FrameType::kKcpWindow);
  const std::uint16_t length = inner.u16le();
  Writer(out)
      .u8(static_cast<std::uint8_t>(FrameType::kGossip))
      .u16le(static_cast<std::uint16_t>(length + 1))
      .u8(static_cast<std::uint8_t>(back ? GossipKind::kKcpWindow : GossipKind::kKcp));
  return size + 1;
}

}  // namespace ginnel::node

#include "proto/tunnel_arq/receiver.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {
namespace {

// The start of a flow may be lost or reordered, so accept this many packets before the first one
// seen.
constexpr std::uint32_t kInitialLookback = 256;
constexpr std::uint32_t kSeqMask = Frame::kSeqModulus - 1;

constexpr std::uint32_t distance(std::uint32_t from, std::uint32_t to) {
  return (to - from) & kSeqMask;
}
constexpr std::uint32_t seq_add(std::uint32_t seq, std::uint32_t by = 1) {
  return (seq + by) & kSeqMask;
}

}  // namespace

Receiver::Receiver(std::size_t capacity)
    : capacity_(std::min(capacity, kCapacityMax)), store_(capacity_) {}

void Receiver::set_capacity(std::size_t capacity) {
  capacity_ = std::min(capacity, kCapacityMax);
  store_.set_limit(capacity_);
  lacks_decoder_ = false;
  for (std::size_t i = capacity_ / SourceWindow::kCapacity; i < kDecoders; ++i)
    decoders_.entries()[i] = {};
}

Nanoseconds Receiver::reorder_timeout(Ordering order) const {
  if (order != Ordering::kLongWait) return rtt_ * 3 / 2 + kTunables.arq.short_wait_slack;
  return std::clamp(rtt_ * kTunables.arq.long_wait_rtts, kTunables.arq.long_wait_min,
                    kTunables.arq.long_wait_max);
}

Result<Receiver::Received, Drop> Receiver::receive(Instant now, ConstBytes body) {
  const auto frame = Frame::parse(body);
  if (!frame) return Fail(frame.error());
  return receive(now, *frame);
}

Result<Receiver::Received, Drop> Receiver::receive(Instant now, const Frame& frame) {
  // The incarnation may have wrapped unseen, so order by packet number.
  const bool is_newest =
      !incarnation_ || static_cast<std::int32_t>(frame.number - largest_number_) > 0;
  if (incarnation_ != frame.incarnation && !is_newest) return Fail(Drop::kStaleIncarnation);
  if (incarnation_ != frame.incarnation) reset_for_incarnation(frame.incarnation);
  if (is_newest) largest_number_ = frame.number;
  if (frame.order == Ordering::kFec) {
    feed_decoder(now, frame);
    return Received{.number = frame.number};
  }
  const auto received = handle_data(now, frame);
  if (received && frame.order != Ordering::kUnordered) feed_decoder(now, frame);
  return received;
}

Result<Receiver::Received, Drop> Receiver::handle_data(Instant now, const Frame& frame) {
  Flow& flow = flows_[frame.flow];
  if (!flow.is_known) {
    flow.is_known = true;
    flow.next_seq = frame.seq;
    add_gap(frame.flow, seq_add(frame.seq, kSeqMask + 1 - kInitialLookback), kInitialLookback);
  }
  const std::uint32_t ahead = distance(flow.next_seq, frame.seq);
  if (ahead > Frame::kSeqModulus / 2) return handle_late(frame);
  if (ahead > 0) return handle_out_of_order(now, frame, ahead);
  if (flow.is_ready) return handle_duplicate(frame);  // already buffered for poll()
  advance(frame.flow, seq_add(frame.seq));
  ++stats_.packets;
  return Received{frame.number, frame.packet};
}

// Flow state does not carry over to a new sender.
void Receiver::reset_for_incarnation(std::uint8_t incarnation) {
  store_ = PacketStore<Meta>(capacity_);
  buffered_.clear();
  polled_ = kNoSlot;
  next_expiry_.reset();
  blocked_.clear();
  ready_.clear();
  flows_ = {};
  gaps_ = {};
  decoders_ = {};
  incarnation_ = incarnation;
}

Result<Receiver::Received, Drop> Receiver::handle_late(const Frame& frame) {
  if (try_fill_gap(frame.flow, frame.seq)) {
    ++stats_.packets;
    return Received{frame.number, frame.packet};
  }
  return handle_duplicate(frame);
}

// After ACK loss the sender retransmits spuriously. Cumulative feedback stops that.
Result<Receiver::Received, Drop> Receiver::handle_duplicate(const Frame& frame) {
  ++stats_.duplicates;
  Flow& flow = flows_[frame.flow];
  // Repeat periodically, since feedback may be lost.
  const bool should_report = flow.reported_seq != flow.next_seq ||
                             stats_.duplicates % kTunables.arq.feedback_repeat_interval == 0;
  if (frame.order == Ordering::kLongWait && should_report) {
    flow.reported_seq = flow.next_seq;
    feedback_.push(Feedback{frame.flow, true, flow.next_seq}.bits());
  }
  return Received{.number = frame.number};
}

Result<Receiver::Received, Drop> Receiver::handle_out_of_order(Instant now, const Frame& frame,
                                                               std::uint32_t ahead) {
  // The sender has discarded its backlog in an outage and skipped ahead, so the gap will never be
  // filled. Packets that are still buffered must leave first; this one is then retransmitted.
  if (ahead >= kCapacityMax) {
    if (flows_[frame.flow].buffered > 0) return handle_overflow(frame.flow);
    flows_[frame.flow].next_seq = seq_add(frame.seq);
    ++stats_.packets;
    return Received{frame.number, frame.packet};
  }
  if (is_buffered(frame.flow, frame.seq)) return handle_duplicate(frame);
  const bool is_unordered =
      frame.order == Ordering::kUnordered || frame.packet.size() > store_.kBytesMax;
  // An unordered packet is delivered at once. If ordered packets of its flow are waiting, it leaves
  // a placeholder among them, or its number would look like another gap.
  if (is_unordered && flows_[frame.flow].buffered == 0) {
    add_gap(frame.flow, flows_[frame.flow].next_seq, ahead);
    flows_[frame.flow].next_seq = seq_add(frame.seq);
  } else if (!buffer_packet(now, frame, is_unordered)) {
    return handle_overflow(frame.flow);
  }
  if (!is_unordered) {
    ++stats_.buffered;
    return Received{.number = frame.number};
  }
  ++stats_.packets;
  return Received{frame.number, frame.packet};
}

// Buffered packets are already acknowledged and will not be resent, so free space by delivering
// them.
Result<Receiver::Received, Drop> Receiver::handle_overflow(std::uint16_t flow) {
  skip_gap(flow);
  ++stats_.dropped;
  return Fail(Drop::kBufferFull);
}

// Returns false if the buffer is full.
bool Receiver::buffer_packet(Instant now, const Frame& frame, bool is_delivered) {
  const Slot slot = store_.add(is_delivered ? ConstBytes() : frame.packet);
  if (slot == kNoSlot) return false;
  store_.meta(slot) = {frame.seq, frame.flow, frame.order, is_delivered, now};
  buffered_.emplace(key(frame.flow, frame.seq), slot);
  Flow& flow = flows_[frame.flow];
  if (flow.buffered++ == 0) {
    flow.expires = now + reorder_timeout(frame.order);
    arm_timer(flow.expires);
  }
  if (!flow.is_blocked) blocked_.push_back(frame.flow);
  flow.is_blocked = true;
  flow.bytes += static_cast<std::uint32_t>(store_.packet(slot).size());
  // Filling the gap releases all of these at once, and a UDP socket drops what it has no space for.
  if (frame.order == Ordering::kShortWait && flow.bytes > kTunables.arq.short_wait_bytes_max)
    skip_gap(frame.flow);
  return true;
}

void Receiver::arm_timer(Instant expiry) {
  next_expiry_ = next_expiry_ ? std::min(*next_expiry_, expiry) : expiry;
}

// Sets the next expected sequence number, then marks the flow ready or re-arms its timer.
void Receiver::advance(std::uint16_t id, std::uint32_t seq) {
  Flow& flow = flows_[id];
  flow.next_seq = seq;
  if (flow.buffered == 0) return;
  const Meta& first = store_.meta(first_buffered(id));
  if (first.seq == seq) {
    if (!flow.is_ready) ready_.push_back(id);
    flow.is_ready = true;
    return;
  }
  flow.expires = first.received_at + reorder_timeout(first.order);
  arm_timer(flow.expires);
}

ConstBytes Receiver::poll() {
  if (polled_ != kNoSlot) store_.remove(polled_);
  polled_ = kNoSlot;
  while (!ready_.empty()) {
    const std::uint16_t id = ready_.back();
    Flow& flow = flows_[id];
    const Slot slot = first_buffered(id);
    GINNEL_ASSERT(store_.meta(slot).seq == flow.next_seq);
    ready_.pop_back();
    flow.is_ready = false;
    unlink(slot);
    advance(id, seq_add(flow.next_seq));
    if (store_.meta(slot).is_delivered) {
      store_.remove(slot);
      continue;
    }
    polled_ = slot;
    ++stats_.packets;
    return store_.packet(slot);
  }
  return {};
}

// Stops waiting for the flow's first gap.
void Receiver::skip_gap(std::uint16_t id) {
  Flow& flow = flows_[id];
  if (flow.buffered == 0 || flow.is_ready) return;
  ++stats_.skipped_gaps;
  const std::uint32_t first = store_.meta(first_buffered(id)).seq;
  add_gap(id, flow.next_seq, distance(flow.next_seq, first));
  advance(id, first);
}

void Receiver::handle_timeout(Instant now) {
  if (!next_expiry_ || *next_expiry_ > now) return;
  next_expiry_.reset();
  std::erase_if(blocked_, [&](std::uint16_t id) {
    Flow& flow = flows_[id];
    flow.is_blocked = flow.buffered > 0;
    if (flow.is_blocked && !flow.is_ready && flow.expires <= now) skip_gap(id);
    if (flow.is_blocked && !flow.is_ready) arm_timer(flow.expires);
    return !flow.is_blocked;
  });
}

void Receiver::feed_decoder(Instant now, const Frame& frame) {
  const bool is_fec = frame.order == Ordering::kFec;
  const bool is_bulk = !is_fec && frame.packet.size() >= kTunables.fec.bulk_packet_bytes;
  const std::size_t allowed = capacity_ / SourceWindow::kCapacity;
  FecDecoder* const decoder = decoders_.acquire(now, frame.flow, is_bulk ? allowed : 0);
  lacks_decoder_ = decoder == nullptr && is_bulk && allowed < kDecoders;
  if (decoder == nullptr) return;
  if (is_fec) {
    decoder->add_repair(frame);
  } else {
    decoder->add(frame.seq, frame.packet);
  }
  drain_decoder(now, frame.flow, *decoder);
}

void Receiver::drain_decoder(Instant now, std::uint16_t id, FecDecoder& decoder) {
  while (const auto source = decoder.poll()) {
    Flow& flow = flows_[id];
    const std::uint32_t ahead = distance(flow.next_seq, source->seq);
    if (!flow.is_known || ahead >= kCapacityMax) continue;
    if (is_buffered(id, source->seq)) continue;
    // FEC protects only the packet, so its ordering is derived as the sender did.
    const Ordering order = InnerPacket::parse(source->packet).value_or(InnerPacket()).order;
    const Frame frame{0, id, 0, order, source->seq, source->packet};
    if (!buffer_packet(now, frame, false)) return;
    feedback_.push(Feedback{id, false, source->seq}.bits());
    ++stats_.recovered;
    if (ahead == 0) advance(id, flow.next_seq);
  }
}

std::optional<std::uint32_t> Receiver::poll_feedback() {
  if (feedback_.empty()) return std::nullopt;
  return feedback_.pop();
}

bool Receiver::try_fill_gap(std::uint16_t flow, std::uint32_t seq) {
  for (Gap& gap : gaps_) {
    const std::uint32_t at = distance(gap.first, seq);
    if (gap.flow != flow || at >= gap.size) continue;
    const std::uint32_t behind = gap.size - at - 1;
    gap.size = at;
    if (behind > 0) add_gap(flow, seq_add(seq), behind);
    return true;
  }
  return false;
}

void Receiver::add_gap(std::uint16_t flow, std::uint32_t first, std::uint32_t size) {
  gaps_[gaps_used_++ % kGaps] = {flow, first, size};
}

// Sorts by flow, then by sequence number.
std::uint64_t Receiver::key(std::uint16_t flow, std::uint32_t seq) {
  return std::uint64_t{flow} * Frame::kSeqModulus + seq;
}

// Searches from next_seq, with wraparound. The flow must have a buffered packet.
Slot Receiver::first_buffered(std::uint16_t flow) const {
  auto at = buffered_.lower_bound(key(flow, flows_[flow].next_seq));
  if (at == buffered_.end() || at->first >= key(static_cast<std::uint16_t>(flow + 1), 0))
    at = buffered_.lower_bound(key(flow, 0));
  return at->second;
}

// Does not free the slot.
void Receiver::unlink(Slot slot) {
  const Meta& meta = store_.meta(slot);
  buffered_.erase(key(meta.flow, meta.seq));
  --flows_[meta.flow].buffered;
  flows_[meta.flow].bytes -= static_cast<std::uint32_t>(store_.packet(slot).size());
}

}  // namespace ginnel::tunnel_arq

#include "proto/tunnel_arq/sender.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {
namespace {

constexpr std::size_t kNumbers = recovery::SentPacketTracker::kPacketsMax;
// Limits amplification through forged ACKs.
constexpr int kRetransmitsMax = 12;

bool is_due(Instant now, const auto& waiting) {
  return !waiting.empty() && waiting.front().at <= now;
}

}  // namespace

Sender::PathParams Sender::PathParams::from(const congestion::PathStats& path,
                                            std::uint8_t sparse_copies) {
  const bool has_prior =
      path.min_rtt >= kTunables.fec.prior_rtt_min && path.rate >= kTunables.fec.prior_rate_min;
  return {path.rate,
          path.smoothed_rtt > 0ns ? path.smoothed_rtt : PathParams().rtt,
          path.loss,
          path.random_loss,
          path.loss_burst_length,
          sparse_copies,
          has_prior ? kTunables.fec.prior_loss : 0,
          path.smoothed_rtt - path.min_rtt >= kTunables.mode.standing_queue_min};
}

Sender::Sender(std::uint8_t incarnation, std::size_t capacity)
    : incarnation_(incarnation % Frame::kIncarnations), capacity_(capacity), store_(capacity) {}

void Sender::set_path(const PathParams& path) {
  path_ = path;
  redundancy_.set_copies(path.copies);
  const double prior_loss = stats_.bytes < kTunables.fec.prior_bytes ? path.prior_loss : 0;
  fec_.set_path(std::max(path.random_loss, prior_loss), path.burst, path.rtt);
}

// Up to two BDPs are in flight, and the inner TCP needs as much again in the queue to keep sending
// while a loss is repaired. The smoothed RTT would let a queue justify itself. On a slow path, the
// number of flows and the size of their packets matter more than the BDP, hence the lower bound.
std::size_t Sender::useful_capacity(const congestion::PathStats& path) {
  constexpr double kBdps = 4;
  constexpr double kBulkPacketBytes = 1280;
  const double packets = kBdps * path.rate * to_seconds(path.min_rtt) / kBulkPacketBytes;
  return static_cast<std::size_t>(std::clamp<double>(packets, kDefaultCapacity, kCapacityMax));
}

void Sender::set_capacity(std::size_t capacity) {
  capacity_ = std::min(capacity, kCapacityMax);
  store_.set_limit(capacity_);
}

void Sender::shrink_to(std::size_t capacity) {
  if (capacity_ <= capacity || store_.size() > 0) return;
  capacity_ = capacity;
  store_ = PacketStore<Meta>(capacity_);
  fec_ = {};
  set_path(path_);
}

// Tolerates extra queueing for an ordered flow on a lossy path, because it stalls for one RTT per
// retransmission, or two if the retransmission is lost as well.
CoDel::Params Sender::codel_params(Ordering order) const {
  const bool waits = order != Ordering::kUnordered && path_.loss >= kTunables.redundancy.loss_min;
  return {path_.rtt, waits ? path_.rtt * 3 / 2 : 0ns};
}

// FEC costs more bytes than retransmission. It pays off until TCP's window covers retransmission
// stalls, which may never happen: TCP can mistake them for congestion, and the host may cap its
// window.
bool Sender::needs_fec(std::uint16_t flow) const {
  return fec_.is_effective() && !flows_[flow].codel.has_headroom();
}

std::size_t Sender::write(Instant now, recovery::PacketNumber number, Bytes out) {
  release_acks(now);
  if (!redundancy_.has_budget(now)) {
    fec_.skip(now);
  } else if (pending_ == kNoSlot) {
    const std::size_t size = fec_.write(now, static_cast<std::uint32_t>(number), incarnation_, out);
    stats_.fec_packets += size > 0;
    stats_.overhead_bytes += size;
    redundancy_.spend(size);
    if (size > 0) return size;
  }
  if (pending_ == kNoSlot) pending_ = next_slot(now);
  if (pending_ == kNoSlot) return 0;
  const std::size_t size = transmit(now, number, pending_, out);
  if (size > 0) pending_ = kNoSlot;
  return size;
}

std::size_t Sender::write_real_time(Instant now, recovery::PacketNumber number, Bytes out) {
  // The first packets of a burst are sparse, and must not be overtaken.
  if (real_time_.empty() || flows_[store_.meta(real_time_.front()).flow].urgent > 0) return 0;
  const std::size_t size = transmit(now, number, real_time_.front(), out);
  if (size == 0) return 0;
  store_.meta(pop_real_time()).is_unpaced = true;
  return size;
}

// Sparse packets go first, but many sparse flows together could starve the bulk flows. They
// therefore run up a debt, which each bulk packet repays several times over. The queue's reference
// to the slot passes to the transmission.
Slot Sender::next_slot(Instant now) {
  if (sparse_debt_ < kTunables.queue.sparse_burst_bytes) {
    if (const Slot sparse = next_sparse(now); sparse != kNoSlot) return sparse;
  }
  const Slot bulk = next_bulk(now);
  const std::size_t paid =
      bulk == kNoSlot ? sparse_debt_ : kTunables.queue.sparse_weight * store_.packet(bulk).size();
  sparse_debt_ -= std::min(sparse_debt_, paid);
  return bulk != kNoSlot ? bulk : next_sparse(now);
}

Slot Sender::next_sparse(Instant now) {
  Slot out = kNoSlot;
  for (std::size_t stage = 0; stage < kStages && out == kNoSlot; ++stage)
    out = next_copy(now, copies_[stage]);
  if (out == kNoSlot && !urgent_.empty()) {
    out = urgent_.pop();
    const Meta& meta = store_.meta(out);
    Flow& flow = flows_[meta.flow];
    flow.urgent -= !meta.has_seq && !meta.is_pure_ack;
    if (flow.held_ack == out) {
      flow.held_ack = kNoSlot;
      flow.acked_at = now;
    }
  }
  if (out != kNoSlot) sparse_debt_ += store_.packet(out).size();
  return out;
}

Slot Sender::next_bulk(Instant now) {
  if (const Slot copy = next_copy(now, copies_.back()); copy != kNoSlot) return copy;
  while (!retransmit_.empty()) {
    const Slot slot = retransmit_.pop();
    // A flood can lose far more packets than the path could retransmit in time.
    const bool is_late = is_too_old(now, store_.meta(slot));
    if (!is_late && !is_obsolete(slot)) return slot;
    stats_.abandoned += is_late;
    release(slot);
  }
  return next_from_queues(now);
}

Slot Sender::next_copy(Instant now, Fifo<ScheduledPacket>& stage) {
  while (is_due(now, stage)) {
    const Slot slot = stage.pop().slot;
    // With no other transmission in flight, the copy is a retransmission and exempt from the
    // budget.
    const bool is_wanted = store_.meta(slot).in_flight == 0 || redundancy_.has_budget(now);
    if (is_wanted && !is_obsolete(slot)) {
      ++stats_.duplicated;
      redundancy_.spend(store_.packet(slot).size());
      return slot;
    }
    release(slot);
  }
  return kNoSlot;
}

Slot Sender::next_from_queues(Instant now) {
  while (const auto flow = queues_.next()) {
    if (flows_[*flow].urgent > 0) break;  // preserve order within the flow
    const FlowQueues::Item item = queues_.pop(*flow);
    low_rate_queued_ -= store_.meta(item.slot).is_low_rate;
    if (!apply_aqm(now, item.slot)) return item.slot;
    queues_.refund(*flow, item.bytes);
    release(item.slot);
    ++stats_.dropped;
  }
  return kNoSlot;
}

// Returns true if the packet must be dropped. May set the ECN mark instead.
bool Sender::apply_aqm(Instant now, Slot slot) {
  const Meta& meta = store_.meta(slot);
  const bool has_more = queues_.bytes(meta.flow) > 0;
  const CoDel::Params params = codel_params(meta.order);
  // Drop stale packets of non-TCP flows outright, since such flows may not respond to congestion.
  if (meta.order != Ordering::kLongWait && has_more &&
      now - meta.enqueued_at > params.max_sojourn()) {
    flows_[meta.flow].download.on_overflow(now);
    return true;
  }
  // Drop the backlog left by a large bandwidth decrease, which would otherwise inflate TCP's RTT
  // estimate and its backoff.
  const bool is_far_behind =
      static_cast<double>(queues_.bytes(meta.flow)) >
      path_.rate * to_seconds(params.max_sojourn() + kTunables.queue.excess_sojourn_max / 2);
  if (is_far_behind &&
      now - meta.enqueued_at > params.max_sojourn() + kTunables.queue.excess_sojourn_max)
    return true;
  if (!flows_[meta.flow].codel.on_dequeue(now, now - meta.enqueued_at, has_more, params))
    return false;
  if (!mark_congestion(store_.packet(slot))) return true;
  ++stats_.marked;
  return false;
}

std::size_t Sender::transmit(Instant now, recovery::PacketNumber number, Slot slot, Bytes out) {
  Meta& meta = store_.meta(slot);
  const Bytes packet = store_.packet(slot);
  if (out.size() < Frame::kHeaderBytes + packet.size()) return 0;
  const bool is_first = !meta.has_seq;
  // The sequence number is assigned here and not in push(), so that a packet that CoDel drops
  // leaves no gap for the receiver to wait at.
  if (is_first) {
    Flow& flow = flows_[meta.flow];
    meta.seq = flow.next_seq;
    flow.next_seq = (meta.seq + 1) % Frame::kSeqModulus;
    // Keep a stale cumulative ACK from appearing ahead after a wraparound.
    if ((meta.seq - flow.cumulative_ack) % Frame::kSeqModulus > Frame::kSeqModulus / 2)
      flow.cumulative_ack = (meta.seq - Frame::kSeqModulus / 4) % Frame::kSeqModulus;
    meta.has_seq = true;
    meta.first_number = static_cast<std::uint16_t>(number);
    if (meta.is_sparse) meta.copies = DuplicateSchedule(redundancy_.copies());
    ++stats_.packets;
    stats_.bytes += packet.size();
    redundancy_.on_data_sent(packet.size());
  } else {
    stats_.overhead_bytes += packet.size();
  }
  const Frame frame{
      static_cast<std::uint32_t>(number), meta.flow, incarnation_, meta.order, meta.seq, packet};
  const std::size_t size = frame.write(out);
  const bool is_decodable = meta.order == Ordering::kLongWait || meta.order == Ordering::kShortWait;
  if (is_first && is_decodable && !redundancy_.is_disabled() && needs_fec(meta.flow))
    fec_.add(now, frame, slot, !meta.is_sparse);
  if (slot_by_number_.empty()) slot_by_number_.assign(kNumbers, kNoSlot);
  slot_by_number_[number % kNumbers] = slot;
  last_number_ = number;
  if (!unacked_since_) unacked_since_ = now;
  ++meta.in_flight;
  schedule_copy(now, slot);
  return size;
}

void Sender::handle_feedback(std::uint32_t bits) {
  const Feedback feedback = Feedback::decode(bits);
  if (feedback.is_cumulative) {
    Flow& flow = flows_[feedback.flow];
    const std::uint32_t behind = (flow.next_seq - feedback.seq) % Feedback::kSeqModulus;
    // Feedback has only the low bits. A value further back than any buffered packet is stale.
    if (behind <= kCapacityMax) flow.cumulative_ack = (flow.next_seq - behind) % Frame::kSeqModulus;
    return;
  }
  const Slot slot = fec_.find_slot(feedback.flow, feedback.seq);
  // The FEC window outlasts its packets, whose slots may have been freed or reused since.
  if (slot >= store_.allocated() || store_.meta(slot).refs == 0) return;
  Meta& meta = store_.meta(slot);
  if (!meta.has_seq || meta.flow != feedback.flow ||
      meta.seq % Feedback::kSeqModulus != feedback.seq)
    return;
  if (meta.is_acked) return;
  ++stats_.recovered;
  redundancy_.refund(store_.packet(slot).size());
  meta.is_acked = meta.first_was_lost = true;
}

// Whether the packet was delivered or superseded.
bool Sender::is_obsolete(Slot slot) {
  const Meta& meta = store_.meta(slot);
  if (meta.is_pure_ack && meta.has_seq && (!is_last(meta) || flows_[meta.flow].held_ack != kNoSlot))
    return true;
  const std::uint32_t ahead = (flows_[meta.flow].cumulative_ack - meta.seq) % Frame::kSeqModulus;
  return meta.is_acked || (ahead > 0 && ahead <= kCapacityMax);
}

void Sender::schedule_copy(Instant now, Slot slot) {
  Meta& meta = store_.meta(slot);
  if (meta.copies.empty()) return;
  ++meta.refs;
  const std::size_t stage = meta.copies.next_gap_index();
  (meta.is_sparse ? copies_[stage] : copies_.back())
      .push({now + kTunables.duplication.gaps[stage], slot});
}

// By then, TCP in the tunnel has retransmitted on its own. Delivering older packets would raise its
// retransmission timeout to three times the outage, and the next loss would stall it for that long.
bool Sender::is_stale(Instant now, Instant since) const {
  return now - since > kTunables.arq.peer_timeout + 2 * path_.rtt;
}

void Sender::discard_all(Instant now) {
  stats_.abandoned += store_.size();
  store_ = PacketStore<Meta>(capacity_);
  urgent_ = {};
  real_time_ = {};
  retransmit_ = {};
  held_acks_ = {};
  copies_ = {};
  fec_ = {};
  queues_ = {};
  low_rate_queued_ = 0;
  slot_by_number_.clear();
  pending_ = kNoSlot;
  for (Flow& flow : flows_) {
    flow.held_ack = kNoSlot;
    flow.urgent = 0;
    flow.real_time = 0;
    // Skip far enough ahead that the receiver resynchronizes.
    if (!has_discarded_) flow.next_seq = (flow.next_seq + kCapacityMax) % Frame::kSeqModulus;
  }
  has_discarded_ = true;
  unacked_since_ = now;  // the window may stay full, so that nothing else is sent
}

void Sender::handle_outcome(Instant now, const recovery::PacketOutcome& outcome) {
  if (!outcome.is_lost) {
    unacked_since_.reset();
    has_discarded_ = false;
  }
  if (slot_by_number_.empty()) return;
  Slot& entry = slot_by_number_[outcome.number % kNumbers];
  const Slot slot = std::exchange(entry, kNoSlot);
  if (slot == kNoSlot) return;
  Meta& meta = store_.meta(slot);
  --meta.in_flight;
  if (std::exchange(meta.is_unpaced, false)) overload_.on_outcome(now, outcome.is_lost);
  const bool was_recovered = meta.is_recovered();
  meta.is_acked |= !outcome.is_lost;
  meta.first_was_lost |=
      outcome.is_lost && meta.first_number == static_cast<std::uint16_t>(outcome.number);
  stats_.lost += outcome.is_lost;
  stats_.recovered += meta.is_recovered() && !was_recovered;
  // No other transmission is in flight or scheduled.
  if (!meta.is_acked && meta.refs == 1) return retransmit(now, slot);
  release(slot);
}

void Sender::retransmit(Instant now, Slot slot) {
  Meta& meta = store_.meta(slot);
  if (!should_retransmit(now, meta)) {
    if (!meta.is_pure_ack) ++stats_.abandoned;
    return release(slot);
  }
  ++stats_.retransmitted;
  meta.retransmits = static_cast<std::uint8_t>(std::min(meta.retransmits + 1, kRetransmitsMax));
  if (meta.is_sparse) {
    meta.copies = DuplicateSchedule(redundancy_.copies());
  } else if (needs_copy(meta)) {
    meta.copies = DuplicateSchedule(1);
  }
  (meta.is_sparse ? urgent_ : retransmit_).push(slot);
}

// Whether to duplicate a bulk retransmission. A TCP flow with an RTT of backlog can absorb one more
// loss.
bool Sender::needs_copy(const Meta& meta) const {
  const auto waiting = static_cast<double>(queues_.bytes(meta.flow));
  const bool can_wait =
      meta.order == Ordering::kLongWait && waiting > path_.rate * to_seconds(path_.rtt);
  return path_.loss > kTunables.arq.high_loss && meta.retransmits > (can_wait ? 2 : 1);
}

bool Sender::is_last(const Meta& meta) const {
  return flows_[meta.flow].next_seq == (meta.seq + 1) % Frame::kSeqModulus;
}

bool Sender::should_retransmit(Instant now, const Meta& meta) const {
  if (meta.retransmits >= kRetransmitsMax) return false;
  // A later TCP ACK replaces a lost one. Losing the last would leave the other end to its timeout.
  if (meta.is_pure_ack) return is_last(meta) && !is_stale(now, meta.enqueued_at);
  return !is_too_old(now, meta);
}

bool Sender::is_too_old(Instant now, const Meta& meta) const {
  const Nanoseconds age = now - meta.enqueued_at;
  return age >= (meta.order == Ordering::kLongWait
                     ? kTunables.arq.retransmit_age_max
                     : path_.rtt * 5 / 2 + kTunables.arq.retransmit_slack);
}

void Sender::release(Slot slot) {
  if (--store_.meta(slot).refs == 0) store_.remove(slot);
}

std::size_t Sender::write_probe(Instant now, recovery::PacketNumber number, Bytes out) {
  const Slot slot = slot_by_number_.empty() ? kNoSlot : slot_by_number_[last_number_ % kNumbers];
  if (slot == kNoSlot || store_.meta(slot).probes >= kTunables.arq.probes_max) return 0;
  ++store_.meta(slot).probes;
  ++store_.meta(slot).refs;
  const std::size_t size = transmit(now, number, slot, out);
  if (size == 0) release(slot);
  return size;
}

bool Sender::has_packet(Instant now) const {
  if (is_due(now, copies_.back())) return true;
  if (const auto due = fec_.next_timeout(); due && *due <= now) return true;
  return pending_ != kNoSlot || is_urgent(now) || !retransmit_.empty() || !queues_.empty();
}

bool Sender::is_urgent(Instant now) const {
  return !urgent_.empty() || is_due(now, held_acks_) ||
         std::any_of(copies_.begin(), copies_.begin() + kStages,
                     [&](const Fifo<ScheduledPacket>& stage) { return is_due(now, stage); });
}

std::optional<Instant> Sender::next_timeout() const {
  std::optional<Instant> out;
  if (!held_acks_.empty()) out = held_acks_.front().at;
  for (const Fifo<ScheduledPacket>& stage : copies_) {
    if (!stage.empty() && (!out || stage.front().at < *out)) out = stage.front().at;
  }
  if (const auto due = fec_.next_timeout(); due && (!out || *due < *out)) out = due;
  return out;
}

}  // namespace ginnel::tunnel_arq

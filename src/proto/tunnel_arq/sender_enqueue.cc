// The enqueue path of Sender: flow classification, ACK thinning and admission.
#include <algorithm>

#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/sender.h"
#include "proto/tunnel_arq/tcp_ack.h"

namespace ginnel::tunnel_arq {
namespace {

constexpr std::size_t kLowRateQueuedMax = 1024;  // reserves the rest for bulk flows
// Beyond this, sparse packets go to their per-flow queues, so that a flood of small flows cannot
// block the priority queue.
constexpr std::size_t kUrgentMax = 32;
// Real-time packets wait only if the caller cannot send, for example to a rate-limited relay. A
// backlog that is older or larger than this is more than a key frame.
constexpr Nanoseconds kBurstTimeMax = 250ms;
constexpr std::size_t kBurstPacketsMax = 1024;
// About the lowest loss rate that the path can measure.
constexpr double kDownloadLossMin = 0.0005;

}  // namespace

bool Sender::push(Instant now, ConstBytes packet) {
  const auto inner = InnerPacket::parse(packet);
  if (!inner || packet.size() > kPacketBytesMax) return false;
  // During a long outage, each new packet replaces the backlog. When the path returns, the inner
  // TCP's latest retransmission is then the first to arrive.
  if (unacked_since_ && is_stale(now, *unacked_since_)) discard_all(now);
  const auto id = static_cast<std::uint16_t>(inner->flow % Frame::kFlows);
  if (inner->is_pure_ack && hold_ack(now, id, packet, *inner)) return true;
  Flow& flow = flows_[id];
  const bool is_low_rate = update_flow_rate(now, flow, packet.size());
  const bool is_datagram = inner->order == Ordering::kShortWait;
  const bool has_backlog = queues_.bytes(id) > 0;
  if (is_low_rate) flow.download.start_test(now);
  flow.download.on_packet(now, has_backlog);
  flow.download.on_path_queue(now, path_.has_queue);
  const bool is_real_time = is_datagram && !is_download(now, flow, *inner);
  if (overload_.take_retry(now)) floods_.reset();
  if (!has_backlog) floods_.reset(id);
  // A sparse packet must not overtake those of its flow that wait in a queue of lower priority.
  const bool sparse = is_low_rate && !has_backlog && flow.real_time == 0;
  const bool fits = sparse || (can_enqueue(id, inner->order, packet.size()) &&
                               (!is_low_rate || low_rate_queued_ < kLowRateQueuedMax));
  const Slot slot = fits ? store_.add(packet) : kNoSlot;
  if (slot == kNoSlot) {
    flow.download.on_overflow(now);
    ++stats_.dropped;
    return false;
  }
  Meta& meta = store_.meta(slot);
  meta.flow = id;
  meta.order = is_real_time || (sparse && is_datagram) ? Ordering::kUnordered : inner->order;
  meta.refs = 1;
  meta.is_sparse = sparse;
  meta.is_pure_ack = inner->is_pure_ack;
  meta.enqueued_at = now;
  if (sparse && urgent_.size() < kUrgentMax) {
    flow.urgent += !meta.is_pure_ack;
    urgent_.push(slot);
  } else if (is_real_time && !sparse && !floods_[id]) {
    ++flow.real_time;
    real_time_.push(slot);
    demote_lasting_backlog(now);
  } else {
    meta.is_low_rate = is_low_rate;
    low_rate_queued_ += is_low_rate;
    floods_[id] = is_real_time;  // a flood of sparse flows gets here too
    queues_.push(id, {slot, static_cast<std::uint32_t>(packet.size())}, !is_datagram);
  }
  return true;
}

// On a lossy path, a download that is not repaired in order slows down too much to build a backlog.
// A reliable transport therefore gets the benefit of the doubt there, and FEC shortens its waits.
bool Sender::is_download(Instant now, Flow& flow, const InnerPacket& inner) const {
  const bool is_lossy = path_.random_loss >= kDownloadLossMin;
  return flow.transport.update(inner) && (is_lossy || flow.download.is_download(now));
}

// If real-time flows send more than the path carries, their packets move to the per-flow queues. A
// flow within its fair share soon empties its queue and is unpaced again. A flood never does.
void Sender::demote_lasting_backlog(Instant now) {
  const Nanoseconds sojourn = now - store_.meta(real_time_.front()).enqueued_at;
  const bool is_burst = sojourn < kBurstTimeMax && real_time_.size() < kBurstPacketsMax;
  if (is_burst && !overload_.is_overloaded(now)) return;
  while (!real_time_.empty()) {
    const Slot slot = pop_real_time();
    const auto bytes = static_cast<std::uint32_t>(store_.packet(slot).size());
    const std::uint16_t id = store_.meta(slot).flow;
    floods_.set(id);
    queues_.push(id, {slot, bytes}, /*is_tcp=*/false);
  }
}

Slot Sender::pop_real_time() {
  const Slot slot = real_time_.pop();
  --flows_[store_.meta(slot).flow].real_time;
  return slot;
}

// A download's TCP ACKs can fill a slow uplink. An ACK that closely follows another therefore waits
// briefly, and a later one that covers the same data takes its place. Returns false if the ACK
// should be queued normally.
bool Sender::hold_ack(Instant now, std::uint16_t id, ConstBytes packet, const InnerPacket& inner) {
  Flow& flow = flows_[id];
  if (flow.held_ack != kNoSlot) {
    const auto held = InnerPacket::parse(store_.packet(flow.held_ack));
    const auto earlier = TcpAck::parse(held->ack);
    const auto later = TcpAck::parse(inner.ack);
    if (held->flow != inner.flow || !earlier || !later || !later->supersedes(*earlier))
      return false;
    store_.replace(flow.held_ack, packet);
    return true;
  }
  const Nanoseconds gap = ack_thinning_interval(path_.rate > 0 ? path_.rtt : 0ns);
  const bool is_soon = flow.acked_at != Instant{} && now - flow.acked_at < gap;
  if (is_soon || urgent_.size() >= kUrgentMax) flow.held_ack = store_.add(packet);
  if (flow.held_ack == kNoSlot) {
    flow.acked_at = now;
    return false;
  }
  Meta& meta = store_.meta(flow.held_ack);
  meta.flow = id;
  meta.refs = 1;
  meta.is_sparse = meta.is_pure_ack = true;
  meta.enqueued_at = now;
  held_acks_.push({now + gap, flow.held_ack});
  return true;
}

// A released ACK can be superseded until it is sent, so each flow has at most one queued.
void Sender::release_acks(Instant now) {
  while (!held_acks_.empty() && held_acks_.front().at <= now) urgent_.push(held_acks_.pop().slot);
}

// Returns true if the flow is low-rate. Under contention, the threshold drops to the fair share.
bool Sender::update_flow_rate(Instant now, Flow& flow, std::size_t bytes) const {
  const double share =
      queues_.active_flows() > 1 ? path_.rate / static_cast<double>(queues_.active_flows()) : 0;
  const double rate =
      share > 0 ? std::min(share, kTunables.queue.sparse_rate) : kTunables.queue.sparse_rate;
  const auto elapsed = static_cast<float>(to_seconds(now - flow.loaded_at) * rate);
  flow.load = std::max(flow.load - elapsed, 0.f) + static_cast<float>(bytes);
  flow.loaded_at = now;
  flow.load = std::min(flow.load, 2 * kTunables.queue.sparse_bucket_bytes);
  return flow.load <= kTunables.queue.sparse_bucket_bytes;
}

// The per-flow limit isolates unresponsive flows.
bool Sender::can_enqueue(std::uint16_t flow, Ordering order, std::size_t bytes) const {
  const double max_sojourn = to_seconds(codel_params(order).max_sojourn());
  const auto limit =
      std::max(kTunables.queue.bytes_min, static_cast<std::size_t>(path_.rate * max_sojourn));
  return queues_.bytes(flow) + bytes <= limit && store_.size() < capacity_ - kSparseReserve;
}

}  // namespace ginnel::tunnel_arq

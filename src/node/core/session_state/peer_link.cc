#include "node/core/session_state/peer_link.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/timers.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/receiver.h"
#include "proto/tunnel_arq/sender.h"

namespace ginnel::node {

using wire::FrameType;

namespace {

// The memory per buffered packet, with its metadata and its entries in queues or the reorder index.
constexpr std::size_t kSlotBytes = 1600;

// The budget that a buffer of this capacity needs. A receiver's FEC decoders grow with it.
std::size_t grant_for(PeerLink::Direction direction, std::size_t capacity) {
  const auto slots = [direction](std::size_t packets) {
    if (direction == PeerLink::Direction::kOut) return packets;
    return packets + std::min(packets, tunnel_arq::Receiver::kFecCapacity);
  };
  return (slots(capacity) - slots(PeerLink::min_capacity(direction))) * kSlotBytes;
}

// The inverse of grant_for(), rounded down to the size of an FEC decoder.
std::size_t capacity_for(PeerLink::Direction direction, std::size_t grant_bytes) {
  constexpr std::size_t kStep = tunnel_arq::SourceWindow::kCapacity;
  const std::size_t base = PeerLink::min_capacity(direction);
  std::size_t added = grant_bytes / kSlotBytes;
  if (direction == PeerLink::Direction::kIn)
    added -= std::min((added + 1) / 2, tunnel_arq::Receiver::kFecCapacity - base);
  return base + added / kStep * kStep;
}

Bytes body_of(Bytes frame) { return frame.subspan(wire::kFrameHeaderBytes); }

// The body must already be in `out`. Returns the frame size, or 0 for an empty body.
std::size_t write_header(FrameType type, std::size_t body_bytes, Bytes out) {
  if (body_bytes == 0) return 0;
  Writer(out).u8(static_cast<std::uint8_t>(type)).u16le(static_cast<std::uint16_t>(body_bytes));
  return wire::kFrameHeaderBytes + body_bytes;
}

}  // namespace

static_assert(PeerLink::kOverheadBytes ==
              wire::kFrameHeaderBytes + tunnel_arq::Sender::kOverheadBytes + 1);

PeerLink::PeerLink(Instant now, std::optional<Nanoseconds> rtt, recovery::PacketNumber first,
                   WindowBudget* budget)
    : path_(rtt, first),
      buffers_{{{WindowGrant(budget)}, {WindowGrant(budget)}}},
      last_push_(now),
      last_active_(now) {}
PeerLink::~PeerLink() = default;

void PeerLink::set_overhead_max(double ratio) {
  overhead_max_ = ratio;
  copies_.set_redundancy_ratio(ratio);
  if (sender_) sender_->set_redundancy_ratio(ratio);
}

// FEC trades bytes for a round trip. That does not pay if the round trip is short, or if the path
// is so slow that the repairs would delay what follows. Against a full queue, it would add to the
// loss.
double PeerLink::tail_fec_loss() const {
  if (!allows_tail_fec_ || overhead_max_ <= 0) return 0;
  const congestion::PathStats path = path_.stats();
  if (path.min_rtt < kTunables.mode.high_rtt || path.rate < kTunables.guard.slow_rate) return 0;
  // Drops at a short queue can pass for random loss, and stay in the estimate for dozens of short
  // flights. Random loss would have recurred long before.
  constexpr double kMissedLossesMax = 5;
  if (static_cast<double>(path_.packets_since_loss()) * path.random_loss > kMissedLossesMax)
    return 0;
  const bool is_effective = path.random_loss >= kTunables.redundancy.loss_min &&
                            path.random_loss <= kTunables.fec.loss_max;
  return is_effective ? path.random_loss : 0;
}

double PeerLink::overhead() const {
  double bytes = stream_bytes_, extra = stream_overhead_bytes_;
  if (sender_) {
    bytes += static_cast<double>(sender_->stats().bytes - bytes_before_);
    extra += static_cast<double>(sender_->stats().overhead_bytes - overhead_before_);
  }
  return bytes > 0 ? extra / bytes : 0;
}

void PeerLink::reset_stats() {
  recovered_ -= recovered();
  stream_bytes_ = stream_overhead_bytes_ = 0;
  if (!sender_) return;
  bytes_before_ = sender_->stats().bytes;
  overhead_before_ = sender_->stats().overhead_bytes;
}

std::uint64_t PeerLink::recovered() const {
  return recovered_ + (sender_ ? sender_->stats().recovered : 0);
}

std::uint64_t PeerLink::queue_drops() const { return sender_ ? sender_->stats().dropped : 0; }

void PeerLink::reset_sender() {
  recovered_ = recovered();
  sender_.reset();
  buffer(Direction::kOut).grant.set(0);
  bytes_before_ = overhead_before_ = 0;
  stream_bytes_ = stream_overhead_bytes_ = 0;
  copies_.clear();
}

bool PeerLink::push(Instant now, ConstBytes packet) {
  last_push_ = now;
  if (!sender_) {
    incarnation_ = static_cast<std::uint8_t>((incarnation_ + 1) % tunnel_arq::Frame::kIncarnations);
    sender_ = std::make_unique<tunnel_arq::Sender>(incarnation_, min_capacity(Direction::kOut));
    sender_->set_redundancy_ratio(overhead_max_);
    share_estimates(now);
  }
  Buffer& out = buffer(Direction::kOut);
  out.peak = std::max(out.peak, sender_->packets());
  if (sender_->needs_capacity()) grow(now, Direction::kOut);
  return sender_->push(now, packet);
}

// --- sending

std::size_t PeerLink::write_repaired(Instant now, Bytes out, std::size_t overhead_bytes,
                                     bool defer_bulk) {
  if (!sender_) return 0;
  std::size_t body = 0;
  // This writes nothing if the urgent packet was a copy that has become obsolete.
  if (sender_->is_urgent(now) && path_.may_send_urgent(now))
    body = sender_->write(now, path_.next_number(), body_of(out));
  if (body == 0 && !defer_bulk && path_.may_send_unpaced()) {
    body = sender_->write_real_time(now, path_.next_number(), body_of(out));
    if (body > 0) {
      on_packet_sent(now, tunnel_arq::Sender::kRealTimeCharge);
      return write_header(FrameType::kRepaired, body, out);
    }
  }
  if (body == 0 && !defer_bulk && path_.may_send(now))
    body = sender_->write(now, path_.next_number(), body_of(out));
  if (body == 0 && path_.wants_data_in_probe())
    body = sender_->write_probe(now, path_.next_number(), body_of(out));
  const std::size_t size = write_header(FrameType::kRepaired, body, out);
  if (size > 0) on_packet_sent(now, size + overhead_bytes);
  return size;
}

std::size_t PeerLink::write_copy_or_probe(Instant now, Bytes out, std::size_t overhead_bytes) {
  polled_at_ = now;
  while (copies_.next_timeout() && *copies_.next_timeout() <= now) {
    const ByteVector frames = copies_.take(now);
    if (!path_.may_send_urgent(now)) continue;  // a copy is optional, so it never waits
    std::ranges::copy(frames, out.begin());
    stream_overhead_bytes_ += static_cast<double>(frames.size());
    return append_number(now, frames.size(), overhead_bytes, out);
  }
  const bool wants_probe = path_.wants_probe() || (wants_rtt_sample_ && path_.may_send_urgent(now));
  return wants_probe ? append_number(now, 0, overhead_bytes, out) : 0;
}

std::size_t PeerLink::write_ack(Instant now, Bytes out) {
  if (out.size() < wire::kFrameHeaderBytes + recovery::AckFrame::kBytesMax) return 0;
  return write_header(FrameType::kAck, path_.write_ack(now, body_of(out)), out);
}

std::size_t PeerLink::number_stream_packet(Instant now, const StreamPacket& packet,
                                           std::size_t size, Bytes out) {
  streams_backlogged_until_ = packet.has_more ? now + kTunables.link.backlog_lifetime : now;
  if (!packet.messages.empty()) {
    last_push_ = now;
    const congestion::PathStats stats = path_.stats();
    copies_.add(now, packet.messages, duplication_.copies(now, stats));
    stream_bytes_ += static_cast<double>(size) * (1 - stats.loss);
    stream_overhead_bytes_ += static_cast<double>(size) * stats.loss;
  }
  return append_number(now, size, packet.overhead_bytes, out);
}

std::size_t PeerLink::append_number(Instant now, std::size_t size, std::size_t overhead_bytes,
                                    Bytes out) {
  Writer w(body_of(out.subspan(size)));
  w.u32le(static_cast<std::uint32_t>(path_.next_number()));
  size += write_header(FrameType::kNumbered, w.size(), out.subspan(size));
  on_packet_sent(now, size + overhead_bytes);
  return size;
}

bool PeerLink::is_backlogged(Instant now) const {
  return now < streams_backlogged_until_ || has_ip_backlog(now);
}

bool PeerLink::has_ip_backlog(Instant now) const { return sender_ && sender_->has_packet(now); }

void PeerLink::on_packet_sent(Instant now, std::size_t bytes) {
  path_.on_packet_sent(now, bytes, !is_backlogged(now));
  wants_rtt_sample_ = false;
  last_active_ = now;
}

std::optional<recovery::PacketOutcome> PeerLink::poll_outcome(Instant now) {
  const auto outcome = path_.poll_outcome();
  if (outcome && sender_) sender_->handle_outcome(now, *outcome);
  return outcome;
}

void PeerLink::share_estimates(Instant now) {
  if (receiver_) receiver_->set_rtt(path_.smoothed_rtt());
  if (!sender_) return;
  const congestion::PathStats stats = path_.stats();
  sender_->set_path(tunnel_arq::Sender::PathParams::from(stats, duplication_.copies(now, stats)));
}

// --- capacity

std::size_t PeerLink::capacity(Direction direction) const {
  if (direction == Direction::kOut) return sender_ ? sender_->capacity() : min_capacity(direction);
  return receiver_ ? receiver_->capacity() : min_capacity(direction);
}

std::size_t PeerLink::capacity_limit(Direction direction) {
  std::size_t limit = tunnel_arq::kCapacityMax;
  if (direction == Direction::kOut)
    limit = std::min(limit, std::bit_ceil(tunnel_arq::Sender::useful_capacity(path_.stats())));
  return std::min(limit, capacity_for(direction, buffer(direction).grant.fair_share()));
}

// The grant also covers the memory that a buffer cannot free yet.
void PeerLink::set_capacity(Instant now, Direction direction, std::size_t packets) {
  std::size_t allocated = 0;
  if (direction == Direction::kOut) {
    sender_->set_capacity(packets);
    allocated = sender_->allocated();
  } else {
    receiver_->set_capacity(packets);
    allocated = receiver_->allocated();
  }
  WindowGrant& grant = buffer(direction).grant;
  grant.set(grant_for(direction, std::max(packets, allocated)));
  if (grant.bytes() > 0 && !review_at_) review_at_ = now + kGrantReviewInterval;
}

void PeerLink::grow(Instant now, Direction direction) {
  const std::size_t packets = std::min(2 * capacity(direction), capacity_limit(direction));
  if (packets > capacity(direction)) set_capacity(now, direction, packets);
}

// Gives back what the buffers do not use, and what exceeds their share now that others need some.
void PeerLink::review_capacities(Instant now) {
  review_at_.reset();
  const auto review = [&](Direction direction, std::size_t buffered, std::size_t floor) {
    const std::size_t current = capacity(direction);
    const bool is_oversized = std::exchange(buffer(direction).peak, buffered) < current / 4;
    const std::size_t wanted = is_oversized ? std::max(std::bit_ceil(current) / 2, floor) : current;
    set_capacity(now, direction, std::min({wanted, current, capacity_limit(direction)}));
  };
  if (sender_) {
    sender_->shrink_to(min_capacity(Direction::kOut));
    review(Direction::kOut, sender_->packets(), min_capacity(Direction::kOut));
  }
  if (receiver_) {
    // FEC decoders are in use even while no packet waits.
    const bool is_receiving = now - last_arrival_ < kGrantReviewInterval;
    review(Direction::kIn, receiver_->buffered(),
           is_receiving ? tunnel_arq::Receiver::kFecCapacity : min_capacity(Direction::kIn));
  }
}

// --- receiving

bool PeerLink::handle_frame(Instant now, const wire::Frame& frame, const Deliver& deliver) {
  last_active_ = now;
  if (frame.type == FrameType::kRepaired) return handle_repaired(now, frame.body, deliver);
  if (frame.type == FrameType::kNumbered) {
    Reader r(frame.body);
    const std::uint32_t number = r.u32le();
    if (r.finished()) path_.on_packet_received(now, number);
    return r.finished();
  }
  if (!path_.handle_ack(now, frame.body)) return false;
  while (const auto feedback = path_.poll_feedback()) {
    if (sender_) sender_->handle_feedback(*feedback);
  }
  share_estimates(now);
  return true;
}

// A large jump in packet numbers means that the peer restarted, so reset the flow state.
void PeerLink::ensure_receiver(std::uint32_t number) {
  const auto step = static_cast<std::int32_t>(number - std::exchange(last_number_, number));
  constexpr std::int32_t kNear = 2 * recovery::SentPacketTracker::kPacketsMax;
  if (!receiver_ || step > kNear || step < -kNear)
    receiver_ = std::make_unique<tunnel_arq::Receiver>(capacity(Direction::kIn));
}

bool PeerLink::handle_repaired(Instant now, ConstBytes body, const Deliver& deliver) {
  const auto frame = tunnel_arq::Frame::parse(body);
  if (!frame) return false;
  ensure_receiver(frame->number);
  last_arrival_ = now;
  if (const auto received = receiver_->receive(now, *frame)) {
    path_.on_packet_received(now, received->number);
    while (const auto feedback = receiver_->poll_feedback()) path_.send_feedback(*feedback);
    if (!received->packet.empty()) deliver(received->packet);
  }
  deliver_buffered(deliver);
  Buffer& in = buffer(Direction::kIn);
  in.peak = std::max(in.peak, receiver_->buffered());
  if (receiver_->needs_capacity()) grow(now, Direction::kIn);
  return true;
}

void PeerLink::deliver_buffered(const Deliver& deliver) {
  for (ConstBytes next = receiver_->poll(); !next.empty(); next = receiver_->poll()) deliver(next);
}

// --- time

std::optional<Instant> PeerLink::next_timeout() const {
  std::optional<Instant> out = earlier(path_.next_timeout(), review_at_);
  for (const auto& due : {path_.next_send(polled_at_), path_.next_ack(), copies_.next_timeout(),
                          sender_ ? sender_->next_timeout() : std::nullopt}) {
    // If the last poll could not act on a deadline, for example behind a full window, reporting it
    // again would make the driver spin.
    if (due > polled_at_) out = earlier(out, due);
  }
  if (sender_) out = earlier(out, last_push_ + kTunables.link.ip_idle_timeout);
  if (receiver_)
    out = earlier(
        out, earlier(receiver_->next_timeout(), last_arrival_ + kTunables.link.ip_idle_timeout));
  return out;
}

void PeerLink::handle_timeout(Instant now, const Deliver& deliver) {
  if (receiver_) {
    do {  // each pass skips one gap per flow
      receiver_->handle_timeout(now);
      deliver_buffered(deliver);
    } while (receiver_->next_timeout() && *receiver_->next_timeout() <= now);
    if (now - last_arrival_ >= kTunables.link.ip_idle_timeout) {
      receiver_.reset();
      buffer(Direction::kIn).grant.set(0);
    }
  }
  if (sender_ && now - last_push_ >= kTunables.link.ip_idle_timeout) reset_sender();
  if (review_at_ && *review_at_ <= now) review_capacities(now);
  path_.handle_timeout(now);
  polled_at_ = now;
}

void PeerLink::restart(bool is_validated) {
  duplication_ = {};
  if (is_validated) return path_.restart();
  path_.reset_controller();
}

std::optional<Instant> PeerLink::idle_since() const {
  return sender_ || receiver_ || !path_.is_idle() ? std::nullopt : std::optional(last_active_);
}

}  // namespace ginnel::node

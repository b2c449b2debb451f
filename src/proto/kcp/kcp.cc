// Input: handle_segments() applies each segment's una and wnd, then its ACK or PUSH, and ends with
// finish_input(). Output: flush() selects what to send, and poll_transmit() writes ACK, WASK, WINS
// and PUSH segments in that order.
#include "proto/kcp/kcp.h"

#include <algorithm>
#include <utility>

#include "proto/kcp/clock.h"

namespace ginnel::kcp {
namespace {

// As in ikcp_update, a clock jump of this size restarts the flush schedule.
constexpr Milliseconds kClockJump{10000};

}  // namespace

Kcp::Kcp(const Config& config)
    : config_(config.clamped()),
      mtu_bytes_(config_.mtu_bytes),
      datagram_bytes_max_(mtu_bytes_),
      sender_(config_),
      receiver_(config_) {}

std::optional<std::size_t> Kcp::read(Bytes out) {
  if (!receiver_.can_read(out.size())) return std::nullopt;
  const std::size_t size = receiver_.read(out);
  if (!receiver_.has_next()) readable_emitted_ = false;
  if (receiver_.take_reopened()) wins_pending_ = true;
  return size;
}

void Kcp::set_mtu(std::size_t mtu_bytes) {
  mtu_bytes_ = std::clamp(mtu_bytes, kMtuMin, kMtuMax);
  datagram_bytes_max_ = std::max(datagram_bytes_max_, mtu_bytes_);
  sender_.set_mss(mtu_bytes_ - kHeaderBytes);
}

// --- input ---

Result<void, Drop> Kcp::handle_segments(Instant now, ConstBytes datagram) {
  std::optional<Drop> first_drop;
  const auto count_drop = [&](Drop drop) {
    ++counters_.drops[static_cast<std::size_t>(drop)];
    if (!first_drop) first_drop = drop;
  };
  ++counters_.datagrams;
  sender_.begin_input();
  Reader reader(datagram);
  if (datagram.size() < kHeaderBytes) count_drop(Drop::kTooShort);
  while (reader.remaining() >= kHeaderBytes) {  // like ikcp_input, ignore trailing bytes
    const auto segment = parse_segment(reader);
    if (!segment || segment->conv != config_.conv) {
      count_drop(segment ? Drop::kConvMismatch : segment.error());
      break;
    }
    if (const auto drop = handle_segment(now, *segment)) count_drop(*drop);
  }
  finish_input();
  if (first_drop) return Fail(*first_drop);
  return {};
}

std::optional<Drop> Kcp::handle_segment(Instant now, const Segment& segment) {
  if (!sender_.on_header(segment.una, segment.wnd)) return Drop::kAckOfUnsent;
  switch (segment.cmd) {
    case Cmd::kAck:
      if (!sender_.on_ack(floor_to_ms(now), segment.sn, segment.ts)) return Drop::kAckOfUnsent;
      break;
    case Cmd::kPush: return handle_push(segment);
    case Cmd::kWask: wins_pending_ = true; break;
    case Cmd::kWins: break;  // on_header() has applied wnd
  }
  return std::nullopt;
}

std::optional<Drop> Kcp::handle_push(const Segment& segment) {
  const auto is_new = receiver_.on_push(segment);
  if (!is_new) return is_new.error();
  if (!*is_new) ++counters_.duplicates;
  return std::nullopt;
}

void Kcp::finish_input() {
  sender_.finish_input();
  if (!readable_emitted_ && receiver_.has_next()) {
    readable_emitted_ = true;
    emit(Event::kReadable);
  }
  if (receiver_.is_stuck() && !stuck_emitted_) {
    stuck_emitted_ = true;
    emit(Event::kStuck);
  }
  if (sender_.take_writable()) emit(Event::kWritable);
}

// --- time ---

void Kcp::handle_timeout(Instant at) {
  const Instant now = floor_to_ms(at);
  // Schedule the periodic flush as ikcp_update() does.
  if (!flush_at_ || std::chrono::abs(now - *flush_at_) >= kClockJump) flush_at_ = now;
  if (now < *flush_at_) return;
  flush_at_ = *flush_at_ + config_.interval;
  if (now >= *flush_at_) flush_at_ = now + config_.interval;
  flush(now);
}

void Kcp::flush(Instant now) {
  receiver_.acks().flush();
  if (sender_.flush(now)) wask_ready_ = true;
  if (std::exchange(wins_pending_, false)) wins_ready_ = true;
}

std::optional<Instant> Kcp::next_timeout() const {
  if (!flush_at_) return Instant{0};
  return is_idle() ? std::nullopt : flush_at_;
}

bool Kcp::is_idle() const {
  return sender_.is_idle() && receiver_.acks().empty() && !wins_pending_;
}

// --- output ---

std::optional<Transmit> Kcp::poll_transmit(Instant at, Bytes slot) {
  const Instant now = floor_to_ms(at);
  Writer writer(slot);
  if (receiver_.acks().has_ready()) write_acks(writer);
  write_probes(writer);
  write_data(now, writer);
  if (sender_.take_dead_link()) emit(Event::kDeadLink);
  std::optional<Transmit> out;
  if (writer.size() > 0) out.emplace().size = writer.size();
  return out;
}

// A segment created under a larger MTU is sent in a datagram of its own.
bool Kcp::fits(const Writer& writer, std::size_t payload_bytes) const {
  const std::size_t bytes = kHeaderBytes + payload_bytes;
  if (bytes > writer.remaining()) return false;
  return writer.size() == 0 || writer.size() + bytes <= mtu_bytes_;
}

Segment Kcp::header(Cmd cmd) const {
  return {.conv = config_.conv, .cmd = cmd, .wnd = receiver_.window(), .una = receiver_.nxt()};
}

void Kcp::write_acks(Writer& writer) {
  AckList& acks = receiver_.acks();
  Segment segment = header(Cmd::kAck);
  while (acks.has_ready() && fits(writer, 0)) {
    const Ack ack = acks.pop();
    segment.sn = ack.sn;
    segment.ts = ack.ts;
    write_header(writer, segment, 0);
  }
}

// ts and sn are unused here. We send zeros; ikcp.c leaves the values of its last ACK.
void Kcp::write_probes(Writer& writer) {
  if (wask_ready_ && fits(writer, 0)) {
    write_header(writer, header(Cmd::kWask), 0);
    wask_ready_ = false;
  }
  if (wins_ready_ && fits(writer, 0)) {
    write_header(writer, header(Cmd::kWins), 0);
    wins_ready_ = false;
  }
}

void Kcp::write_data(Instant now, Writer& writer) {
  while (const auto sn = sender_.next_to_send()) {
    const OutSegment& out = sender_.segment(*sn);
    if (!fits(writer, out.payload.size())) return;
    Segment segment = header(Cmd::kPush);
    segment.frg = out.frg;
    segment.sn = *sn;
    segment.ts = to_timestamp(now);
    write_header(writer, segment, out.payload.size());
    writer.put(out.payload);
    sender_.on_sent(now, *sn);
  }
}

std::optional<Kcp::Event> Kcp::poll_event() {
  for (std::size_t i = 0; i < events_.size(); ++i) {
    if (std::exchange(events_[i], false)) return static_cast<Event>(i);
  }
  return std::nullopt;
}

}  // namespace ginnel::kcp

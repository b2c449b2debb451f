// A datagram comes in: handle_segments -> per segment una, wnd, then ACK or PUSH -> finish_input.
// A datagram goes out: flush decides -> poll_transmit writes ACKs, WASK, WINS, PUSHes in this
// order.
//
// What each segment passes is compiled as one function (flatten), without what is seldom
// (noinline): after a copy the processor's queue of writes is full, and every call would wait for
// it. For the same reason a copy comes after the other work.
#include "proto/kcp/kcp.h"

#include <algorithm>
#include <utility>

#include "proto/kcp/clock.h"

namespace ginnel::kcp {
namespace {

// ikcp_update: a clock that jumped this far starts a new rhythm of flushes.
constexpr Milliseconds kClockJump{10000};

}  // namespace

Kcp::Kcp(const Config& config)
    : config_(config.clamped()),
      mtu_bytes_(config_.mtu_bytes),
      datagram_bytes_max_(mtu_bytes_),
      sender_(config_),
      receiver_(config_) {}

bool Kcp::release() {
  const bool sent = sender_.release();
  return receiver_.release() || sent;
}

std::optional<Start> Kcp::at_rest() const {
  const bool owes = tell_wanted_ || tell_ready_ || ask_ready_;
  if (config_.mode != Mode::kPrompt || owes) return std::nullopt;
  if (!sender_.is_at_rest() || !receiver_.is_at_rest()) return std::nullopt;
  const auto count = [](Milliseconds time) { return static_cast<std::uint32_t>(time.count()); };
  const RttEstimator& rtt = sender_.rtt();
  return Start{.send = sender_.nxt(),
               .receive = receiver_.nxt(),
               .srtt_ms = count(rtt.srtt()),
               .rttval_ms = count(rtt.rttval()),
               .rto_ms = count(rtt.rto())};
}

[[gnu::flatten]] std::size_t Kcp::take_next(Bytes out) {
  const std::size_t size = receiver_.read(out);
  if (!receiver_.has_next()) readable_raised_ = false;
  if (receiver_.take_reopened()) tell_wanted_ = flush_wanted_ = true;
  return size;
}

void Kcp::set_receive_bytes_max(std::size_t bytes) {
  receiver_.set_bytes_max(bytes);
  if (receiver_.take_reopened()) tell_wanted_ = flush_wanted_ = true;
}

void Kcp::set_mtu(std::size_t mtu_bytes) {
  mtu_bytes_ = std::clamp(mtu_bytes, kMtuMin, kMtuMax);
  datagram_bytes_max_ = std::max(datagram_bytes_max_, mtu_bytes_);
  sender_.set_mss(mtu_bytes_ - kHeaderBytes);
}

// --- input ---

static bool has_map(const Segment& segment) {
  return segment.cmd == Cmd::kAck && segment.payload.size() == sizeof(AckMap);
}

[[gnu::flatten]] Result<void, Drop> Kcp::handle_segments(Instant now, ConstBytes datagram) {
  std::optional<Drop> first;
  const auto count_drop = [&](Drop drop) {
    ++counters_.drops[static_cast<std::size_t>(drop)];
    if (!first) first = drop;
  };
  ++counters_.datagrams;
  sender_.begin_input();
  Reader reader(datagram);
  bool has_maps = false;
  if (datagram.size() < kHeaderBytes) count_drop(Drop::kTooShort);
  while (reader.remaining() >= kHeaderBytes) {  // ikcp_input: what is shorter is ignored
    const auto segment = parse_segment(reader);
    if (!segment || segment->conv != config_.conv) {
      count_drop(segment ? Drop::kForeignConv : segment.error());
      break;
    }
    if (const auto drop = handle_segment(now, *segment)) count_drop(*drop);
    has_maps = has_maps || has_map(*segment);
  }
  if (has_maps && !first && config_.mode == Mode::kPrompt) handle_maps(datagram);
  finish_input();
  if (first) return Fail(*first);
  return {};
}

// Maps come last: only a segment's own ACK shows that it was overtaken, and only while that is
// news.
[[gnu::noinline, gnu::flatten]] void Kcp::handle_maps(ConstBytes datagram) {
  Reader reader(datagram);
  while (const auto segment = parse_segment(reader)) {
    if (!has_map(*segment)) continue;
    Reader map(segment->payload);
    sender_.on_ack_map(segment->sn, {map.u64le(), map.u64le()});
  }
}

inline std::optional<Drop> Kcp::handle_segment(Instant now, const Segment& segment) {
  if (!sender_.on_header(segment.una, segment.wnd)) return Drop::kNeverSent;
  switch (segment.cmd) {
    case Cmd::kAck:
      if (!sender_.on_ack(whole_milliseconds(now), segment.sn, segment.ts)) return Drop::kNeverSent;
      break;
    case Cmd::kPush: return handle_push(segment);
    case Cmd::kWask: tell_wanted_ = true; break;
    case Cmd::kWins: break;  // its header said it all
  }
  return std::nullopt;
}

inline std::optional<Drop> Kcp::handle_push(const Segment& segment) {
  if (!config_.takes_data) return Drop::kWrongWay;
  const auto fresh = receiver_.on_push(segment);
  if (!fresh) {
    // Deviation (prompt): our window has shrunk. Its sender would else repeat this for ever.
    if (fresh.error() == Drop::kNoRoom && config_.mode == Mode::kPrompt) tell_wanted_ = true;
    return fresh.error();
  }
  if (!*fresh) ++counters_.duplicates;
  return std::nullopt;
}

void Kcp::finish_input() {
  sender_.finish_input();
  flush_wanted_ = true;  // acknowledgements, a window that moved, a loss noticed
  if (!readable_raised_ && receiver_.has_next()) {
    readable_raised_ = true;
    raise(Event::kReadable);
  }
  if (receiver_.is_stuck() && !stuck_raised_) {
    stuck_raised_ = true;
    raise(Event::kStuck);
  }
  if (sender_.take_writable()) raise(Event::kWritable);
}

// --- time ---

void Kcp::handle_timeout(Instant at) {
  const Instant now = whole_milliseconds(at);
  if (config_.mode == Mode::kPrompt) return flush(now);
  // ikcp_update
  if (!flush_at_ || std::chrono::abs(now - *flush_at_) >= kClockJump) flush_at_ = now;
  if (now < *flush_at_) return;
  flush_at_ = *flush_at_ + config_.interval;
  if (now >= *flush_at_) flush_at_ = now + config_.interval;
  flush(now);
}

void Kcp::resume(Instant at) {
  sender_.resume(whole_milliseconds(at));
  flush_wanted_ = true;
}

[[gnu::noinline]] void Kcp::flush(Instant now) {
  flush_wanted_ = false;
  AckList& acks = receiver_.acks();
  config_.mode == Mode::kPrompt ? acks.make_needed_ready(receiver_.nxt()) : acks.make_all_ready();
  if (sender_.flush(now)) ask_ready_ = true;
  if (std::exchange(tell_wanted_, false)) tell_ready_ = true;
}

std::optional<Instant> Kcp::next_timeout() const {
  if (config_.mode == Mode::kPrompt) return sender_.next_timeout();
  if (!flush_at_) return Instant{0};
  return is_idle() ? std::nullopt : flush_at_;
}

bool Kcp::is_idle() const { return sender_.is_idle() && receiver_.acks().empty() && !tell_wanted_; }

// --- output ---

[[gnu::flatten]] std::optional<Transmit> Kcp::poll_transmit(Instant at, Bytes slot) {
  const Instant now = whole_milliseconds(at);
  if (config_.mode == Mode::kPrompt && flush_wanted_) flush(now);
  Writer writer(slot);
  if (receiver_.acks().has_ready()) write_acks(writer);
  write_probes(writer);
  if (!is_data_held_) write_data(now, writer);
  if (sender_.take_dead_link()) raise(Event::kDeadLink);
  std::optional<Transmit> out;
  if (writer.size() > 0) out.emplace().size = writer.size();
  return out;
}

// A segment cut for a larger mtu than today's still leaves, alone.
bool Kcp::has_room(const Writer& writer, std::size_t payload_bytes) const {
  const std::size_t bytes = kHeaderBytes + payload_bytes;
  if (bytes > writer.room()) return false;
  return writer.size() == 0 || writer.size() + bytes <= mtu_bytes_;
}

Segment Kcp::header(Cmd cmd) const {
  return {.conv = config_.conv, .cmd = cmd, .wnd = receiver_.window(), .una = receiver_.nxt()};
}

[[gnu::noinline, gnu::flatten]] void Kcp::write_acks(Writer& writer) {
  AckList& acks = receiver_.acks();
  Segment segment = header(Cmd::kAck);
  while (acks.has_ready() && has_room(writer, 0)) {
    const Ack ack = acks.pop();
    segment.sn = ack.sn;
    segment.ts = ack.ts;
    const bool is_mapped = writes_maps_ && ack.sn > receiver_.nxt() && receiver_.has(ack.sn) &&
                           has_room(writer, sizeof(AckMap));
    write_header(writer, segment, is_mapped ? sizeof(AckMap) : 0);
    if (!is_mapped) continue;
    for (const SnBits bits : receiver_.map_before(ack.sn)) writer.u64le(bits);
    acks.pop_row(ack);
  }
}

// Deviation: the reference leaves ts and sn of its last ACK in them; they have no meaning, and ours
// are 0.
void Kcp::write_probes(Writer& writer) {
  if (ask_ready_ && has_room(writer, 0)) {
    write_header(writer, header(Cmd::kWask), 0);
    ask_ready_ = false;
  }
  if (tell_ready_ && has_room(writer, 0)) {
    write_header(writer, header(Cmd::kWins), 0);
    tell_ready_ = false;
  }
}

void Kcp::write_data(Instant now, Writer& writer) {
  while (sender_.has_to_send()) {
    const Sn sn = sender_.next_to_send();
    const OutSegment& out = sender_.segment(sn);
    if (!has_room(writer, out.size)) return;
    Segment segment = header(Cmd::kPush);
    segment.frg = out.frg;
    segment.sn = sn;
    segment.ts = timestamp_of(now);
    const std::size_t size = out.size;
    sender_.sent(now, sn);
    write_header(writer, segment, size);
    sender_.copy_payload(sn, writer.claim(size));
  }
}

std::optional<Kcp::Event> Kcp::poll_event() {
  for (std::size_t i = 0; i < events_.size(); ++i) {
    if (std::exchange(events_[i], false)) return static_cast<Event>(i);
  }
  return std::nullopt;
}

}  // namespace ginnel::kcp

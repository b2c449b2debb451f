#include "node/repair/link_repair.h"

#include <algorithm>

#include "base/timers.h"
#include "node/repair/small_copies.h"
#include "proto/pace/pace.h"
#include "proto/repair/receiver.h"
#include "proto/repair/sender.h"

namespace ginnel::node {

using control::FrameType;

namespace {

Bytes body_of(Bytes frame) { return frame.subspan(control::kFrameHeaderBytes); }

// The body is in its place already. 0: there is none.
std::size_t write_header(FrameType type, std::size_t body_bytes, Bytes out) {
  if (body_bytes == 0) return 0;
  Writer(out).u8(static_cast<std::uint8_t>(type)).u16le(static_cast<std::uint16_t>(body_bytes));
  return control::kFrameHeaderBytes + body_bytes;
}

}  // namespace

static_assert(LinkRepair::kOverheadBytes ==
              control::kFrameHeaderBytes + repair::Sender::kOverheadBytes + 1);

LinkRepair::LinkRepair()
    : copies_(std::make_unique<SmallCopies>()), overhead_max_(repair::ExtraBytes::kShare) {}
LinkRepair::~LinkRepair() = default;

void LinkRepair::set_overhead_max(double share) {
  overhead_max_ = share;
  copies_->set_extra_max(share);
  if (sender_) sender_->set_extra_max(share);
}

pace::Figures LinkRepair::path() const { return pace_ ? pace_->figures() : pace::Figures(); }

double LinkRepair::overhead() const {
  double bytes = lane_bytes_, extra = lane_bytes_extra_;
  if (sender_) {
    bytes += static_cast<double>(sender_->figures().bytes - bytes_before_);
    extra += static_cast<double>(sender_->figures().bytes_extra - extra_before_);
  }
  return bytes > 0 ? extra / bytes : 0;
}

void LinkRepair::count_anew() {
  saved_ -= saved();
  lane_bytes_ = lane_bytes_extra_ = 0;
  if (!sender_) return;
  bytes_before_ = sender_->figures().bytes;
  extra_before_ = sender_->figures().bytes_extra;
}

std::uint64_t LinkRepair::saved() const {
  return saved_ + (sender_ ? sender_->figures().saved : 0);
}

// The other end may remember the numbers of an earlier session, so they begin with the time: later
// ones, as long as no more than 250 packets go in a millisecond.
pace::Pace& LinkRepair::pace(Instant now, std::optional<Nanoseconds> round_trip) {
  const auto first = static_cast<pace::Number>(std::max(now - Instant{}, Nanoseconds(4us)) / 4us);
  if (!pace_) pace_ = std::make_unique<pace::Pace>(round_trip, first);
  return *pace_;
}

void LinkRepair::begin_sending(Instant now, std::optional<Nanoseconds> round_trip, double loss,
                               const pace::Known& known) {
  if (is_sending()) return;
  pace(now, round_trip).assume_loss(loss);
  pace_->take_over(now, known);
  is_sending_ = true;
  last_push_ = now;
}

void LinkRepair::take_over(Instant now, const pace::Known& known) { pace_->take_over(now, known); }

// Also when the path has become smaller than a packet that waits: programs send smaller ones then,
// and those that are lost once more.
void LinkRepair::renew_sender() {
  saved_ = saved();
  bytes_before_ = extra_before_ = 0;
  run_ = static_cast<std::uint8_t>((run_ + 1) % repair::Frame::kRuns);
  sender_ = std::make_unique<repair::Sender>(run_, least_room(Way::kOut));
  sender_->set_extra_max(overhead_max_);
}

void LinkRepair::rest() {
  saved_ = saved();
  sender_.reset();
  may_send_.reset();
  lanes_may_.reset();
  lanes_have_more_until_ = {};
  lane_bytes_ = lane_bytes_extra_ = 0;
  copies_->clear();
}

bool LinkRepair::push(Instant now, ConstBytes packet) {
  last_push_ = now;
  if (!sender_) renew_sender();
  return sender_->push(now, packet);
}

// --- sending

std::size_t LinkRepair::poll(Instant now, Bytes out, std::size_t overhead_bytes, bool holds_bulk) {
  may_send_.reset();
  waits_for_pace_ = false;
  if (!pace_ || out.size() < control::kFrameHeaderBytes + pace::Receipt::kBytesMax) return 0;
  if (is_sending_) pace_->set_packet_bytes(out.size());
  if (const auto due = pace_->next_receipt(); due && *due <= now) {
    return write_header(FrameType::kReceipt, pace_->write_receipt(now, body_of(out)), out);
  }
  if (pace_->wants_probe()) return poll_probe(now, out, overhead_bytes);
  if (const auto copy = copies_->next(); copy && *copy <= now) {
    if (const std::size_t size = poll_copy(now, out, overhead_bytes)) return size;
  }
  if (!sender_ || !sender_->has_packet(now)) return 0;
  const bool is_urgent = sender_->is_urgent(now) && pace_->may_send_urgent();
  if (!is_urgent && (holds_bulk || !may_send(now, may_send_))) {
    waits_for_pace_ = true;
    return 0;
  }
  const pace::Number number = pace_->next_number();
  const std::size_t body = sender_->write(now, number, body_of(out));
  if (body == 0 && sender_->has_packet(now)) renew_sender();
  return numbered(now, number, body, out, overhead_bytes);
}

bool LinkRepair::may_send(Instant now, std::optional<Instant>& at) const {
  at = pace_->next_send(now);
  const bool may = at && *at <= now;
  if (may) at.reset();
  return may;
}

pace::Share LinkRepair::share(Instant now) {
  const pace::Figures path = pace_->figures();
  const double seconds = std::chrono::duration<double>(path.usual_trip).count();
  return {.for_bulk = may_send(now, lanes_may_),
          .for_prompt = pace_->may_send_urgent(),
          .path_bytes = static_cast<std::uint32_t>(std::min(path.rate * seconds, 1e9))};
}

std::size_t LinkRepair::number(Instant now, std::size_t size, bool lanes_have_more,
                               std::size_t overhead_bytes, Bytes out) {
  last_push_ = now;
  lanes_have_more_until_ = lanes_have_more ? now + 1s : now;
  const pace::Figures path = pace_->figures();
  copies_->add(now, ConstBytes(out).first(size), copy_gauge_.copies(now, path));
  lane_bytes_ += static_cast<double>(size) * (1 - path.loss);
  lane_bytes_extra_ += static_cast<double>(size) * path.loss;
  return add_number(now, size, overhead_bytes, out);
}

// False: the rate at which packets arrive is that of the programs, not of the path.
bool LinkRepair::has_more(Instant now) const {
  return now < lanes_have_more_until_ || (sender_ && sender_->has_packet(now));
}

std::size_t LinkRepair::add_number(Instant now, std::size_t size, std::size_t overhead_bytes,
                                   Bytes out) {
  const pace::Number number = pace_->next_number();
  const Bytes frame = out.subspan(size);
  Writer w(body_of(frame));
  w.u32le(static_cast<std::uint32_t>(number));
  const std::size_t all = size + write_header(FrameType::kNumbered, w.size(), frame);
  pace_->sent(now, number, all + overhead_bytes, !has_more(now));
  return all;
}

std::size_t LinkRepair::poll_copy(Instant now, Bytes out, std::size_t overhead_bytes) {
  const ByteVector frames = copies_->take(now);
  if (frames.size() + kNumberedBytes > out.size() || !pace_->may_send_urgent()) return 0;
  std::ranges::copy(frames, out.begin());
  lane_bytes_extra_ += static_cast<double>(frames.size());
  return add_number(now, frames.size(), overhead_bytes, out);
}

std::size_t LinkRepair::poll_probe(Instant now, Bytes out, std::size_t overhead_bytes) {
  const pace::Number number = pace_->next_number();
  const std::size_t size = sender_ ? sender_->write_probe(now, number, body_of(out)) : 0;
  if (size > 0) return numbered(now, number, size, out, overhead_bytes);
  return add_number(now, 0, overhead_bytes, out);
}

std::size_t LinkRepair::numbered(Instant now, pace::Number number, std::size_t body, Bytes out,
                                 std::size_t overhead_bytes) {
  const std::size_t frame = write_header(FrameType::kRepaired, body, out);
  if (frame > 0) pace_->sent(now, number, frame + overhead_bytes, !has_more(now));
  return frame;
}

// What became of the packets, and what the path is like now.
void LinkRepair::settle(Instant now) {
  while (const auto note = pace_->poll_note()) {
    if (sender_) sender_->handle_note(*note);
  }
  while (const auto outcome = pace_->poll_outcome()) {
    if (sender_) sender_->handle(now, *outcome);
  }
  const pace::Figures path = pace_->figures();
  if (sender_)
    sender_->set_path({path.rate, pace_->usual_trip(), path.loss, path.link_loss, path.burst,
                       copy_gauge_.copies(now, path)});
  pace_->set_fixed_rate(sender_ && sender_->has_datagram_flow(now));
  if (receiver_) receiver_->set_round_trip(pace_->usual_trip());
}

// --- room

std::size_t LinkRepair::room(Way way) const {
  if (way == Way::kOut) return sender_ ? sender_->room() : least_room(way);
  return receiver_ ? receiver_->room() : least_room(way);
}

bool LinkRepair::wants_room(Instant now, Way way) const {
  if (now < asks_for_room_[static_cast<std::size_t>(way)]) return false;
  return way == Way::kOut ? sender_ && sender_->wants_room() : receiver_ && receiver_->wants_room();
}

void LinkRepair::offer_room(Instant now, Way way, std::size_t packets) {
  if (packets <= room(way)) asks_for_room_[static_cast<std::size_t>(way)] = now + 1s;
  way == Way::kOut ? sender_->raise_room(packets) : receiver_->raise_room(packets);
}

void LinkRepair::shrink() {
  if (sender_) sender_->shrink_to(least_room(Way::kOut));
}

// --- receiving

void LinkRepair::handle_frame(Instant now, const control::Frame& frame, const Deliver& deliver) {
  if (frame.type != FrameType::kReceipt) last_numbered_ = now;
  if (frame.type == FrameType::kRepaired) return take_repaired(now, frame.body, deliver);
  if (frame.type == FrameType::kNumbered) {
    Reader r(frame.body);
    const std::uint32_t number = r.u32le();
    if (r.finished()) pace(now).received(now, number);
    return;
  }
  if (pace_ && pace_->handle_receipt(now, frame.body)) settle(now);
}

// The numbers of one sender are close to each other. With others it has begun anew, since its
// session had ended, and so its flows are other ones.
void LinkRepair::note_number(std::uint32_t number) {
  const auto step = static_cast<std::int32_t>(number - std::exchange(last_number_, number));
  constexpr std::int32_t kNear = 2 * pace::Flight::kPacketsMax;
  if (!receiver_ || step > kNear || step < -kNear)
    receiver_ = std::make_unique<repair::Receiver>(room(Way::kIn));
}

void LinkRepair::take_repaired(Instant now, ConstBytes body, const Deliver& deliver) {
  const auto frame = repair::Frame::parse(body);
  if (!frame) return;
  note_number(frame->number);
  last_arrival_ = now;
  if (const auto got = receiver_->receive(now, *frame)) {
    pace(now).received(now, got->number);
    while (const auto note = receiver_->poll_note()) pace(now).tell(*note);
    if (!got->packet.empty()) deliver(got->packet);
  }
  pass_on_waiting(deliver);
}

void LinkRepair::pass_on_waiting(const Deliver& deliver) {
  for (ConstBytes next = receiver_->poll(); !next.empty(); next = receiver_->poll()) deliver(next);
}

// --- time

std::optional<Instant> LinkRepair::next_timeout() const {
  std::optional<Instant> out = earlier(earlier(may_send_, lanes_may_), copies_->next());
  if (pace_) out = earlier(out, earlier(pace_->next_timeout(), pace_->next_receipt()));
  // What is due already waits for the pace, which has its own time.
  if (sender_ && !waits_for_pace_) out = earlier(out, sender_->next_timeout());
  if (receiver_) out = earlier(out, earlier(receiver_->next_timeout(), last_arrival_ + kIdle));
  return out;
}

void LinkRepair::handle_timeout(Instant now, const Deliver& deliver) {
  if (receiver_) {
    do {  // one hole of each flow at a time
      receiver_->handle_timeout(now);
      pass_on_waiting(deliver);
    } while (receiver_->next_timeout() && *receiver_->next_timeout() <= now);
    if (now - last_arrival_ >= kIdle) receiver_.reset();
  }
  // Whoever still waits asks again.
  for (auto* may : {&may_send_, &lanes_may_}) {
    if (*may && **may <= now) may->reset();
  }
  if (!pace_) return;
  if (const auto due = pace_->next_timeout(); due && *due <= now) pace_->handle_timeout(now);
  settle(now);
}

void LinkRepair::excuse_losses(Instant until) {
  if (pace_) pace_->excuse_losses(until);
}

void LinkRepair::restart(Instant now) {
  if (!pace_) return;
  pace_->restart(now);
  copy_gauge_ = {};
  settle(now);
}

}  // namespace ginnel::node

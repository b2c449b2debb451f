#include "proto/repair/sender.h"

#include <algorithm>

namespace ginnel::repair {
namespace {

using pace::seconds;

constexpr std::size_t kNumbers = pace::Flight::kPacketsMax;
constexpr Nanoseconds kPatience = 30s;
constexpr Nanoseconds kBehindMax = 2s;  // beyond the longest wait that a queue is made for
// Receipts may be forged, to make us flood somebody else.
constexpr int kRepeatsMax = 12;
constexpr int kProbesMax = 2;
// After so many bytes of thin flows in a row, the others send a third as much.
constexpr std::size_t kThinRowBytes = 4500;
constexpr std::size_t kThinTimes = 3;
constexpr Nanoseconds kSilence = 15s;
// A packet that is lost again and again goes out twice where the loss is above this.
constexpr double kLossHigh = 0.02;
// A coded packet may still bring back what is lost as long as it is in the window, but a repetition
// should not wait long for that.
constexpr Nanoseconds kCodeSlack = 8ms;
constexpr int kCodeWaits = 4;  // a part of the round trip

bool is_due(Instant now, const auto& waiting) {
  return !waiting.empty() && waiting.front().at <= now;
}

}  // namespace

Sender::Sender(std::uint8_t run, std::size_t room)
    : run_(run % Frame::kRuns), room_(room), store_(room) {}

void Sender::raise_room(std::size_t room) {
  room_ = std::clamp(room, room_, kPacketsMax);
  store_.raise_limit(room_);
}

void Sender::shrink_to(std::size_t room) {
  if (room_ <= room || store_.size() > 0) return;
  room_ = room;
  store_ = PacketStore<Meta>(room_);
  coded_ = {};
  set_path(path_);
}

// TCP waits a round trip for a repetition, and two if that is lost, too.
QueueControl::Times Sender::times_for(Order order) const {
  const bool waits = order == Order::kPatient && path_.loss >= kLossNoticed;
  return {path_.round_trip, waits ? path_.round_trip * 3 / 2 : 0ns};
}

// A code costs more bytes than repetitions. It is worth them until TCP's window has grown so far
// that it can wait for these: it takes a longer round trip for a full path, and its host may allow
// it no larger window.
bool Sender::needs_code(std::uint16_t flow) const {
  return coded_.helps() && !flows_[flow].control.has_spare();
}

std::size_t Sender::write(Instant now, pace::Number number, Bytes out) {
  repeat_late(now);
  release_acks(now);
  if (!extra_.has_room(now)) {
    coded_.skip(now);
  } else if (chosen_ == kNoSlot) {
    const std::size_t size = coded_.write(now, static_cast<std::uint32_t>(number), run_, out);
    figures_.coded += size > 0;
    figures_.bytes_extra += size;
    extra_.take(size);
    if (size > 0) return size;
  }
  if (chosen_ == kNoSlot) chosen_ = next_slot(now);
  if (chosen_ == kNoSlot) return 0;
  const std::size_t size = transmit(now, number, chosen_, out);
  if (size > 0) chosen_ = kNoSlot;
  return size;
}

// The caller's use of the slot passes to the number.
Slot Sender::next_slot(Instant now) {
  if (thin_row_ < kThinRowBytes) {
    if (const Slot thin = next_thin(now); thin != kNoSlot) return thin;
  }
  const Slot thick = next_thick(now);
  const std::size_t paid = thick == kNoSlot ? thin_row_ : kThinTimes * store_.packet(thick).size();
  thin_row_ -= std::min(thin_row_, paid);
  return thick != kNoSlot ? thick : next_thin(now);
}

Slot Sender::next_thin(Instant now) {
  Slot out = kNoSlot;
  for (std::size_t stage = 0; stage < kStages && out == kNoSlot; ++stage)
    out = next_copy(now, copies_[stage]);
  if (out == kNoSlot && !urgent_.empty()) {
    out = urgent_.pop();
    const Meta& meta = store_.meta(out);
    Flow& flow = flows_[meta.flow];
    flow.urgent -= !meta.is_placed && !meta.is_plain_ack;
    if (flow.ack == out) flow.ack = kNoSlot, flow.acked_at = now;
  }
  if (out != kNoSlot) thin_row_ += store_.packet(out).size();
  return out;
}

Slot Sender::next_thick(Instant now) {
  if (const Slot copy = next_copy(now, copies_.back()); copy != kNoSlot) return copy;
  while (!repeat_.empty()) {
    const Slot slot = repeat_.pop();
    if (!is_there(slot)) return slot;
    release(slot);
  }
  return next_of_flows(now);
}

Slot Sender::next_copy(Instant now, Fifo<Copy>& stage) {
  while (is_due(now, stage)) {
    const Slot slot = stage.pop().slot;
    // Where nothing else of it is under way, it is no copy any more.
    const bool is_wanted = store_.meta(slot).under_way == 0 || extra_.has_room(now);
    if (is_wanted && !is_there(slot)) {
      ++figures_.copied;
      extra_.take(store_.packet(slot).size());
      return slot;
    }
    release(slot);
  }
  return kNoSlot;
}

Slot Sender::next_of_flows(Instant now) {
  while (const auto flow = queues_.next()) {
    if (flows_[*flow].urgent > 0) break;  // its earlier packets go first
    const FlowQueues::Item item = queues_.pop(*flow);
    light_waiting_ -= store_.meta(item.slot).is_light;
    if (!slows_down(now, item.slot)) return item.slot;
    queues_.give_back(*flow, item.bytes);
    release(item.slot);
    ++figures_.dropped;
  }
  return kNoSlot;
}

// True: the packet is to be dropped.
bool Sender::slows_down(Instant now, Slot slot) {
  const Meta& meta = store_.meta(slot);
  const bool has_more = queues_.bytes(meta.flow) > 0;
  const QueueControl::Times times = times_for(meta.order);
  // Only TCP is sure to slow down. Others' packets are worth nothing after such a wait.
  if (meta.order != Order::kPatient && has_more && now - meta.pushed > times.longest()) return true;
  // The path has become far slower. TCP would take this queue for its round trip, and then wait
  // twice as long after each loss.
  const bool is_far_behind = static_cast<double>(queues_.bytes(meta.flow)) >
                             path_.rate * seconds(times.longest() + kBehindMax / 2);
  if (is_far_behind && now - meta.pushed > times.longest() + kBehindMax) return true;
  if (!flows_[meta.flow].control.pop(now, now - meta.pushed, has_more, times)) return false;
  if (!mark_congestion(store_.packet(slot))) return true;
  ++figures_.marked;
  return false;
}

std::size_t Sender::transmit(Instant now, pace::Number number, Slot slot, Bytes out) {
  Meta& meta = store_.meta(slot);
  const Bytes packet = store_.packet(slot);
  if (out.size() < Frame::kHeaderBytes + packet.size()) return 0;
  const bool is_first = !meta.is_placed;
  if (is_first) {
    Flow& flow = flows_[meta.flow];
    meta.place = flow.next_place;
    flow.next_place = (meta.place + 1) % Frame::kPlaces;
    // Places begin anew, so a very old one would soon lie ahead.
    if ((meta.place - flow.arrived_until) % Frame::kPlaces > Frame::kPlaces / 2)
      flow.arrived_until = (meta.place - Frame::kPlaces / 4) % Frame::kPlaces;
    meta.is_placed = true;
    meta.first = static_cast<std::uint16_t>(number);
    if (meta.is_thin) meta.copies = Copies(extra_.copies());
    ++figures_.packets;
    figures_.bytes += packet.size();
    extra_.add(packet.size());
  } else {
    figures_.bytes_extra += packet.size();
  }
  const Frame frame{
      static_cast<std::uint32_t>(number), meta.flow, run_, meta.order, meta.place, packet};
  const std::size_t size = frame.write(out);
  if (is_first && meta.order == Order::kPatient && !extra_.is_off() && needs_code(meta.flow))
    coded_.add(now, frame, slot, !meta.is_thin);
  if (numbers_.empty()) numbers_.assign(kNumbers, kNoSlot);
  numbers_[number % kNumbers] = slot;
  last_number_ = number;
  if (!unanswered_since_) unanswered_since_ = now;
  ++meta.under_way;
  plan_copy(now, slot);
  return size;
}

void Sender::handle_note(std::uint32_t bits) {
  const Note note = Note::read(bits);
  if (note.is_all_before) {
    Flow& flow = flows_[note.flow];
    const std::uint32_t behind = (flow.next_place - note.place) % Note::kPlaces;
    if (behind <= kPacketsMax) flow.arrived_until = (flow.next_place - behind) % Frame::kPlaces;
    return;
  }
  const Slot slot = coded_.slot_of(note.flow, note.place);
  if (slot == kNoSlot || store_.meta(slot).uses == 0) return;
  Meta& meta = store_.meta(slot);
  if (!meta.is_placed || meta.flow != note.flow || meta.place % Note::kPlaces != note.place) return;
  if (meta.has_arrived) return;
  ++figures_.saved;
  extra_.give_back(store_.packet(slot).size());
  meta.has_arrived = meta.has_lost = true;
}

// At the other end, or worth nothing there.
bool Sender::is_there(Slot slot) {
  const Meta& meta = store_.meta(slot);
  if (meta.is_plain_ack && meta.is_placed && (!is_last(meta) || flows_[meta.flow].ack != kNoSlot))
    return true;
  const std::uint32_t ahead = (flows_[meta.flow].arrived_until - meta.place) % Frame::kPlaces;
  return meta.has_arrived || (ahead > 0 && ahead <= kPacketsMax);
}

void Sender::repeat_late(Instant now) {
  while (is_due(now, late_)) {
    const Copy late = late_.pop();
    if (is_there(late.slot)) {
      release(late.slot);
    } else {
      ++figures_.repeated;
      store_.meta(late.slot).copies = Copies(path_.loss >= kLossNoticed ? 1 : 0);
      repeat_.push(late.slot);
    }
  }
}

void Sender::plan_copy(Instant now, Slot slot) {
  Meta& meta = store_.meta(slot);
  if (meta.copies.empty()) return;
  ++meta.uses;
  const std::size_t stage = meta.copies.plan_next();
  (meta.is_thin ? copies_[stage] : copies_.back()).push({now + kCopyGaps[stage], slot});
}

// TCP has sent its packets anew by then.
bool Sender::nobody_answers(Instant now) const {
  return unanswered_since_ && now - *unanswered_since_ > kSilence;
}

void Sender::forget_packets() {
  figures_.given_up += store_.size();
  store_ = PacketStore<Meta>(room_);
  urgent_ = {};
  repeat_ = {};
  acks_ = late_ = {};
  copies_ = {};
  coded_ = {};
  queues_ = {};
  light_waiting_ = 0;
  numbers_.clear();
  chosen_ = kNoSlot;
  for (Flow& flow : flows_) {
    flow.ack = kNoSlot;
    flow.urgent = 0;
    // So far ahead that the receiver waits for none of them.
    if (!has_forgotten_) flow.next_place = (flow.next_place + kPacketsMax) % Frame::kPlaces;
  }
  has_forgotten_ = true;
  unanswered_since_.reset();
}

void Sender::handle(Instant now, const pace::Outcome& outcome) {
  if (!outcome.is_lost) {
    unanswered_since_.reset();
    has_forgotten_ = false;
  }
  if (numbers_.empty()) return;
  Slot& of = numbers_[outcome.number % kNumbers];
  const Slot slot = std::exchange(of, kNoSlot);
  if (slot == kNoSlot) return;
  Meta& meta = store_.meta(slot);
  --meta.under_way;
  const bool was_saved = meta.is_saved();
  meta.has_arrived |= !outcome.is_lost;
  meta.has_lost |= outcome.is_lost && meta.first == static_cast<std::uint16_t>(outcome.number);
  figures_.lost += outcome.is_lost;
  figures_.saved += meta.is_saved() && !was_saved;
  // Its only use: nothing else of it is under way or planned.
  if (!meta.has_arrived && meta.uses == 1) return repeat(now, slot);
  release(slot);
}

void Sender::repeat(Instant now, Slot slot) {
  Meta& meta = store_.meta(slot);
  if (!is_worth_repeating(now, meta)) {
    if (!meta.is_plain_ack) ++figures_.given_up;
    return release(slot);
  }
  if (!meta.is_thin && meta.repeats == 0 && needs_code(meta.flow) && coded_.has(meta.flow)) {
    meta.repeats = 1;
    const auto codes = std::min(SourceWindow::kPlaces * kPacketBytesMax / std::max(path_.rate, 1e5),
                                seconds(path_.round_trip) / kCodeWaits);
    late_.push({now + kCodeSlack + Nanoseconds(static_cast<std::int64_t>(codes * 1e9)), slot});
    return;
  }
  ++figures_.repeated;
  meta.repeats = static_cast<std::uint8_t>(std::min(meta.repeats + 1, kRepeatsMax));
  if (meta.is_thin) {
    meta.copies = Copies(extra_.copies());
  } else if (needs_copy(meta)) {
    meta.copies = Copies(1);
  }
  (meta.is_thin ? urgent_ : repeat_).push(slot);
}

// Of a thick flow's packet that is repeated. While a round trip of TCP's packets waits here, the
// path stays busy if it is lost once more.
bool Sender::needs_copy(const Meta& meta) const {
  const auto waiting = static_cast<double>(queues_.bytes(meta.flow));
  const bool can_wait =
      meta.order == Order::kPatient && waiting > path_.rate * seconds(path_.round_trip);
  return path_.loss > kLossHigh && meta.repeats > (can_wait ? 2 : 1);
}

bool Sender::is_last(const Meta& meta) const {
  return flows_[meta.flow].next_place == (meta.place + 1) % Frame::kPlaces;
}

bool Sender::is_worth_repeating(Instant now, const Meta& meta) const {
  if (meta.repeats >= kRepeatsMax) return false;
  if (meta.is_plain_ack) return is_last(meta);  // a later one says more
  const Nanoseconds age = now - meta.pushed;
  return age < (meta.order == Order::kPatient ? kPatience : path_.round_trip * 5 / 2 + 50ms);
}

void Sender::release(Slot slot) {
  if (--store_.meta(slot).uses == 0) store_.remove(slot);
}

std::size_t Sender::write_probe(Instant now, pace::Number number, Bytes out) {
  const Slot slot = numbers_.empty() ? kNoSlot : numbers_[last_number_ % kNumbers];
  if (slot == kNoSlot || store_.meta(slot).probes >= kProbesMax) return 0;
  ++store_.meta(slot).probes;
  ++store_.meta(slot).uses;
  const std::size_t size = transmit(now, number, slot, out);
  if (size == 0) release(slot);
  return size;
}

bool Sender::has_packet(Instant now) const {
  if (is_due(now, late_) || is_due(now, copies_.back())) return true;
  if (const auto due = coded_.next_timeout(); due && *due <= now) return true;
  return chosen_ != kNoSlot || is_urgent(now) || !repeat_.empty() || !queues_.empty();
}

bool Sender::is_urgent(Instant now) const {
  return !urgent_.empty() || is_due(now, acks_) ||
         std::any_of(copies_.begin(), copies_.begin() + kStages,
                     [&](const Fifo<Copy>& stage) { return is_due(now, stage); });
}

std::optional<Instant> Sender::next_timeout() const {
  std::optional<Instant> out;
  if (!acks_.empty()) out = acks_.front().at;
  for (const Fifo<Copy>& stage : copies_) {
    if (!stage.empty() && (!out || stage.front().at < *out)) out = stage.front().at;
  }
  if (!late_.empty() && (!out || late_.front().at < *out)) out = late_.front().at;
  if (const auto due = coded_.next_timeout(); due && (!out || *due < *out)) out = due;
  return out;
}

}  // namespace ginnel::repair

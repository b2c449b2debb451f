#include "proto/repair/receiver.h"

#include <algorithm>

namespace ginnel::repair {
namespace {

// Further ahead nothing can be held: the flow begins anew there.
constexpr std::uint32_t kAheadMax = Receiver::kWaitingMax;
// The first packets of a flow may be lost or overtaken: so many before the first one that
// comes are still taken.
constexpr std::uint32_t kBeforeFirst = 256;
constexpr std::uint32_t kPlaceMask = Frame::kPlaces - 1;
// A repetition takes a round trip from the moment at which the loss is seen, and that takes up to
// 10 ms.
constexpr Nanoseconds kSlack = 15ms;
// A packet of this size is of a thick flow, for which coded packets may come.
constexpr std::size_t kThickBytes = 1000;
// More datagrams at once would overflow the buffer of the program that gets them (Linux: 208 KB
// with its own overhead, some 90 packets).
constexpr std::uint32_t kBriefBytes = 48 * 1024;
constexpr std::uint64_t kTellAgain = 16;
constexpr int kPatientTrips = 6;
constexpr Nanoseconds kPatientMin = 400ms;
constexpr Nanoseconds kPatientMax = 5s;

constexpr std::uint32_t distance(std::uint32_t from, std::uint32_t to) {
  return (to - from) & kPlaceMask;
}
constexpr std::uint32_t after(std::uint32_t place, std::uint32_t by = 1) {
  return (place + by) & kPlaceMask;
}

}  // namespace

Receiver::Receiver(std::size_t waiting_max)
    : waiting_max_(std::min(waiting_max, kWaitingMax)), store_(waiting_max_) {}

bool Receiver::wants_room() const {
  return waiting_max_ < kWaitingMax && (store_.size() > waiting_max_ / 2 || lacks_decoder_);
}

void Receiver::raise_room(std::size_t waiting_max) {
  waiting_max_ = std::clamp(waiting_max, waiting_max_, kWaitingMax);
  store_.raise_limit(waiting_max_);
}

Nanoseconds Receiver::patience(Order order) const {
  if (order != Order::kPatient) return round_trip_ * 3 / 2 + kSlack;
  return std::clamp(round_trip_ * kPatientTrips, kPatientMin, kPatientMax);
}

Result<Receiver::Got, Drop> Receiver::receive(Instant now, ConstBytes body) {
  const auto frame = Frame::parse(body);
  if (!frame) return Fail(frame.error());
  return receive(now, *frame);
}

Result<Receiver::Got, Drop> Receiver::receive(Instant now, const Frame& frame) {
  // Any number of runs may have passed unseen, so only the packet's number says which is later.
  const bool is_newest = !run_ || static_cast<std::int32_t>(frame.number - newest_) > 0;
  if (run_ != frame.run && !is_newest) return Fail(Drop::kOldRun);
  if (run_ != frame.run) begin_run(frame.run);
  if (is_newest) newest_ = frame.number;
  if (frame.order == Order::kCoded) {
    note_for_code(now, frame);
    return Got{.number = frame.number};
  }
  const auto got = take(now, frame);
  if (got && frame.order == Order::kPatient) note_for_code(now, frame);
  return got;
}

Result<Receiver::Got, Drop> Receiver::take(Instant now, const Frame& frame) {
  Flow& flow = flows_[frame.flow];
  if (!flow.is_known) {
    flow.is_known = true;
    flow.next = frame.place;
    add_gap(frame.flow, after(frame.place, kPlaceMask + 1 - kBeforeFirst), kBeforeFirst);
  }
  const std::uint32_t ahead = distance(flow.next, frame.place);
  if (ahead > Frame::kPlaces / 2) return take_late(frame);
  if (ahead > 0) return take_early(now, frame, ahead);
  if (flow.is_ready) return refuse_duplicate(frame);  // it waits for poll() already
  advance(frame.flow, after(frame.place));
  ++figures_.packets;
  return Got{frame.number, frame.packet};
}

// Another sender: its flows and places mean something else.
void Receiver::begin_run(std::uint8_t run) {
  store_ = PacketStore<Meta>(waiting_max_);
  waiting_.clear();
  given_ = kNoSlot;
  next_expiry_.reset();
  open_.clear();
  ready_.clear();
  flows_ = {};
  gaps_ = {};
  decoders_ = {};
  run_ = run;
}

Result<Receiver::Got, Drop> Receiver::take_late(const Frame& frame) {
  if (fills_gap(frame.flow, frame.place)) {
    ++figures_.packets;
    return Got{frame.number, frame.packet};
  }
  return refuse_duplicate(frame);
}

// Where receipts were lost for a while the sender believes that much is missing, and would go on to
// repeat it.
Result<Receiver::Got, Drop> Receiver::refuse_duplicate(const Frame& frame) {
  ++figures_.duplicates;
  Flow& flow = flows_[frame.flow];
  // Again after a while: what was told may be lost.
  const bool is_news = flow.told != flow.next || figures_.duplicates % kTellAgain == 0;
  if (frame.order == Order::kPatient && is_news) {
    flow.told = flow.next;
    notes_.push(Note{frame.flow, true, flow.next}.bits());
  }
  return Got{.number = frame.number};
}

Result<Receiver::Got, Drop> Receiver::take_early(Instant now, const Frame& frame,
                                                 std::uint32_t ahead) {
  if (ahead >= kAheadMax) {
    if (flows_[frame.flow].waiting > 0) return refuse_for_room(frame.flow);
    flows_[frame.flow].next = after(frame.place);
    ++figures_.packets;
    return Got{frame.number, frame.packet};
  }
  if (is_waiting(frame.flow, frame.place)) return refuse_duplicate(frame);
  const bool is_loose = frame.order == Order::kLoose || frame.packet.size() > store_.kBytesMax;
  if (is_loose && flows_[frame.flow].waiting == 0) {
    add_gap(frame.flow, flows_[frame.flow].next, ahead);
    flows_[frame.flow].next = after(frame.place);
  } else if (!hold(now, frame, is_loose)) {
    return refuse_for_room(frame.flow);
  }
  if (!is_loose) {
    ++figures_.waited;
    return Got{.number = frame.number};
  }
  ++figures_.packets;
  return Got{frame.number, frame.packet};
}

// What waits was confirmed, and does not come again. So it is passed on to make room.
Result<Receiver::Got, Drop> Receiver::refuse_for_room(std::uint16_t flow) {
  give_up_hole(flow);
  ++figures_.dropped;
  return Fail(Drop::kNoRoom);
}

// False: no room.
bool Receiver::hold(Instant now, const Frame& frame, bool is_passed_on) {
  const Slot slot = store_.add(is_passed_on ? ConstBytes() : frame.packet);
  if (slot == kNoSlot) return false;
  store_.meta(slot) = {frame.place, frame.flow, frame.order, is_passed_on, now};
  waiting_.emplace(key(frame.flow, frame.place), slot);
  Flow& flow = flows_[frame.flow];
  if (flow.waiting++ == 0) {
    flow.expires = now + patience(frame.order);
    expect(flow.expires);
  }
  if (!flow.is_open) open_.push_back(frame.flow);
  flow.is_open = true;
  flow.bytes += static_cast<std::uint32_t>(store_.packet(slot).size());
  if (frame.order == Order::kBrief && flow.bytes > kBriefBytes) give_up_hole(frame.flow);
  return true;
}

void Receiver::expect(Instant expiry) {
  next_expiry_ = next_expiry_ ? std::min(*next_expiry_, expiry) : expiry;
}

// `place` comes next now. What waits there is for poll(); behind another hole the wait goes on.
void Receiver::advance(std::uint16_t id, std::uint32_t place) {
  Flow& flow = flows_[id];
  flow.next = place;
  if (flow.waiting == 0) return;
  const Meta& first = store_.meta(first_waiting(id));
  if (first.place == place) {
    if (!flow.is_ready) ready_.push_back(id);
    flow.is_ready = true;
    return;
  }
  flow.expires = first.at + patience(first.order);
  expect(flow.expires);
}

ConstBytes Receiver::poll() {
  if (given_ != kNoSlot) store_.remove(given_);
  given_ = kNoSlot;
  while (!ready_.empty()) {
    const std::uint16_t id = ready_.back();
    Flow& flow = flows_[id];
    const Slot slot = first_waiting(id);
    GINNEL_ASSERT(store_.meta(slot).place == flow.next);
    ready_.pop_back();
    flow.is_ready = false;
    forget(slot);
    advance(id, after(flow.next));
    if (store_.meta(slot).is_passed_on) {
      store_.remove(slot);
      continue;
    }
    given_ = slot;
    ++figures_.packets;
    return store_.packet(slot);
  }
  return {};
}

// What is missing before the first packet that waits will not be waited for any longer.
void Receiver::give_up_hole(std::uint16_t id) {
  Flow& flow = flows_[id];
  if (flow.waiting == 0 || flow.is_ready) return;
  ++figures_.holes;
  const std::uint32_t first = store_.meta(first_waiting(id)).place;
  add_gap(id, flow.next, distance(flow.next, first));
  advance(id, first);
}

void Receiver::handle_timeout(Instant now) {
  if (!next_expiry_ || *next_expiry_ > now) return;
  next_expiry_.reset();
  std::erase_if(open_, [&](std::uint16_t id) {
    Flow& flow = flows_[id];
    flow.is_open = flow.waiting > 0;
    if (flow.is_open && !flow.is_ready && flow.expires <= now) give_up_hole(id);
    if (flow.is_open && !flow.is_ready) expect(flow.expires);
    return !flow.is_open;
  });
}

void Receiver::note_for_code(Instant now, const Frame& frame) {
  const bool is_coded = frame.order == Order::kCoded;
  const bool is_thick = !is_coded && frame.packet.size() >= kThickBytes;
  const std::size_t allowed = waiting_max_ / SourceWindow::kPlaces;
  Decoder* const decoder = decoders_.use(frame.flow, is_thick ? allowed : 0);
  lacks_decoder_ = decoder == nullptr && is_thick && allowed < kDecoders;
  if (decoder == nullptr) return;
  if (is_coded) {
    decoder->add_coded(frame);
  } else {
    decoder->add(frame.place, frame.packet);
  }
  take_recovered(now, frame.flow, *decoder);
}

void Receiver::take_recovered(Instant now, std::uint16_t id, Decoder& decoder) {
  while (const auto source = decoder.poll()) {
    Flow& flow = flows_[id];
    const std::uint32_t ahead = distance(flow.next, source->place);
    if (!flow.is_known || ahead >= kAheadMax) continue;
    if (is_waiting(id, source->place)) continue;
    const Frame frame{0, id, 0, Order::kPatient, source->place, source->packet};
    if (!hold(now, frame, false)) return;
    notes_.push(Note{id, false, source->place}.bits());
    ++figures_.recovered;
    if (ahead == 0) advance(id, flow.next);
  }
}

std::optional<std::uint32_t> Receiver::poll_note() {
  if (notes_.empty()) return std::nullopt;
  return notes_.pop();
}

bool Receiver::fills_gap(std::uint16_t flow, std::uint32_t place) {
  for (Gap& gap : gaps_) {
    const std::uint32_t at = distance(gap.first, place);
    if (gap.flow != flow || at >= gap.size) continue;
    const std::uint32_t behind = gap.size - at - 1;
    gap.size = at;
    if (behind > 0) add_gap(flow, after(place), behind);
    return true;
  }
  return false;
}

void Receiver::add_gap(std::uint16_t flow, std::uint32_t first, std::uint32_t size) {
  gaps_[gaps_used_++ % kGaps] = {flow, first, size};
}

// By flow, then by place.
std::uint64_t Receiver::key(std::uint16_t flow, std::uint32_t place) {
  return std::uint64_t{flow} * Frame::kPlaces + place;
}

// From the place that comes next; only if something waits. Places begin anew at 0.
Slot Receiver::first_waiting(std::uint16_t flow) const {
  auto at = waiting_.lower_bound(key(flow, flows_[flow].next));
  if (at == waiting_.end() || at->first >= key(static_cast<std::uint16_t>(flow + 1), 0))
    at = waiting_.lower_bound(key(flow, 0));
  return at->second;
}

// Its slot stays.
void Receiver::forget(Slot slot) {
  const Meta& meta = store_.meta(slot);
  waiting_.erase(key(meta.flow, meta.place));
  --flows_[meta.flow].waiting;
  flows_[meta.flow].bytes -= static_cast<std::uint32_t>(store_.packet(slot).size());
}

}  // namespace ginnel::repair

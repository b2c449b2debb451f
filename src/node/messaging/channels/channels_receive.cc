// The lanes of the other node: segments come in, and whole messages are taken.
#include "node/messaging/channels/channels.h"
#include "proto/control/acknowledgement.h"
#include "proto/control/signing.h"

namespace ginnel::node {

Result<void, Channels::Drop> Channels::handle_push(Instant now, const control::LanePacket& packet) {
  if (packet.lane == control::kControlLane) {
    const auto fed = control().in.kcp().wake().handle_segments(now, packet.segments);
    pump_control();
    return fed ? Result<void, Drop>{} : Fail(Drop::kRefused);
  }
  if (seen_.contains(packet.lane) && !in_.contains(packet.lane)) return Fail(Drop::kEndedLane);
  Incoming* lane = incoming_for(packet.lane);
  if (!lane) return Fail(Drop::kTooManyLanes);
  if (lane->ending) return Fail(Drop::kEndedLane);
  kcp::Kcp& kcp = lane->kcp().wake();
  lane->settle_window();
  const auto fed = kcp.handle_segments(now, packet.segments);
  after_receive(*lane);  // may end the lane
  if (const auto it = in_.find(packet.lane); it != in_.end() && it->second->is_unfinished()) {
    stall_look_ = stall_look_.value_or(now + kStallTime);
  }
  return fed ? Result<void, Drop>{} : Fail(Drop::kRefused);
}

Channels::Incoming* Channels::incoming_for(std::uint32_t number) {
  if (const auto found = in_.find(number); found != in_.end()) return found->second.get();
  if (in_.size() >= kIncomingMax || !seen_.add(number)) return nullptr;
  return in_.emplace(number, std::make_unique<Incoming>(number, budget_)).first->second.get();
}

void Channels::pump_control() {
  ControlLane& lane = control_->in;
  lane.pull();
  while (lane.is_ready()) {
    auto whole = lane.take();
    events_.push_back(ControlArrived{whole.header.type, std::move(whole.body)});
  }
}

void Channels::release_stalled(Instant now) {
  stall_look_.reset();
  for (const auto& [number, lane] : in_) {
    lane->release_stalled();
    if (lane->is_unfinished()) stall_look_ = now + kStallTime;
  }
}

void Channels::after_receive(Incoming& lane) {
  lane.pull();
  if (const auto open = lane.stream().take_open()) note_opened(lane, *open);
  while (lane.is_ready() && is_unwanted(lane)) (void)lane.take();
  if (lane.key) announce(*lane.key);
}

// True: the message at the head was cancelled, or a program already has it. The latter happens if
// its sender gave up and sent it again in another lane. The ids of replies are our own, so this
// does not apply to them.
bool Channels::is_unwanted(const Incoming& lane) {
  const std::uint64_t id = lane.stream().head().message_id;
  if (id == 0 || lane.key->kind == LaneKind::kReplies) return false;
  if (!ids_) return false;
  if (ids_->cancelled.erase(id) > 0) return true;
  if (!ids_->given.contains(id)) return false;
  if (ids_->given.is_taken(id)) taken(id);
  return true;
}

void Channels::taken(std::uint64_t id) {
  ids().given.take(id);
  (void)send_control(control::ControlType::kTaken, control::to_bytes(control::Taken{id}));
}

// When the next lane of a channel opens, the one before has ended; its LANE_RESET may arrive later.
void Channels::note_opened(Incoming& lane, const control::LaneOpen& open) {
  lane.key = LaneKey{open.kind, open.channel, open.stream};
  last_first_ = 0;
  if (lane.key->is_stream()) return events_.push_back(LaneOpened{*lane.key});
  for (auto& [number, other] : in_) {
    if (other->key == lane.key && number < lane.number()) other->ending = true;
    if (other->key == lane.key && number > lane.number()) lane.ending = true;
  }
}

// The lane whose messages are next. One frame can complete a million of them, which must not each
// look at all lanes.
Channels::Incoming* Channels::first_of(const LaneKey& key) const {
  if (const auto last = in_.find(last_first_); last != in_.end() && last->second->key == key)
    return last->second.get();
  for (const auto& [number, lane] : in_) {
    if (lane->key != key) continue;
    last_first_ = number;
    return lane.get();
  }
  return nullptr;
}

// Removes lanes of `key` that have ended and contain no complete message. If a lane still has one,
// the next lane has to wait.
// NOLINTNEXTLINE(performance-unnecessary-value-param): the original may be erased
void Channels::announce(const LaneKey key) {
  for (Incoming* first = first_of(key); first; first = first_of(key)) {
    if (!first->ending || first->holds_whole()) {
      if (first->take_news()) raise_arrived(key);
      return;
    }
    in_.erase(first->number());
  }
}

void Channels::raise_arrived(const LaneKey& key) {
  const auto* last = events_.empty() ? nullptr : std::get_if<MessageArrived>(&events_.back());
  if (!last || last->lane != key) events_.push_back(MessageArrived{key});
}

void Channels::handle_reset(std::uint32_t number) {
  touch();
  const auto found = in_.find(number);
  if (found == in_.end()) {
    (void)seen_.add(number);  // nothing of it has arrived, and it must not open
    return;
  }
  if (std::exchange(found->second->ending, true)) return;
  const auto key = found->second->key;
  if (key) return announce(*key);
  in_.erase(found);
}

void Channels::discard_lane(const LaneKey& key) {
  touch();
  std::erase_if(in_, [&](const auto& entry) { return entry.second->key == key; });
}

std::set<LaneKey> Channels::waiting() const {
  std::set<LaneKey> out;
  for (const auto& [number, lane] : in_) {
    if (lane->is_ready() && first_of(*lane->key) == lane.get()) out.insert(*lane->key);
  }
  return out;
}

std::optional<std::uint64_t> Channels::peek(const LaneKey& key) const {
  const Incoming* lane = first_of(key);
  if (!lane || !lane->is_ready()) return std::nullopt;
  return lane->stream().head().message_id;
}

void Channels::cancel(std::uint64_t id) {
  touch();
  auto& cancelled = ids().cancelled;
  if (cancelled.size() >= kCancelledMax) cancelled.erase(cancelled.begin());
  cancelled.insert(id);
  // An id names one message. One that is not at the head of its lane is dropped when it gets there.
  for (const auto& [number, lane] : in_) {
    if (lane->is_ready() && lane->stream().head().message_id == id && is_unwanted(*lane)) {
      (void)lane->take();
      return after_receive(*lane);
    }
  }
}

std::optional<Arrived> Channels::take(const LaneKey& key) {
  Incoming* lane = first_of(key);
  if (!lane || !lane->is_ready()) return std::nullopt;
  touch();
  auto whole = lane->take();
  const std::uint64_t id = whole.header.message_id;
  if (id != 0 && key.kind != LaneKind::kReplies) ids().given.add(id);
  after_receive(*lane);  // may end the lane
  return Arrived{id, std::move(whole.body)};
}

}  // namespace ginnel::node

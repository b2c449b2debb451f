#include "node/messaging/channels/channels.h"

#include "base/timers.h"
#include "node/messaging/channels/path_window.h"
#include "proto/control/acknowledgement.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

using control::FrameType;

bool is_acknowledgement(control::ControlType type) {
  using control::ControlType;
  return type == ControlType::kTaken || type == ControlType::kNotTaken ||
         type == ControlType::kCancel || type == ControlType::kLaneReset ||
         type == ControlType::kStreamReset;
}

}  // namespace

Channels::Channels(const Options& options, Budget& budget)
    : options_(options), budget_(budget) {}

SendLane* Channels::find_lane(const LaneKey& key) const {
  const auto known = out_by_key_.find(key);
  return known == out_by_key_.end() ? nullptr : out_.at(known->second).get();
}

SendLane* Channels::lane_for(const LaneKey& key) {
  if (SendLane* known = find_lane(key)) return known;
  const std::size_t others = out_.size() - stream_lanes_;
  if (key.is_stream() ? stream_lanes_ >= kStreamsMax : others >= kLanesMax) return nullptr;
  touch();
  if (key.is_stream()) ++stream_lanes_;
  const std::uint32_t number = next_lane_++;
  std::array<std::byte, control::LaneOpen::kBytesMax> bytes{};
  Writer w(bytes);
  encode(control::LaneOpen{.kind = key.kind, .channel = key.channel, .stream = key.stream}, w);
  auto lane = std::make_unique<SendLane>(number, key, w.written(), budget_);
  out_by_key_.emplace(key, number);
  return out_.emplace(number, std::move(lane)).first->second.get();
}

Result<void, Channels::SendError> Channels::send(const LaneKey& key, std::uint64_t id,
                                                 ConstBytes data) {
  if (key.channel.empty() || key.channel.size() > control::kChannelBytesMax) {
    return Fail(SendError::kBadChannel);
  }
  if (data.size() > control::kMessageBytesMax) return Fail(SendError::kTooLarge);
  SendLane* lane = lane_for(key);
  if (!lane) return Fail(SendError::kTooManyLanes);
  std::array<std::byte, control::kMessageHeaderBytes> header{};
  Writer w(header);
  encode(control::MessageHeader{static_cast<std::uint32_t>(data.size()), id}, w);
  const std::size_t size = header.size() + data.size();
  touch();
  if (lane->has_room(size) && lane->push(id, header, data)) return {};
  lane->note_blocked(size);
  return Fail(SendError::kWouldBlock);
}

bool Channels::open_lane(const LaneKey& key) { return lane_for(key) != nullptr; }

void Channels::close_lane(const LaneKey& key) {
  SendLane* lane = find_lane(key);
  if (!lane) return;
  lane->close();
  if (!lane->is_through()) return;
  events_.push_back(LaneThrough{key});
  drop_lane(lane->number());
}

// LANE_RESET: the receiver gives up its end, too. If all messages have arrived there, it keeps
// those that were not read yet.
void Channels::drop_lane(std::uint32_t number) {
  touch();
  const auto it = out_.find(number);
  (void)send_control(control::ControlType::kLaneReset,
                     control::to_bytes(control::LaneReset{number}));
  if (it->second->key().is_stream()) --stream_lanes_;
  out_by_key_.erase(it->second->key());
  out_.erase(it);
}

void Channels::abort_lane(const LaneKey& key) {
  if (const SendLane* lane = find_lane(key)) drop_lane(lane->number());
}

void Channels::discard_lane(const LaneKey& key) {
  touch();
  std::erase_if(in_, [&](const auto& entry) { return entry.second->key == key; });
}

std::size_t Channels::room(const LaneKey& key) const {
  const SendLane* lane = find_lane(key);
  return lane ? lane->room() : 0;
}

std::size_t Channels::outstanding_data(const LaneKey& key) const {
  const SendLane* lane = find_lane(key);
  return lane ? lane->outstanding_data() : 0;
}

bool Channels::send_control(control::ControlType type, ConstBytes body) {
  touch();
  std::array<std::byte, control::kControlHeaderBytes> header{};
  Writer(header).u8(static_cast<std::uint8_t>(type)).u32le(static_cast<std::uint32_t>(body.size()));
  const std::size_t limit =
      kControlWindowBytes + (is_acknowledgement(type) ? kAcknowledgementBytes : 0);
  if (control_outstanding() + header.size() + body.size() > limit) return false;
  return control().out.push(0, header, body);
}

Result<void, Channels::Drop> Channels::handle_kcp(Instant now, FrameType type, ConstBytes body) {
  Reader r(body);
  const std::uint16_t sender = r.u16le();
  const std::uint16_t receiver = r.u16le();
  const auto packet = control::parse_lane_packet(r.rest());
  if (!packet) return Fail(Drop::kMalformed);
  if (sender != low16(options_.peer_epoch) || receiver != low16(options_.own_epoch)) {
    return Fail(Drop::kOtherEpoch);
  }
  touch();
  return type == FrameType::kKcpBack ? handle_back(now, *packet) : handle_push(now, *packet);
}

Result<void, Channels::Drop> Channels::handle_back(Instant now, const control::LanePacket& packet) {
  const auto found = out_.find(packet.lane);
  const bool is_control = packet.lane == control::kControlLane;
  if (!is_control && found == out_.end()) return Fail(Drop::kUnknownLane);
  SendLane& lane = is_control ? control().out : *found->second;
  kcp::Kcp& kcp = lane.kcp().wake();
  const kcp::Sender& sender = kcp.sender();
  const std::uint64_t arrived = sender.arrived_bytes();
  const auto fed = kcp.handle_segments(now, packet.segments);
  if (!share_) path().acknowledged(now, sender.arrived_bytes() - arrived, sender.last_round_trip());
  lane.set_path(share_ ? share_->path_bytes : path().bytes(), share_.has_value());
  if (!is_control) lane.set_bulk_packet_bytes(frame_bytes_ - kBeforePacket);
  lane.pump();
  if (lane.take_writable()) events_.push_back(WritableAgain{lane.key()});
  if (lane.is_through()) {
    events_.push_back(LaneThrough{lane.key()});
    drop_lane(lane.number());
  }
  return fed ? Result<void, Drop>{} : Fail(Drop::kRefused);
}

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
  if (in_.size() >= kLanesMax + kStreamsMax || !seen_.add(number)) return nullptr;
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
  if (lane.key->is_stream()) return events_.push_back(LaneOpened{*lane.key});
  for (auto& [number, other] : in_) {
    if (other->key == lane.key && number < lane.number()) other->ending = true;
    if (other->key == lane.key && number > lane.number()) lane.ending = true;
  }
}

// The lane whose messages are next.
Channels::Incoming* Channels::first_of(const LaneKey& key) const {
  for (const auto& [number, lane] : in_) {
    if (lane->key == key) return lane.get();
  }
  return nullptr;
}

// Removes lanes of `key` that have ended and contain no complete message. If a lane still has one,
// the next lane has to wait.
void Channels::announce(const LaneKey key) {
  for (Incoming* first = first_of(key); first; first = first_of(key)) {
    if (!first->ending || first->holds_whole()) {
      if (first->take_news()) events_.push_back(MessageArrived{key});
      return;
    }
    in_.erase(first->number());
  }
}

void Channels::handle_reset(std::uint32_t number) {
  touch();
  const auto found = in_.find(number);
  if (found == in_.end()) {
    (void)seen_.add(number);  // nothing of it has arrived, and it must not open
    return;
  }
  found->second->ending = true;
  const auto key = found->second->key;
  if (key) return announce(*key);
  in_.erase(found);
}

std::vector<GivenBack> Channels::give_up() {
  touch();
  std::vector<GivenBack> out;
  for (auto& [number, lane] : out_) {
    if (lane->outstanding() == 0 || lane->key().is_stream()) continue;
    for (Unarrived& message : lane->give_back()) out.push_back({lane->key(), std::move(message)});
    (void)send_control(control::ControlType::kLaneReset,
                       control::to_bytes(control::LaneReset{number}));
    if (lane->is_blocked()) events_.push_back(WritableAgain{lane->key()});
    out_by_key_.erase(lane->key());
  }
  std::erase_if(out_,
                [&](const auto& entry) { return !out_by_key_.contains(entry.second->key()); });
  return out;
}

void Channels::handle_timeout(Instant now) {
  if (const auto due = next_timeout(); !due || *due > now) return;
  touch();
  holds_acks_ = false;
  if (path_) path_->handle_timeout(now);
  if (stall_look_ && *stall_look_ <= now) release_stalled(now);
  const auto expire = [&](LaneKcp& kcp) {
    const auto at = kcp.next_timeout();
    if (at && *at <= now) kcp.live()->handle_timeout(now);
  };
  if (control_) {
    expire(control_->out.kcp());
    expire(control_->in.kcp());
  }
  for (auto& [number, lane] : out_) expire(lane->kcp());
  for (auto& [number, lane] : in_) expire(lane->kcp());
}

void Channels::resume(Instant now) {
  if (!next_timeout()) return;  // nothing is under way
  touch();
  const auto resume_one = [&](LaneKcp& kcp) {
    if (kcp.live()) kcp.live()->resume(now);
  };
  if (control_) resume_one(control_->out.kcp());
  for (auto& [number, lane] : out_) resume_one(lane->kcp());
}

void Channels::handle_path_change(Instant now) {
  touch();
  if (path_) path_->restart(now);
  resume(now);
}

void Channels::handle_budget_freed() {
  touch();
  for_each_incoming([&](Incoming& lane) { after_receive(lane); });
  for (auto& [number, lane] : out_) {
    if (lane->take_writable()) events_.push_back(WritableAgain{lane->key()});
  }
}

void Channels::rest() {
  rest_control();
  for (const auto& [number, lane] : out_) lane->kcp().rest();
  for (const auto& [number, lane] : in_) lane->kcp().rest();
  if (!next_timeout()) path_.reset();  // after a pause it must be measured again anyway
}

void Channels::rest_control() {
  if (!control_) return;
  control_->out.kcp().rest();
  control_->in.kcp().rest();
}

std::optional<Instant> Channels::next_timeout() const {
  if (due_) return *due_;
  auto out = earlier(stall_look_, path_ ? path_->next_timeout() : std::nullopt);
  if (holds_acks_) out = earlier(out, acked_at_ + kAcksEach);
  if (control_) {
    out = earlier(out, earlier(control_->out.kcp().next_timeout(), control_->in.kcp().next_timeout()));
  }
  for (const auto& [number, lane] : out_) out = earlier(out, lane->kcp().next_timeout());
  for (const auto& [number, lane] : in_) out = earlier(out, lane->kcp().next_timeout());
  due_ = out;
  return out;
}

std::optional<Channels::Event> Channels::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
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
  for_each_incoming([&](Incoming& lane) { after_receive(lane); });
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

std::vector<LaneKey> Channels::blocked() const {
  std::vector<LaneKey> out;
  for (const auto& [number, lane] : out_) {
    if (lane->is_blocked()) out.push_back(lane->key());
  }
  return out;
}

std::size_t Channels::outstanding_messages() const {
  if (outstanding_) return *outstanding_;
  std::size_t out = 0;
  for (const auto& [number, lane] : out_) out += lane->outstanding();
  outstanding_ = out;
  return out;
}

}  // namespace ginnel::node

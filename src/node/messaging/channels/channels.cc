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

Channels::Channels(const Options& options, Budget& budget) : options_(options), budget_(budget) {}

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
  if (now >= next_shrink_) shrink_lanes(now);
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
  if (!share_)
    path().acknowledged(now, static_cast<std::size_t>(sender.arrived_bytes() - arrived),
                        sender.last_round_trip());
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
  acks_held_ms_ = 0;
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
  for_each_incoming([&](Incoming& lane) {
    if (lane.is_ready()) return lane.settle_window();
    lane.pull();
    if (lane.is_ready()) after_receive(lane);  // it looks at all lanes
  });
  for (auto& [number, lane] : out_) {
    if (lane->take_writable()) events_.push_back(WritableAgain{lane->key()});
  }
}

// No budget counts the room that a lane once needed, and a peer can keep each lane from resting.
void Channels::shrink_lanes(Instant now) {
  constexpr Nanoseconds kShrinkEach = 100ms;
  next_shrink_ = now + kShrinkEach;
  if (control_) control_->out.kcp().shrink(), control_->in.kcp().shrink();
  for (const auto& [number, lane] : out_) lane->kcp().shrink();
  for (const auto& [number, lane] : in_) lane->kcp().shrink();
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
  if (acks_held_ms_ > 0) out = earlier(out, acked_at_ + acks_held_ms_ * 1ms);
  if (control_) {
    out = earlier(out,
                  earlier(control_->out.kcp().next_timeout(), control_->in.kcp().next_timeout()));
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

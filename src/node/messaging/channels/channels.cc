#include "node/messaging/channels/channels.h"

#include "base/timers.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::FrameType;

bool uses_ack_reserve(wire::ControlType type) {
  using wire::ControlType;
  return type == ControlType::kMessageAck || type == ControlType::kMessageNack ||
         type == ControlType::kCancel || type == ControlType::kKcpStreamReset ||
         type == ControlType::kStreamReset;
}

}  // namespace

Channels::Channels(const Options& options, MemoryBudget& budget)
    : options_(options), budget_(budget) {}

KcpSendStream* Channels::find_stream(const KcpStreamKey& key) const {
  const auto existing = out_by_key_.find(key);
  return existing == out_by_key_.end() ? nullptr : out_.at(existing->second).get();
}

KcpSendStream* Channels::find_or_open_stream(const KcpStreamKey& key) {
  if (KcpSendStream* existing = find_stream(key)) return existing;
  const std::size_t channel_count = out_.size() - byte_stream_count_;
  if (key.is_stream() ? byte_stream_count_ >= kStreamsMax
                      : channel_count >= kChannelsMax && !close_idle_channel())
    return nullptr;
  invalidate_caches();
  if (key.is_stream()) ++byte_stream_count_;
  const std::uint32_t number = next_stream_number_++;
  std::array<std::byte, wire::KcpStreamOpen::kBytesMax> bytes{};
  Writer w(bytes);
  encode(wire::KcpStreamOpen{.kind = key.kind, .channel = key.channel, .stream = key.stream}, w);
  auto kcp_stream = std::make_unique<KcpSendStream>(number, key, w.written(), budget_);
  out_by_key_.emplace(key, number);
  return out_.emplace(number, std::move(kcp_stream)).first->second.get();
}

bool Channels::close_idle_channel() {
  const auto idle = std::ranges::find_if(out_, [](const auto& entry) {
    return !entry.second->key().is_stream() && entry.second->is_idle();
  });
  awaits_idle_channel_ = idle == out_.end();
  if (!awaits_idle_channel_) reset_stream(idle->first);
  return !awaits_idle_channel_;
}

void Channels::emit_writable(const KcpSendStream& kcp_stream) {
  if (!kcp_stream.key().is_stream()) awaits_idle_channel_ = false;
  events_.push_back(KcpStreamWritable{kcp_stream.key()});
}

Result<void, Channels::SendError> Channels::push(const KcpStreamKey& key, std::size_t size,
                                                 const auto&... message) {
  if (!wire::is_valid_channel(key.channel)) {
    return Fail(SendError::kBadChannel);
  }
  if (size > kLargestMessageBytes) return Fail(SendError::kTooLarge);
  // While a channel waits for a stream, the others pause. Otherwise none might ever become idle.
  const bool is_paused = awaits_idle_channel_ && !key.is_stream();
  KcpSendStream* kcp_stream = is_paused ? nullptr : find_or_open_stream(key);
  if (!kcp_stream) return Fail(SendError::kTooManyStreams);
  invalidate_caches();
  if (kcp_stream->can_accept(size) && kcp_stream->push(message...)) return {};
  kcp_stream->mark_blocked(size);
  return Fail(SendError::kWouldBlock);
}

Result<void, Channels::SendError> Channels::send(const KcpStreamKey& key, std::uint64_t id,
                                                 ConstBytes data) {
  std::array<std::byte, wire::kMessageHeaderBytes> header{};
  Writer w(header);
  encode(wire::MessageHeader{static_cast<std::uint32_t>(data.size()), id}, w);
  return push(key, header.size() + data.size(), header, data);
}

Result<void, Channels::SendError> Channels::send(const KcpStreamKey& key, const BatchPtr& batch) {
  return push(key, batch->bytes->size(), batch);
}

bool Channels::open_stream(const KcpStreamKey& key) { return find_or_open_stream(key) != nullptr; }

void Channels::close_stream(const KcpStreamKey& key) {
  KcpSendStream* kcp_stream = find_stream(key);
  if (!kcp_stream) return;
  kcp_stream->close();
  if (!kcp_stream->is_drained()) return;
  events_.push_back(KcpStreamDrained{key});
  reset_stream(kcp_stream->number());
}

// The receiver releases its end too, but keeps complete messages that are still unread.
void Channels::reset_stream(std::uint32_t number) {
  invalidate_caches();
  const auto it = out_.find(number);
  (void)send_control(wire::ControlType::kKcpStreamReset,
                     wire::to_bytes(wire::KcpStreamReset{number}));
  if (it->second->key().is_stream()) --byte_stream_count_;
  out_by_key_.erase(it->second->key());
  out_.erase(it);
}

void Channels::abort_stream(const KcpStreamKey& key) {
  if (const KcpSendStream* kcp_stream = find_stream(key)) reset_stream(kcp_stream->number());
}

std::size_t Channels::send_capacity(const KcpStreamKey& key) const {
  const KcpSendStream* kcp_stream = find_stream(key);
  return kcp_stream ? kcp_stream->capacity() : 0;
}

std::size_t Channels::outstanding_data(const KcpStreamKey& key) const {
  const KcpSendStream* kcp_stream = find_stream(key);
  return kcp_stream ? kcp_stream->outstanding_data() : 0;
}

bool Channels::send_control(wire::ControlType type, ConstBytes body) {
  invalidate_caches();
  std::array<std::byte, wire::kControlHeaderBytes> header{};
  Writer(header).u8(static_cast<std::uint8_t>(type)).u32le(static_cast<std::uint32_t>(body.size()));
  const std::size_t limit = kControlWindowBytes + (uses_ack_reserve(type) ? kAckReserveBytes : 0);
  if (control_outstanding() + header.size() + body.size() > limit) return false;
  return control().out.push(header, body);
}

Result<void, Channels::Drop> Channels::handle_kcp(Instant now, FrameType type, ConstBytes body) {
  Reader r(body);
  const std::uint16_t sender = r.u16le();
  const std::uint16_t receiver = r.u16le();
  const auto packet = wire::parse_kcp_packet(r.rest());
  if (!packet) return Fail(Drop::kMalformed);
  if (sender != low16(options_.peer_epoch) || receiver != low16(options_.own_epoch)) {
    return Fail(Drop::kEpochMismatch);
  }
  invalidate_caches();
  if (now >= next_shrink_) shrink_buffers(now);
  return type == FrameType::kKcpWindow ? handle_window_packet(now, *packet)
                                       : handle_data_packet(now, *packet);
}

bool Channels::is_denied(ConstBytes body) const {
  Reader r(body);
  (void)r.u32le();  // the epochs
  const auto packet = wire::parse_kcp_packet(r.rest());
  const auto found = packet ? in_.find(packet->kcp_stream) : in_.end();
  return found != in_.end() && found->second->state == Incoming::State::kDenied;
}

Result<void, Channels::Drop> Channels::handle_window_packet(Instant now,
                                                            const wire::KcpPacket& packet) {
  KcpSendStream* kcp_stream = find_outgoing(packet.kcp_stream);
  if (!kcp_stream) return Fail(Drop::kUnknownStream);
  const auto handled = kcp_stream->kcp().activate().handle_segments(now, packet.segments);
  after_ack(*kcp_stream);
  return handled ? Result<void, Drop>{} : Fail(Drop::kRejected);
}

KcpSendStream* Channels::find_outgoing(std::uint32_t number) {
  if (number == wire::kControlKcpStream) return &control().out;
  const auto found = out_.find(number);
  return found == out_.end() ? nullptr : found->second.get();
}

// May erase the stream.
void Channels::after_ack(KcpSendStream& kcp_stream) {
  const bool is_control = kcp_stream.number() == wire::kControlKcpStream;
  kcp_stream.pump();
  const bool is_idle_channel = !is_control && !kcp_stream.key().is_stream() && kcp_stream.is_idle();
  if (kcp_stream.take_writable() || (awaits_idle_channel_ && is_idle_channel))
    emit_writable(kcp_stream);
  if (kcp_stream.is_drained()) {
    events_.push_back(KcpStreamDrained{kcp_stream.key()});
    reset_stream(kcp_stream.number());
  }
}

std::vector<AbandonedMessage> Channels::abandon_unacked(std::optional<std::uint64_t> only) {
  invalidate_caches();
  std::vector<AbandonedMessage> out;
  for (auto& [number, kcp_stream] : out_) {
    if (only ? number != *only : kcp_stream->outstanding() == 0) continue;
    if (kcp_stream->key().is_stream()) continue;
    for (UnackedMessage& message : kcp_stream->take_unacked())
      out.push_back({kcp_stream->key(), std::move(message)});
    (void)send_control(wire::ControlType::kKcpStreamReset,
                       wire::to_bytes(wire::KcpStreamReset{number}));
    if (kcp_stream->is_blocked() || awaits_idle_channel_) emit_writable(*kcp_stream);
    out_by_key_.erase(kcp_stream->key());
  }
  std::erase_if(out_,
                [&](const auto& entry) { return !out_by_key_.contains(entry.second->key()); });
  return out;
}

void Channels::handle_timeout(Instant now) {
  if (const auto due = next_timeout(); !due || *due > now) return;
  invalidate_caches();
  if (stall_check_at_ && *stall_check_at_ <= now) release_stalled(now);
  const auto expire = [&](LazyKcp& kcp) {
    const auto at = kcp.next_timeout();
    if (at && *at <= now) kcp.active()->handle_timeout(now);
  };
  if (control_) {
    expire(control_->out.kcp());
    expire(control_->in.kcp());
  }
  for (auto& [number, kcp_stream] : out_) expire(kcp_stream->kcp());
  for (auto& [number, kcp_stream] : in_) expire(kcp_stream->kcp());
}

void Channels::handle_budget_freed() {
  invalidate_caches();
  for_each_incoming([&](Incoming& kcp_stream) {
    if (kcp_stream.is_ready()) return kcp_stream.update_window();
    kcp_stream.pull();
    if (kcp_stream.is_ready()) after_receive(kcp_stream);  // O(streams)
  });
  for (auto& [number, kcp_stream] : out_) {
    if (kcp_stream->take_writable()) emit_writable(*kcp_stream);
  }
}

// Frees spare buffer capacity, which is not charged to any budget. Waiting for streams to go idle
// is not enough, because a peer can keep them all active.
void Channels::shrink_buffers(Instant now) {
  constexpr Nanoseconds kShrinkInterval = 100ms;
  next_shrink_ = now + kShrinkInterval;
  if (control_) control_->out.kcp().shrink(), control_->in.kcp().shrink();
  for (const auto& [number, kcp_stream] : out_) kcp_stream->kcp().shrink();
  for (const auto& [number, kcp_stream] : in_) kcp_stream->kcp().shrink();
}

void Channels::release_idle() {
  release_idle_control();
  for (const auto& [number, kcp_stream] : out_) kcp_stream->kcp().release_if_idle();
  for (const auto& [number, kcp_stream] : in_) kcp_stream->kcp().release_if_idle();
}

void Channels::release_idle_control() {
  if (!control_) return;
  control_->out.kcp().release_if_idle();
  control_->in.kcp().release_if_idle();
}

std::optional<Instant> Channels::next_timeout() const {
  if (cached_timeout_) return *cached_timeout_;
  auto out = stall_check_at_;
  if (control_) {
    out = earlier(out,
                  earlier(control_->out.kcp().next_timeout(), control_->in.kcp().next_timeout()));
  }
  for (const auto& [number, kcp_stream] : out_)
    out = earlier(out, kcp_stream->kcp().next_timeout());
  for (const auto& [number, kcp_stream] : in_) out = earlier(out, kcp_stream->kcp().next_timeout());
  cached_timeout_ = out;
  return out;
}

std::optional<Channels::Event> Channels::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

std::vector<KcpStreamKey> Channels::blocked() const {
  std::vector<KcpStreamKey> out;
  for (const auto& [number, kcp_stream] : out_) {
    if (kcp_stream->is_blocked()) out.push_back(kcp_stream->key());
  }
  return out;
}

std::size_t Channels::outstanding_messages() const {
  if (outstanding_) return *outstanding_;
  std::size_t out = 0;
  for (const auto& [number, kcp_stream] : out_) out += kcp_stream->outstanding();
  outstanding_ = out;
  return out;
}

}  // namespace ginnel::node

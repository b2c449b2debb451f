// Receive side of Channels: reassembles KCP segments into messages.
#include "node/channels/channels.h"
#include "node/channels/tail_fec.h"

namespace ginnel::node {
namespace {

// Returns the first stream that does not sort before `key` and `number`.
auto find_incoming(const auto& sorted, const KcpStreamKey& key, std::uint32_t number) {
  return std::ranges::partition_point(sorted, [&](const auto* kcp_stream) {
    const auto order = *kcp_stream->key <=> key;
    return std::is_lt(order) || (std::is_eq(order) && kcp_stream->number() < number);
  });
}

}  // namespace

Result<void, Channels::Drop> Channels::handle_data_segment(Instant now,
                                                           const kcp::Segment& segment) {
  const std::uint32_t number = segment.conv.value();
  const bool is_repair = segment.cmd == kcp::Cmd::kPush && segment.frg == kRepairFrg;
  if (is_repair && !in_.contains(number)) return {};  // its stream may have ended without a loss
  if (segment.cmd == kcp::Cmd::kPush && !is_repair) {
    peer_time_ = segment.ts;
    peer_time_at_ = now;
  }
  if (wire::is_control_stream(number)) {
    ControlReceiveStream& kcp_stream = control(number).in;
    // Otherwise the lease stream would be a second large buffer outside the budget.
    if (number == wire::kLeaseKcpStream &&
        kcp_stream.decoder().message_size() > wire::kControlHeaderBytes + kBaseKcpPacketBytes)
      return Fail(Drop::kRejected);
    const kcp::Sn una = kcp_stream.una();
    if (!kcp_stream.handle_segment(segment)) return Fail(Drop::kRejected);
    if (kcp_stream.has_partial_message() && kcp_stream.una() != una)
      control(number).progressed_at = now;
    return {};
  }
  auto found = in_.find(number);
  if (found == in_.end()) {
    // The stream is gone. The packets of a reset stream are acknowledged, so that they do not look
    // like congestion. But if we have discarded the stream, acknowledging all of them would tell
    // the writer that its data has arrived. Withholding the first missing segment prevents that.
    if (tombstones_ && tombstones_->streams.contains(number) &&
        tombstones_->streams.at(number) == segment.sn)
      return Fail(Drop::kRejected);
    if (seen_.contains(number)) return Fail(Drop::kStreamReset);
    if (!has_room_for(segment) || !seen_.add(number)) return Fail(Drop::kTooManyStreams);
    found = in_.emplace(number, std::make_unique<Incoming>(number, budget_)).first;
  }
  Incoming& kcp_stream = *found->second;
  if (kcp_stream.is_reset && is_repair) return {};
  if (kcp_stream.is_reset) return Fail(Drop::kStreamReset);
  const bool was_ready = kcp_stream.is_ready();
  const kcp::Sn una = kcp_stream.una();
  const bool is_accepted = receive_segment(now, kcp_stream, segment);
  track(kcp_stream);
  if (!is_accepted) return Fail(Drop::kRejected);
  if (kcp_stream.has_partial_message()) {
    if (kcp_stream.una() != una) kcp_stream.progressed_at = now;
    if (!stall_check_at_) stall_check_at_ = now + kStallTimeout;
  }
  if (!kcp_stream.key || kcp_stream.is_ready() != was_ready) after_receive(kcp_stream);
  return {};
}

// The packet of a recovered segment still counts as lost. The sender thus keeps measuring the
// path's loss, and retransmits whatever the window had no space for.
bool Channels::receive_segment(Instant now, Incoming& kcp_stream, const kcp::Segment& segment) {
  if (segment.cmd != kcp::Cmd::kPush) return kcp_stream.handle_segment(segment);
  if (segment.frg != kRepairFrg && !kcp_stream.handle_segment(segment)) return false;
  TailFec* const fec = segment.frg == kProtectedFrg ? use_tail_fec() : tail_fec_.get();
  if (!fec) return true;
  fec->handle_segment(now, segment);
  while (const auto recovered = fec->poll_recovered(segment))
    (void)kcp_stream.handle_segment(*recovered);
  return true;
}

std::optional<Channels::Event> Channels::poll_event(const ControlFilter& accepts) {
  for (const std::uint32_t number : {wire::kLeaseKcpStream, wire::kControlKcpStream}) {
    const auto type = waiting_control(number);
    if (!type || (accepts && !accepts(*type))) continue;
    invalidate_caches();
    return ControlArrived{*type, control(number).in.take().body};
  }
  return pop_front(events_);
}

Instant Channels::to_local(std::uint32_t peer_ms) const {
  return peer_time_at_ + std::chrono::milliseconds(kcp::Timestamp(peer_ms) - peer_time_);
}

void Channels::track(const Incoming& kcp_stream) {
  if (kcp_stream.owes_window_update()) owes_window_.insert(kcp_stream.number());
}

std::span<Channels::Incoming* const> Channels::incoming_channels() const {
  const auto is_channel = [](const Incoming* kcp_stream) { return !kcp_stream->key->is_stream(); };
  return {in_by_key_.begin(), std::ranges::partition_point(in_by_key_, is_channel)};
}

void Channels::erase_incoming(std::uint32_t number) {
  const auto entry = in_.extract(number);
  const Incoming& kcp_stream = *entry.mapped();
  if (kcp_stream.key) in_by_key_.erase(find_incoming(in_by_key_, *kcp_stream.key, number));
  if (kcp_stream.is_admitted) --admitted_;
  owes_window_.erase(number);
  if (tail_fec_) tail_fec_->forget_incoming(number);
}

void Channels::admit_stream(const KcpStreamKey& key) {
  Incoming* kcp_stream = oldest_incoming(key);
  if (kcp_stream && !std::exchange(kcp_stream->is_admitted, true)) ++admitted_;
}

// Whether a new stream may start with this segment. Beyond kIncomingMax, the slots are for replies
// and `kv`, which a stalled application may need in order to go on. Only a stream's first segment
// shows its kind.
bool Channels::has_room_for(const kcp::Segment& first) const {
  const std::size_t count = in_.size() - admitted_;
  if (count < kIncomingMax) return true;
  if (count >= kIncomingMax + kChannelsMax) return false;
  if (first.sn == kcp::Sn(0)) {
    wire::KcpStreamReader reader;
    reader.feed(
        first.payload.first(std::min(first.payload.size(), wire::KcpStreamOpen::kBytesMax)));
    const auto open = reader.take_open();
    if (open && KcpStreamKey{open->kind, open->channel}.uses_reserve()) return true;
  }
  const auto reserved = std::ranges::count_if(incoming_channels(), [](const Incoming* kcp_stream) {
    return kcp_stream->key->uses_reserve();
  });
  return count - static_cast<std::size_t>(reserved) < kIncomingMax;
}

void Channels::release_stalled(Instant now) {
  stall_check_at_.reset();
  for (const auto& [number, kcp_stream] : in_) {
    kcp_stream->release_stalled();
    if (kcp_stream->has_partial_message()) stall_check_at_ = now + kStallTimeout;
  }
}

// May erase the stream.
void Channels::after_receive(Incoming& kcp_stream) {
  if (const auto open = kcp_stream.decoder().take_open()) handle_open(kcp_stream, *open);
  while (kcp_stream.is_ready() && should_discard(kcp_stream)) (void)kcp_stream.take();
  track(kcp_stream);
  if (kcp_stream.key) update_readable(*kcp_stream.key);
}

// Returns true if the next message was canceled. Replies are exempt because they carry our own IDs.
bool Channels::should_discard(const Incoming& kcp_stream) {
  const std::uint64_t id = kcp_stream.peek().header.message_id;
  if (id == 0 || kcp_stream.key->kind == KcpStreamKind::kReplies) return false;
  if (!tombstones_) return false;
  auto& cancelled = tombstones_->messages;
  const auto found = std::ranges::lower_bound(cancelled, id);
  if (found == cancelled.end() || *found != id) return false;
  cancelled.erase(found);
  return true;
}

// A sender has one KCP stream per channel, so a new one implies that the previous one was reset,
// even if the reset has not arrived yet. Packets can be reordered, so the stream with the lower
// number is the old one, whichever opens first.
void Channels::handle_open(Incoming& kcp_stream, const wire::KcpStreamOpen& open) {
  kcp_stream.key = KcpStreamKey{open.kind, open.channel, open.stream};
  in_by_key_.insert(find_incoming(in_by_key_, *kcp_stream.key, kcp_stream.number()), &kcp_stream);
  if (kcp_stream.key->uses_reserve()) {
    kcp_stream.use_reply_reserve();
    kcp_stream.pull();
  }
  if (kcp_stream.key->is_stream()) {
    kcp_stream.mark_byte_stream();
    kcp_stream.pull();
    return events_.push_back(KcpStreamOpened{*kcp_stream.key});
  }
  for (Incoming* other : incoming_channels()) {
    const std::uint32_t number = other->number();
    if (other->key == kcp_stream.key && number < kcp_stream.number()) other->is_reset = true;
    if (other->key == kcp_stream.key && number > kcp_stream.number()) kcp_stream.is_reset = true;
  }
}

// Returns the stream to read next for `key`.
Channels::Incoming* Channels::oldest_incoming(const KcpStreamKey& key) const {
  const auto found = find_incoming(in_by_key_, key, 0);
  return found != in_by_key_.end() && (*found)->key == key ? *found : nullptr;
}

// Removes drained reset streams of `key` and emits MessageArrived if needed. A newer stream waits
// until older ones are drained.
// NOLINTNEXTLINE(performance-unnecessary-value-param): the original may be erased
void Channels::update_readable(const KcpStreamKey key) {
  for (Incoming* first = oldest_incoming(key); first; first = oldest_incoming(key)) {
    if (!first->is_reset || first->has_complete_message()) {
      if (first->take_ready_event()) emit_arrived(key);
      return;
    }
    erase_incoming(first->number());
  }
}

void Channels::emit_arrived(const KcpStreamKey& key) {
  const auto* last = events_.empty() ? nullptr : std::get_if<MessageArrived>(&events_.back());
  if (!last || last->kcp_stream != key) events_.push_back(MessageArrived{key});
}

void Channels::handle_reset(std::uint32_t number) {
  invalidate_caches();
  const auto found = in_.find(number);
  if (found == in_.end()) {
    if (tombstones_) tombstones_->streams.erase(number);
    (void)seen_.add(number);  // keep late packets from opening it
    return;
  }
  const auto key = found->second->key;
  if (!key) {
    erase_incoming(number);
  } else if (!found->second->is_reset) {
    found->second->is_reset = true;
    update_readable(*key);
  }
}

void Channels::discard_stream(const KcpStreamKey& key) {
  invalidate_caches();
  while (const Incoming* kcp_stream = oldest_incoming(key)) {
    Tombstones& kept = tombstones();
    kept.streams_max = std::max(kept.streams_max, kIncomingMax + admitted_);
    if (!kcp_stream->is_reset) kept.streams.emplace(kcp_stream->number(), kcp_stream->una());
    if (kept.streams.size() > kept.streams_max) kept.streams.erase(kept.streams.begin());
    erase_incoming(kcp_stream->number());
  }
}

std::set<KcpStreamKey> Channels::readable_streams() const {
  std::set<KcpStreamKey> out;
  for (const Incoming* kcp_stream : incoming_channels()) {
    if (kcp_stream->is_ready() && oldest_incoming(*kcp_stream->key) == kcp_stream)
      out.insert(*kcp_stream->key);
  }
  return out;
}

bool Channels::has_message(const KcpStreamKey& key) const {
  const Incoming* kcp_stream = oldest_incoming(key);
  return kcp_stream && kcp_stream->is_ready();
}

void Channels::cancel(std::uint64_t id) {
  invalidate_caches();
  auto& cancelled = tombstones().messages;
  if (cancelled.size() >= kCancelledMax) cancelled.erase(cancelled.begin());
  const auto next = std::ranges::lower_bound(cancelled, id);
  if (next == cancelled.end() || *next != id) cancelled.insert(next, id);
  // If the message is not at the head of a stream, it is dropped when it gets there.
  for (Incoming* kcp_stream : incoming_channels()) {
    if (kcp_stream->is_ready() && kcp_stream->peek().header.message_id == id &&
        should_discard(*kcp_stream)) {
      (void)kcp_stream->take();
      return after_receive(*kcp_stream);
    }
  }
}

// Counts the next message as read. The arrival of the latest segment serves as the clock, because
// the window matters only while data is arriving.
void Channels::tune_window(Incoming& kcp_stream) {
  kcp_stream.read_rate.on_read(peer_time_at_, kcp_stream.peek().body.size(), rtt_ms_ * 1ms);
  const std::size_t window =
      kWindowBdps * std::min(kcp_stream.read_rate.bdp(), kGrownWindowMax / kWindowBdps);
  const std::size_t growth = window - std::min(window, kChannelWindowMax);
  kcp_stream.set_growth(growth);
  if (growth > 0) budget_.request_receive_growth(peer_time_at_, growth);
}

std::optional<ReceivedMessage> Channels::take(const KcpStreamKey& key) {
  Incoming* kcp_stream = oldest_incoming(key);
  if (!kcp_stream || !kcp_stream->is_ready()) return std::nullopt;
  invalidate_caches();
  tune_window(*kcp_stream);
  auto message = kcp_stream->take();
  if (key.kind != KcpStreamKind::kReplies)
    last_taken_ = std::max(last_taken_, message.header.message_id);
  after_receive(*kcp_stream);  // may erase the stream
  return ReceivedMessage{message.header.message_id, std::move(message.body)};
}

}  // namespace ginnel::node

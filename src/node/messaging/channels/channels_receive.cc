// Receive side of Channels: reassembles KCP segments into messages.
#include "node/messaging/channels/channels.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

Result<void, Channels::Drop> Channels::handle_data_packet(Instant now,
                                                          const wire::KcpPacket& packet) {
  if (packet.kcp_stream == wire::kControlKcpStream) {
    const auto handled = control().in.kcp().activate().handle_segments(now, packet.segments);
    pump_control();
    return handled ? Result<void, Drop>{} : Fail(Drop::kRejected);
  }
  if (seen_.contains(packet.kcp_stream) && !in_.contains(packet.kcp_stream))
    return Fail(Drop::kStreamReset);
  Incoming* kcp_stream = find_or_add_incoming(packet.kcp_stream);
  if (!kcp_stream) return Fail(Drop::kTooManyStreams);
  if (kcp_stream->state == Incoming::State::kDenied) return Fail(Drop::kDenied);
  if (kcp_stream->is_reset()) return Fail(Drop::kStreamReset);
  kcp::Kcp& kcp = kcp_stream->kcp().activate();
  kcp_stream->update_window();
  const auto handled = kcp.handle_segments(now, packet.segments);
  after_receive(*kcp_stream);  // may erase the stream
  if (const auto it = in_.find(packet.kcp_stream);
      it != in_.end() && it->second->has_partial_message()) {
    stall_check_at_ = stall_check_at_.value_or(now + kStallTimeout);
  }
  return handled ? Result<void, Drop>{} : Fail(Drop::kRejected);
}

Channels::Incoming* Channels::find_or_add_incoming(std::uint32_t number) {
  if (const auto found = in_.find(number); found != in_.end()) return found->second.get();
  if (in_.size() >= kIncomingMax || !seen_.add(number)) return nullptr;
  return in_.emplace(number, std::make_unique<Incoming>(number, budget_)).first->second.get();
}

void Channels::pump_control() {
  ControlReceiveStream& kcp_stream = control_->in;
  kcp_stream.pull();
  while (kcp_stream.is_ready()) {
    auto message = kcp_stream.take();
    events_.push_back(ControlArrived{message.header.type, std::move(message.body)});
  }
}

void Channels::release_stalled(Instant now) {
  stall_check_at_.reset();
  for (const auto& [number, kcp_stream] : in_) {
    kcp_stream->release_stalled();
    if (kcp_stream->has_partial_message()) stall_check_at_ = now + kStallTimeout;
  }
}

void Channels::after_receive(Incoming& kcp_stream) {
  kcp_stream.pull();
  if (const auto open = kcp_stream.decoder().take_open()) handle_open(kcp_stream, *open);
  while (kcp_stream.is_ready() && should_discard(kcp_stream)) (void)kcp_stream.take();
  if (kcp_stream.key) update_readable(*kcp_stream.key);
}

// Returns true if the next message was canceled, or is a duplicate resent after a stream reset.
// Replies are exempt because they carry our own IDs.
bool Channels::should_discard(const Incoming& kcp_stream) {
  const std::uint64_t id = kcp_stream.decoder().peek_header().message_id;
  if (id == 0 || kcp_stream.key->kind == KcpStreamKind::kReplies) return false;
  if (!ids_) return false;
  if (ids_->cancelled.erase(id) > 0) return true;
  if (!ids_->delivered.contains(id)) return false;
  if (ids_->delivered.is_acked(id)) acknowledge(id);
  return true;
}

void Channels::acknowledge(std::uint64_t id) {
  ids().delivered.mark_acked(id);
  (void)send_control(wire::ControlType::kMessageAck, wire::to_bytes(wire::MessageAck{id}));
}

// A new stream on a channel implies that the previous one was reset, even if the reset has not
// arrived yet.
void Channels::handle_open(Incoming& kcp_stream, const wire::KcpStreamOpen& open) {
  kcp_stream.key = KcpStreamKey{open.kind, open.channel, open.stream};
  cached_incoming_ = 0;
  if (kcp_stream.key->is_stream()) return events_.push_back(KcpStreamOpened{*kcp_stream.key});
  for (auto& [number, other] : in_) {
    if (other->key == kcp_stream.key && number < kcp_stream.number())
      other->state = Incoming::State::kReset;
    if (other->key == kcp_stream.key && number > kcp_stream.number())
      kcp_stream.state = Incoming::State::kReset;
  }
}

// Returns the stream to read next for `key`. Cached because one frame can complete a million
// messages.
Channels::Incoming* Channels::oldest_incoming(const KcpStreamKey& key) const {
  if (const auto last = in_.find(cached_incoming_); last != in_.end() && last->second->key == key)
    return last->second.get();
  for (const auto& [number, kcp_stream] : in_) {
    if (kcp_stream->key != key) continue;
    cached_incoming_ = number;
    return kcp_stream.get();
  }
  return nullptr;
}

// Removes drained reset streams of `key` and emits MessageArrived if needed. A newer stream waits
// until older ones are drained.
// NOLINTNEXTLINE(performance-unnecessary-value-param): the original may be erased
void Channels::update_readable(const KcpStreamKey key) {
  for (Incoming* first = oldest_incoming(key); first; first = oldest_incoming(key)) {
    if (!first->is_reset() || first->has_complete_message()) {
      if (first->take_ready_event()) emit_arrived(key);
      return;
    }
    in_.erase(first->number());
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
    (void)seen_.add(number);  // keep late packets from opening it
    return;
  }
  const auto key = found->second->key;
  if (!key) {
    in_.erase(found);
  } else if (!found->second->is_reset()) {
    found->second->state = Incoming::State::kReset;
    update_readable(*key);
  }
}

void Channels::discard_stream(const KcpStreamKey& key) {
  invalidate_caches();
  std::erase_if(in_, [&](const auto& entry) { return entry.second->key == key; });
}

void Channels::deny(const KcpStreamKey& key) {
  std::vector<std::uint32_t> still_open;
  std::erase_if(in_, [&](const auto& entry) {
    const wire::MessageNack nack{entry.first, wire::MessageNack::Code::kKcpStreamDenied};
    if (entry.second->key != key || !send_control(nack.kControlType, wire::to_bytes(nack)))
      return false;
    if (!entry.second->is_reset()) still_open.push_back(entry.first);
    return true;
  });
  // Acknowledging further data would report denied messages as delivered.
  for (const std::uint32_t number : still_open) {
    in_[number] = std::make_unique<Incoming>(number, budget_);
    in_[number]->state = Incoming::State::kDenied;
  }
}

std::set<KcpStreamKey> Channels::readable_streams() const {
  std::set<KcpStreamKey> out;
  for (const auto& [number, kcp_stream] : in_) {
    if (kcp_stream->is_ready() && oldest_incoming(*kcp_stream->key) == kcp_stream.get())
      out.insert(*kcp_stream->key);
  }
  return out;
}

std::optional<std::uint64_t> Channels::peek(const KcpStreamKey& key) const {
  const Incoming* kcp_stream = oldest_incoming(key);
  if (!kcp_stream || !kcp_stream->is_ready()) return std::nullopt;
  return kcp_stream->decoder().peek_header().message_id;
}

void Channels::cancel(std::uint64_t id) {
  invalidate_caches();
  auto& cancelled = ids().cancelled;
  if (cancelled.size() >= kCancelledMax) cancelled.erase(cancelled.begin());
  cancelled.insert(id);
  // If the message is not at the head of a stream, it is dropped when it gets there.
  for (const auto& [number, kcp_stream] : in_) {
    if (kcp_stream->is_ready() && kcp_stream->decoder().peek_header().message_id == id &&
        should_discard(*kcp_stream)) {
      (void)kcp_stream->take();
      return after_receive(*kcp_stream);
    }
  }
}

std::optional<ReceivedMessage> Channels::take(const KcpStreamKey& key) {
  Incoming* kcp_stream = oldest_incoming(key);
  if (!kcp_stream || !kcp_stream->is_ready()) return std::nullopt;
  invalidate_caches();
  auto message = kcp_stream->take();
  const std::uint64_t id =
      message.header.message_id == wire::kPublishedMessageId ? 0 : message.header.message_id;
  if (id != 0 && key.kind != KcpStreamKind::kReplies) ids().delivered.add(id);
  after_receive(*kcp_stream);  // may erase the stream
  return ReceivedMessage{id, std::move(message.body)};
}

ByteVector Channels::take_batch(const KcpStreamKey& key, std::size_t limit) {
  ByteVector batch;
  invalidate_caches();
  while (batch.size() < limit && has_message(key)) {
    Incoming& kcp_stream = *oldest_incoming(key);
    kcp_stream.take_plain(batch, limit);
    after_receive(kcp_stream);  // may erase the stream
    if (batch.size() >= limit) break;
    if (const auto message = take(key)) wire::append_message(batch, message->id, message->data);
  }
  return batch;
}

std::vector<KcpStreamKey> Channels::closed_channels() const {
  std::vector<KcpStreamKey> out;
  for (const auto& [number, kcp_stream] : in_) {
    if (kcp_stream->is_reset() && kcp_stream->is_ready() &&
        kcp_stream->key->kind == KcpStreamKind::kMessages) {
      out.push_back(*kcp_stream->key);
    }
  }
  return out;
}

}  // namespace ginnel::node

// Message send and receive paths.
//
// An outgoing message waits in `pending_` until the peer's name resolves (pending.cc), and in the
// session's `early` queue until the peer's epoch is confirmed. An incoming message stays in its KCP
// stream until a subscriber consumes it.
#include "node/messaging/messages.h"

#include <algorithm>

#include "proto/wire/datagram.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

using wire::ControlType;
using wire::MessageNack;

namespace {

Result<void, Channels::SendError> send_early(Channels& channels, const EarlyMessage& message) {
  return message.batch ? channels.send(message.stream_key, message.batch)
                       : channels.send(message.stream_key, message.id, message.data);
}

}  // namespace

Error denied_error(const std::string& peer, const std::string& channel) {
  return {Errc::kDenied, "the access rules on " + peer + " deny channel/" + channel,
          "ginnel why " + peer};
}

Error not_served_error(const std::string& peer, const std::string& channel) {
  return {Errc::kNotServed, "no program on " + peer + " handles requests on channel " + channel,
          "on that node, run: ginnel reply " + channel};
}

Error to_error(Channels::SendError error) {
  switch (error) {
    case Channels::SendError::kWouldBlock:
      return {Errc::kWouldBlock, "the channel's send window is full", "wait until it is writable"};
    case Channels::SendError::kTooLarge:
      return {Errc::kTooLarge, "message exceeds 16 MiB", "send it as a file instead"};
    case Channels::SendError::kBadChannel:
      return {Errc::kUsage, "channel name must be 1 to 64 bytes", ""};
    case Channels::SendError::kTooManyStreams:
      return {Errc::kWouldBlock, "64 channels to this peer have messages in flight",
              "wait until it is writable"};
  }
  return {};
}

Result<void, Error> Messages::send(Instant now, std::string_view peer, std::string_view channel,
                                   ConstBytes data) {
  if (!wire::is_valid_channel(channel)) {
    return Fail(to_error(Channels::SendError::kBadChannel));
  }
  if (data.size() > wire::kMessageBytesMax) return Fail(to_error(Channels::SendError::kTooLarge));
  const auto id = names_->resolve(peer);
  if (!id) {
    if (names_->is_unresolvable(peer)) return Fail(id.error());
    return queue_unresolved(now, peer, channel, data);
  }
  const KcpStreamKey kcp_stream{KcpStreamKind::kMessages, std::string(channel)};
  if (auto rejection = acl_->check_stream(self_.id, *id, kcp_stream))
    return Fail(*std::move(rejection));
  if (has_pending_for(peer, kcp_stream)) {
    mark_blocked(*id, kcp_stream);
    return Fail(to_error(Channels::SendError::kWouldBlock));
  }
  Session* session = *id == self_.id ? nullptr : opener_->ensure_session(now, *id);
  if (!session && *id != self_.id)
    return Fail(Error{Errc::kUnreachable, "no path to " + std::string(peer), ""});
  const auto sent =
      session ? send_to(*session, kcp_stream, 0, data) : send_to_self(kcp_stream, 0, data);
  if (sent) return {};
  if (!session || sent.error() == Channels::SendError::kTooManyStreams)
    mark_blocked(*id, kcp_stream);
  return Fail(to_error(sent.error()));
}

BatchPtr Messages::make_batch(std::uint64_t call, std::shared_ptr<const ByteVector> bytes) {
  return {new OutgoingBatch{call, std::move(bytes)},
          [settled = settled_](const OutgoingBatch* batch) {
            settled->push_back(batch->call);
            delete batch;
          }};
}

void Messages::send_batch(Instant now, std::string_view peer, const KcpStreamKey& kcp_stream,
                          BatchPtr batch) {
  const std::uint64_t sequence = ids_.allocate();
  PendingMessage message{std::string(peer), kcp_stream, {}, now + config_.resolve_timeout, 0,
                         std::move(batch)};
  if (!try_dispatch(now, sequence, message)) enqueue(sequence, std::move(message));
}

void Messages::publish(Instant now, const KcpStreamKey& kcp_stream, const BatchPtr& batch) {
  for (const Id& to : listeners(kcp_stream)) {
    if (!backlog_check_at_) backlog_check_at_ = now + SubscriberBacklog::kCheckInterval;
    if (BatchPtr share = backlogs_[{to, kcp_stream}].add(now, batch)) {
      send_batch(now, to.text(), kcp_stream, std::move(share));
    } else {
      report_cut_off(to, kcp_stream.channel, *batch, false);
    }
  }
}

std::vector<Id> Messages::listeners(const KcpStreamKey& kcp_stream) const {
  std::vector<Id> out;
  for (const auto& listener : subscriptions_.listeners(kcp_stream)) out.push_back(listener.id);
  return out;
}

void Messages::pump(Instant now) {
  if (std::exchange(should_resume_, false)) resume(now);
  for (const std::uint64_t call : *settled_) emit(BatchSettled{call});
  settled_->clear();
}

Result<void, Channels::SendError> Messages::send_to(Session& session,
                                                    const KcpStreamKey& kcp_stream,
                                                    std::uint64_t message_id, ConstBytes data,
                                                    const BatchPtr& batch) {
  wake(session);
  if (session.is_ready() && session.messages.early.empty()) {
    Channels& channels = *session.messages.channels;
    return batch ? channels.send(kcp_stream, batch) : channels.send(kcp_stream, message_id, data);
  }
  const std::size_t size = batch ? batch->bytes->size() : data.size();
  Result<void, Channels::SendError> queued = Fail(Channels::SendError::kWouldBlock);
  if (session.messages.early.empty() ||
      session.messages.early_bytes + size <= kChannelWindowBytes) {
    queued = queue_early(session, {kcp_stream, message_id, to_vector(data), false, batch});
  }
  if (!queued && session.id) mark_blocked(*session.id, kcp_stream);
  return queued;
}

// Retains a copy until the peer's HELLO confirms its epoch; see flush_early().
Result<void, Channels::SendError> Messages::queue_early(Session& session, EarlyMessage message) {
  // If the epoch turns out to have changed, early messages are resent whereas older ones are
  // reported as undelivered. They must therefore never share the KCP streams.
  Channels* channels = session.messages.channels.get();
  if (channels && (session.messages.early.empty() ? channels->outstanding_messages() == 0
                                                  : session.messages.early.back().enqueued)) {
    if (auto sent = send_early(*channels, message); !sent) return sent;
    message.enqueued = true;
  }
  session.messages.early_bytes += message.size();
  session.messages.early.push_back(std::move(message));
  if (!channels) open_early_channels(session);
  return {};
}

// Uses the epoch from the hubs' records to open KCP streams before the peer's HELLO, so the first
// message goes out in the first packet.
void Messages::open_early_channels(Session& session) {
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  if (!peer) return;
  std::uint64_t epoch = session.hello.peer_epoch();
  for (const auto& [hub, entry] : peer->hubs) epoch = std::max(epoch, entry.epoch);
  if (epoch == 0) return;
  session.messages.channels = std::make_unique<Channels>(
      Channels::Options{.own_epoch = session.hello.own_epoch(), .peer_epoch = epoch}, budget_);
  for (EarlyMessage& message : session.messages.early) {
    if (!send_early(*session.messages.channels, message)) return;
    message.enqueued = true;
  }
}

// Sends the early messages that are still unsent or were sent under the wrong epoch. If the window
// fills up, sending continues on KcpStreamWritable.
void Messages::flush_early(Session& session) {
  while (!session.messages.early.empty()) {
    const EarlyMessage& message = session.messages.early.front();
    if (!message.enqueued && !send_early(*session.messages.channels, message)) return;
    session.messages.early_bytes -= message.size();
    session.messages.early.pop_front();
  }
  should_resume_ = has_pending();
  notify_writable();
}

Result<void, Error> Messages::send_datagram(Instant now, std::string_view peer,
                                            std::string_view channel, ConstBytes data) {
  if (!wire::is_valid_channel(channel)) {
    return Fail(to_error(Channels::SendError::kBadChannel));
  }
  if (data.size() > kDatagramBytesMax) {
    return Fail(
        Error{Errc::kTooLarge, "datagram exceeds 1024 bytes", "send it as a message instead"});
  }
  const auto id = names_->resolve(peer);
  if (!id) return Fail(id.error());
  const KcpStreamKey kcp_stream{KcpStreamKind::kMessages, std::string(channel)};
  if (auto rejection = acl_->check_stream(self_.id, *id, kcp_stream))
    return Fail(*std::move(rejection));
  Session* session = opener_->ensure_session(now, *id);
  const bool queued = session && sessions_.push_frame(*session, wire::Datagram{channel, data});
  if (!queued)
    return Fail(
        Error{Errc::kUnreachable, "send queue is full or there is no path to the peer", ""});
  return {};
}

// --- Receiving

void Messages::subscribe(std::string_view channel) {
  subscriptions_.add({KcpStreamKind::kMessages, std::string(channel)});
}

void Messages::unsubscribe(std::string_view channel) {
  unsubscribe({KcpStreamKind::kMessages, std::string(channel)});
}

void Messages::unsubscribe(const KcpStreamKey& kcp_stream) {
  subscriptions_.remove(kcp_stream);
  if (subscriptions_.contains(kcp_stream)) return;
  handle_no_listener(self_.id, kcp_stream);
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id) handle_no_listener(*session->id, kcp_stream);
  }
}

void Messages::subscribe_all() { subscriptions_.add_all(); }

void Messages::handle_datagram(const Session& session, ConstBytes body) {
  const auto datagram = wire::parse_datagram(body);
  if (!datagram) return;
  const KcpStreamKey kcp_stream{KcpStreamKind::kMessages, std::string(datagram->channel)};
  if (acl_->check_stream(*session.id, self_.id, kcp_stream)) return;
  emit(DatagramReceived{*session.id, kcp_stream.channel, to_vector(datagram->data)});
}

void Messages::handle_arrived(Session& session, const KcpStreamKey& kcp_stream) {
  if (drop_if_denied(session, kcp_stream)) return;
  if (subscriptions_.contains(kcp_stream)) return subscriptions_.notify(*session.id, kcp_stream);
  handle_no_listener(*session.id, kcp_stream);
}

// Rejects requests and drops published messages. Other messages are kept for a later subscriber.
void Messages::handle_no_listener(const Id& from, const KcpStreamKey& kcp_stream) {
  while (const auto id = peek(from, kcp_stream)) {
    const bool is_published = *id == wire::kPublishedMessageId;
    if (!is_published) reject(from, *id, MessageNack::Code::kNoSubscriber);
    if (!is_published && kcp_stream.kind != KcpStreamKind::kRequests) return;
    (void)take(from, kcp_stream);
  }
}

// Without this, unread channels would eventually block all other traffic from the peer.
bool Messages::evict_unsubscribed(Instant now, Session& session) {
  for (const KcpStreamKey& kcp_stream : session.messages.channels->closed_channels()) {
    if (!session.id || subscriptions_.contains(kcp_stream)) continue;
    while (session.messages.channels->take(kcp_stream)) {
    }
    warn_rate_limited(
        now, session, "E_LIMIT",
        session.id->text() +
            " sent messages on too many channels that have no subscriber; dropping the oldest");
    return true;
  }
  return false;
}

// Flush queued messages before notifying the application, which would otherwise block again.
void Messages::handle_writable(Session& session, const KcpStreamKey& kcp_stream) {
  if (session.is_ready()) flush_early(session);
  if (session.id) mark_blocked(*session.id, kcp_stream);
}

std::optional<std::uint64_t> Messages::peek(const Id& from, const KcpStreamKey& kcp_stream) const {
  if (from == self_.id) return loopback_.peek(kcp_stream);
  const Session* session = find(from);
  return session && session->has_streams() ? session->messages.channels->peek(kcp_stream)
                                           : std::nullopt;
}

std::optional<ReceivedMessage> Messages::take(const Id& from, std::string_view channel) {
  return take(from, {KcpStreamKind::kMessages, std::string(channel)});
}

std::optional<ReceivedMessage> Messages::take(const Id& from, const KcpStreamKey& kcp_stream) {
  if (from == self_.id) {
    should_resume_ = true;
    return loopback_.take(kcp_stream);
  }
  Session* session = find(from);
  if (!session || !session->messages.channels) return std::nullopt;
  wake(*session);
  return session->messages.channels->take(kcp_stream);
}

ByteVector Messages::take_batch(const Id& from, std::string_view channel, std::size_t limit) {
  const KcpStreamKey kcp_stream{KcpStreamKind::kMessages, std::string(channel)};
  if (Session* session = find(from); session && session->has_streams()) {
    wake(*session);
    return session->messages.channels->take_batch(kcp_stream, limit);
  }
  ByteVector batch;
  while (batch.size() < limit) {
    const auto message = take(from, kcp_stream);
    if (!message) break;
    wire::append_message(batch, message->id, message->data);
  }
  return batch;
}

std::size_t Messages::discard_unread() {
  std::size_t count = 0;
  const auto discard = [&](const Id& from, const auto& kcp_streams) {
    for (const KcpStreamKey& kcp_stream : kcp_streams) {
      if (kcp_stream.kind != KcpStreamKind::kMessages) continue;
      while (const auto message = take(from, kcp_stream)) {
        if (message->id == 0) ++count;
      }
    }
  };
  discard(self_.id, loopback_.readable());
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && session->has_streams())
      discard(*session->id, session->messages.channels->readable_streams());
  }
  return count;
}

void Messages::reject(const Id& from, std::uint64_t message_id, MessageNack::Code code) {
  const MessageNack nack{message_id, code};
  if (from == self_.id) return handle_nack(from, nack);
  Session* session = find(from);
  if (message_id == 0 || !session || !session->messages.channels) return;
  session->messages.channels->send_control(ControlType::kMessageNack, wire::to_bytes(nack));
  wake(*session);
}

void Messages::acknowledge(const Id& from, std::uint64_t message_id) {
  if (from == self_.id) return handle_ack(from, message_id);
  Session* session = find(from);
  if (message_id == 0 || !session || !session->messages.channels) return;
  session->messages.channels->acknowledge(message_id);
  wake(*session);
}

std::size_t Messages::outstanding() const {
  std::size_t out = pending_.bytes().total_usage();
  for (const auto& [handle, session] : sessions_.all()) {
    out += session->messages.early_bytes;
    if (session->messages.channels) out += session->messages.channels->outstanding();
  }
  return out;
}

// --- Loopback

Result<void, Channels::SendError> Messages::send_to_self(const KcpStreamKey& kcp_stream,
                                                         std::uint64_t message_id, ConstBytes data,
                                                         const BatchPtr& batch) {
  ByteVector single;
  if (!batch) wire::append_message(single, message_id, data);
  if (!loopback_.push(kcp_stream, batch ? *batch->bytes : single))
    return Fail(Channels::SendError::kWouldBlock);
  if (subscriptions_.contains(kcp_stream)) subscriptions_.notify(self_.id, kcp_stream);
  return {};
}

}  // namespace ginnel::node

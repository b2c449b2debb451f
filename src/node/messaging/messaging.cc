#include "node/messaging/messaging.h"

#include "proto/wire/signing.h"

namespace ginnel::node {

void Messaging::cancel(std::uint64_t call) {
  router_.cancel(call);
  messages_.cancel(call);
  streams_.cancel(call);
}

// --- Session lifecycle

Messaging::ChannelsState Messaging::begin_incarnation(Instant now, Session& session,
                                                      std::uint64_t peer_epoch, bool is_newer) {
  const bool had_channels = session.messages.channels != nullptr;
  if (!had_channels)
    session.messages.channels =
        suspended_.take(*session.id, {session.hello.own_epoch(), peer_epoch});
  const bool is_new_epoch =
      !session.messages.channels || session.messages.channels->peer_epoch() != peer_epoch;
  if (is_new_epoch) {
    const Error restarted{Errc::kUnreachable, "the peer restarted; delivery status is unknown", ""};
    if (is_newer) messages_.fail_unanswered(session, restarted);
    end_incarnation(session, restarted);
    const Channels::Options epochs{session.hello.own_epoch(), peer_epoch};
    session.messages.channels = std::make_unique<Channels>(epochs, budget_);
    for (EarlyMessage& message : session.messages.early) message.enqueued = false;
  }
  if (!had_channels) session.messages.channels->declare_all_lost(now);
  messages_.flush_early(session);
  streams_.retry_pending_opens(now);
  return is_new_epoch   ? ChannelsState::kNew
         : had_channels ? ChannelsState::kUnchanged
                        : ChannelsState::kResumed;
}

std::unique_ptr<Channels> Messaging::end_incarnation(Session& session, const Error& reason) {
  if (!session.messages.channels) return nullptr;
  if (session.id) requests_.drop_peer(*session.id);
  streams_.fail_all(session, reason);
  messages_.fail_in_flight(session, reason);
  return std::exchange(session.messages.channels, nullptr);
}

void Messaging::suspend(Session& session, const Error& reason) {
  suspended_.put(*session.id, end_incarnation(session, reason));
}

void Messaging::move_channels(Instant now, Session& from, Session& to) {
  if (!to.messages.channels) to.messages.channels = std::move(from.messages.channels);
  if (to.messages.channels) to.messages.channels->declare_all_lost(now);
  if (!to.messages.early.empty()) return;
  to.messages.early = std::exchange(from.messages.early, {});
  to.messages.early_bytes = std::exchange(from.messages.early_bytes, 0);
}

void Messaging::end_session(Session& session, const Error& reason) {
  end_incarnation(session, reason);
  messages_.fail_early(session, reason);
  messages_.fail_unanswered(session, reason);
}

// --- Packet I/O

bool Messaging::handle_packet(Instant now, Session& session, wire::FrameType type,
                              ConstBytes body) {
  if (!session.has_streams()) return type != wire::FrameType::kKcp;
  auto handled = session.messages.channels->handle_kcp(now, type, body);
  if (!handled && handled.error() == Channels::Drop::kTooManyStreams &&
      messages_.evict_unsubscribed(now, session)) {
    handled = session.messages.channels->handle_kcp(now, type, body);
  }
  if (!handled) ++sessions_.losses_of(session).kcp_packets;
  return handled || type != wire::FrameType::kKcp;
}

void Messaging::handle_outcome(Instant now, Session& session,
                               const recovery::PacketOutcome& outcome) {
  if (session.has_streams()) session.messages.channels->handle_outcome(now, outcome);
}

std::size_t Messaging::write_frames(Instant now, Session& session, Channels::Packet& packet,
                                    Bytes buffer) {
  if (!session.has_streams() || !can_use_streams(session, directory_)) return 0;
  Channels& channels = *session.messages.channels;
  std::size_t size = channels.poll_frame(now, packet, buffer);
  buffer = buffer.first(std::min(buffer.size(), Channels::kSmallFrameBytes));
  for (std::size_t n = size; n > 0 && size < buffer.size(); size += n) {
    n = channels.poll_frame(now, packet, buffer.subspan(size));
  }
  return size;
}

std::optional<Channels::Event> Messaging::poll_event(Session& session) {
  return session.has_streams() ? session.messages.channels->poll_event() : std::nullopt;
}

void Messaging::run_timers(Instant now, Session& session) {
  if (session.messages.peer_timeout.next_tick()) check_peer_timeout(now, session);
  if (session.has_streams()) session.messages.channels->handle_timeout(now);
}

std::optional<Instant> Messaging::next_deadline(const Session& session) {
  return session.has_streams() ? session.messages.channels->next_timeout() : std::nullopt;
}

// --- Events

void Messaging::pump(Instant now) {
  subscriptions_.advertise(now);
  messages_.pump(now);
  router_.pump(now);
}

void Messaging::resume(Instant now) {
  streams_.retry_pending_opens(now);
  messages_.resume(now);
}

void Messaging::handle_arrived(Session& session, const KcpStreamKey& kcp_stream) {
  if (!session.id) return;
  if (kcp_stream.is_stream()) return streams_.handle_ready(session, kcp_stream, true);
  if (kcp_stream.kind == KcpStreamKind::kReplies)
    return requests_.handle_replies(session, kcp_stream);
  messages_.handle_arrived(session, kcp_stream);
}

void Messaging::handle_writable(Instant now, Session& session, const KcpStreamKey& kcp_stream) {
  if (kcp_stream.is_stream()) return streams_.handle_ready(session, kcp_stream, false);
  messages_.handle_writable(session, kcp_stream);
  resume(now);
}

void Messaging::handle_control(Session& session, wire::ControlType type, ConstBytes body) {
  using wire::ControlType;
  if (!session.id) return;
  switch (type) {
    case ControlType::kMessageAck:
      if (const auto ack = wire::parse_message_ack(body)) {
        messages_.handle_ack(*session.id, ack->message_id);
      }
      return;
    case ControlType::kMessageNack:
      if (const auto nack = wire::parse_message_nack(body)) {
        messages_.handle_nack(*session.id, *nack);
      }
      return;
    case ControlType::kCancel:
      if (const auto cancel = wire::parse_cancel(body)) {
        session.messages.channels->cancel(cancel->message_id);
      }
      return;
    case ControlType::kKcpStreamReset:
      if (const auto reset = wire::parse_kcp_stream_reset(body)) {
        session.messages.channels->handle_reset(reset->kcp_stream);
      }
      return;
    case ControlType::kStreamReset:
      if (const auto reset = wire::parse_stream_reset(body)) {
        streams_.handle_reset(session, *reset);
      }
      return;
    default: return;
  }
}

std::vector<wireguard::PeerHandle> Messaging::sessions_with_channels() const {
  std::vector<wireguard::PeerHandle> out;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->messages.channels) out.push_back(handle);
  }
  return out;
}

void Messaging::handle_budget_freed(Session& session) {
  session.messages.channels->handle_budget_freed();
  wake(session);
}

// --- Timeouts

bool Messaging::has_outstanding(const Session& session) {
  return !session.messages.early.empty() ||
         (session.messages.channels && session.messages.channels->outstanding_messages() > 0);
}

void Messaging::update_peer_timeout(Instant now, Session& session) {
  const bool has_pending = has_outstanding(session);
  if (has_pending != session.messages.peer_timeout.next_tick().has_value()) {
    session.messages.peer_timeout.tick(now, session.last_activity(), has_pending);
  }
}

// A peer times out after Config::retain without traffic while data is outstanding.
void Messaging::check_peer_timeout(Instant now, Session& session) {
  session.messages.peer_timeout.tick(now, session.last_activity(), has_outstanding(session));
  if (session.messages.peer_timeout.elapsed() >= config_.retain) handle_peer_timeout(session);
}

void Messaging::handle_peer_timeout(Session& session) {
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  const std::string name = peer ? peer->record.name : std::string("the peer");
  const Error reason{Errc::kUnreachable, name + " did not respond within network.retain",
                     "ginnel why " + name};
  session.messages.peer_timeout.stop();
  streams_.fail_all(session, reason);
  messages_.handle_peer_timeout(session, reason);
}

void Messaging::handle_timeout(Instant now) {
  if (messages_.has_pending()) resume(now);
  messages_.handle_timeout(now);
  streams_.handle_timeout(now);
  pump(now);
}

}  // namespace ginnel::node

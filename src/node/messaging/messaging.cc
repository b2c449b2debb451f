#include "node/messaging/messaging.h"

#include <ginnel/remedy.h>

#include "node/core/ping_ids.h"

namespace ginnel::node {
namespace {

// How many ticks of PeerTimeout after the last data a waiting application is worth eager probes.
constexpr std::uint8_t kEagerTicks = 60;

// If either side rejects the other, handshakes and HELLOs keep arriving, but no data can pass.
std::optional<Instant> last_useful_activity(const SessionTable& sessions, const Session& session) {
  if (sessions.is_signaling_only(session)) return std::nullopt;
  return session.hello.is_complete() ? session.last_activity() : std::nullopt;
}

}  // namespace

void Messaging::cancel(std::uint64_t call) {
  sender_.cancel(call);
  streams_.cancel(call);
}

// --- Session lifecycle

Messaging::ChannelsState Messaging::begin_incarnation(Instant now, Session& session,
                                                      std::uint64_t peer_epoch) {
  const bool had_channels = session.messages.channels != nullptr;
  const Channels::Options epochs{session.hello.own_epoch(), peer_epoch};
  if (!had_channels) session.messages.channels = suspended_.take(*session.id, epochs);
  const bool is_new_epoch = !session.messages.channels ||
                            session.messages.channels->peer_epoch() != epochs.peer_epoch ||
                            session.messages.channels->own_epoch() != epochs.own_epoch;
  if (is_new_epoch) {
    const Error restarted{Errc::kUnreachable, "the peer restarted; delivery status is unknown", ""};
    sessions_.retire(end_incarnation(session, MessageSender::PeerLoss::kRestarted, restarted));
    session.messages.channels = std::make_unique<Channels>(epochs, budget_);
  }
  // Resumed channels had packets in flight on an earlier session, whose outcomes nobody will
  // report. They may also hold parcels that arrived before the suspension.
  if (!had_channels) session.messages.channels->declare_all_lost(now);
  if (!had_channels && !is_new_epoch) receiver_.schedule_review();
  session.messages.first_early_frame.reset();
  receiver_.handle_session_ready(session);
  sender_.handle_epoch_confirmed(now, *session.id);
  streams_.retry_pending_opens(now);
  return is_new_epoch   ? ChannelsState::kNew
         : had_channels ? ChannelsState::kUnchanged
                        : ChannelsState::kResumed;
}

std::unique_ptr<Channels> Messaging::end_incarnation(Session& session, MessageSender::PeerLoss loss,
                                                     const Error& reason) {
  if (session.has_streams()) streams_.fail_all(session, reason);
  if (session.has_streams() && session.id) receiver_.handle_peer_gone(*session.id);
  sender_.handle_peer_loss(session, loss, reason);
  session.messages.is_peer_stopping = false;
  return std::exchange(session.messages.channels, nullptr);
}

void Messaging::suspend(Session& session, const Error& reason) {
  receiver_.handle_evicted(*session.id);
  suspended_.put(*session.id,
                 end_incarnation(session, MessageSender::PeerLoss::kSessionClosed, reason));
}

void Messaging::move_channels(Instant now, Session& from, Session& to) {
  if (!to.messages.channels) to.messages.channels = std::move(from.messages.channels);
  if (to.messages.channels) to.messages.channels->declare_all_lost(now);
  to.messages.is_peer_stopping = from.messages.is_peer_stopping;
}

void Messaging::end_session(Session& session, const Error& reason) {
  sessions_.retire(end_incarnation(session, MessageSender::PeerLoss::kSessionClosed, reason));
}

// --- Packet I/O

bool Messaging::handle_packet(Instant now, Session& session, wire::FrameType type,
                              ConstBytes body) {
  if (!session.has_streams()) return type != wire::FrameType::kKcp;
  if (type == wire::FrameType::kKcp) session.messages.eager_ticks = kEagerTicks;
  const auto handled = session.messages.channels->handle_kcp(now, type, body);
  if (!handled) {
    ++sessions_.losses_of(session).kcp_packets;
    out_.count_drop(DropReason::kStreamPacket);
    if (handled.error() == Channels::Drop::kEpochMismatch) session.hello.handle_epoch_mismatch(now);
  }
  // Data of a reset stream is acknowledged, or aborting a transfer would look like congestion.
  return handled || type != wire::FrameType::kKcp ||
         handled.error() == Channels::Drop::kStreamReset;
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
  if (size > 0 && !session.is_ready() && !session.messages.first_early_frame)
    session.messages.first_early_frame = now;
  buffer = buffer.first(std::min(buffer.size(), Channels::kSmallFrameBytes));
  for (std::size_t n = size; n > 0 && size < buffer.size(); size += n) {
    n = channels.poll_frame(now, packet, buffer.subspan(size));
  }
  return size;
}

std::optional<Channels::Event> Messaging::poll_event(Session& session,
                                                     const Channels::ControlFilter& accepts) {
  return session.has_streams() ? session.messages.channels->poll_event(accepts) : std::nullopt;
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
  buffers_.messages->trim(now);
  subscriptions_.advertise(now);
  receiver_.pump(now);
  sender_.pump(now);
  // An acknowledgment can make the sender try this node again.
  while (const auto ack = receiver_.poll_local_ack()) {
    handle_ack(now, self_.id, ack->type, ack->body);
    sender_.pump(now);
  }
}

void Messaging::resume(Instant now) {
  streams_.retry_pending_opens(now);
  sender_.resume(now);
}

void Messaging::enforce_acl() {
  streams_.enforce_acl();
  receiver_.schedule_review();
  emit(AccessReduced{});
}

void Messaging::handle_arrived(Instant now, Session& session, const KcpStreamKey& kcp_stream) {
  if (!session.id) return;
  if (kcp_stream.is_stream()) return streams_.handle_ready(session, kcp_stream, true);
  if (kcp_stream.kind != KcpStreamKind::kReplies)
    return receiver_.handle_arrived(now, {*session.id, kcp_stream});
  while (const auto reply = session.messages.channels->take(kcp_stream))
    sender_.handle_reply(now, *session.id, reply->id, reply->data);
  wake(session);
}

void Messaging::handle_writable(Instant now, Session& session, const KcpStreamKey& kcp_stream) {
  if (kcp_stream.is_stream()) return streams_.handle_ready(session, kcp_stream, false);
  if (session.id) sender_.resume(now, *session.id);
}

void Messaging::handle_ack(Instant now, const Id& from, wire::ControlType type, ConstBytes body) {
  if (type == wire::ControlType::kMessageAck) {
    if (const auto ack = out_.parsed(wire::parse<wire::MessageAck>(body)))
      sender_.handle_ack(now, from, ack->message_id);
  } else if (type == wire::ControlType::kMessageFailed) {
    if (const auto failed = out_.parsed(wire::parse<wire::MessageFailed>(body)))
      sender_.handle_failed(from, *failed);
  } else if (type == wire::ControlType::kCredit) {
    if (const auto credit = out_.parsed(wire::parse<wire::Credit>(body)))
      sender_.handle_credit(now, from, *credit);
  } else if (const auto nack = out_.parsed(wire::parse<wire::MessageNack>(body))) {
    sender_.handle_nack(now, from, *nack);
  }
}

void Messaging::handle_control(Instant now, Session& session, wire::ControlType type,
                               ConstBytes body) {
  using wire::ControlType;
  if (!session.id) return;
  switch (type) {
    case ControlType::kRecall:
      if (const auto recall = out_.parsed(wire::parse<wire::Recall>(body)))
        receiver_.handle_recall(*session.id, *recall);
      return;
    case ControlType::kCredit:
    case ControlType::kMessageAck:
    case ControlType::kMessageFailed:
    case ControlType::kMessageNack: return handle_ack(now, *session.id, type, body);
    case ControlType::kGoAway:
      if (const auto go_away = out_.parsed(wire::parse<wire::GoAway>(body))) {
        sender_.handle_go_away(now, session, go_away->last_message_id);
      }
      return;
    case ControlType::kCancel:
      if (const auto cancel = out_.parsed(wire::parse<wire::Cancel>(body))) {
        receiver_.handle_cancel(*session.id, cancel->message_id);
        session.messages.channels->cancel(cancel->message_id);
      }
      return;
    case ControlType::kKcpStreamReset:
      if (const auto reset = out_.parsed(wire::parse<wire::KcpStreamReset>(body))) {
        session.messages.channels->handle_reset(reset->kcp_stream);
      }
      return;
    case ControlType::kStreamReset:
      if (const auto reset = out_.parsed(wire::parse<wire::StreamReset>(body))) {
        streams_.handle_reset(session, *reset);
      }
      return;
    default: return;
  }
}

std::vector<Session*> Messaging::sessions_with_channels() const {
  std::vector<Session*> out;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->messages.channels) out.push_back(session.get());
  }
  return out;
}

void Messaging::handle_budget_freed(Session& session) {
  if (session.has_streams()) session.messages.channels->handle_budget_freed();
  wake(session);
}

// --- Timeouts

bool Messaging::awaits_peer(const Session& session) const {
  return session.messages.has_unacknowledged() ||
         (session.id && (sender_.has_parcels_for(*session.id) || streams_.has_open(*session.id)));
}

void Messaging::update_peer_timeout(Instant now, Session& session) {
  SessionMessages& state = session.messages;
  state.awaits_peer = awaits_peer(session);
  if (state.has_unacknowledged()) state.eager_ticks = kEagerTicks;
  if (state.awaits_peer != state.peer_timeout.next_tick().has_value())
    state.peer_timeout.tick(now, last_useful_activity(sessions_, session), state.awaits_peer);
}

// Parcels fail once they have waited for a silent peer for Config::retain. The silence that only a
// stream has waited through does not count toward that. With nothing to retransmit, only a probe
// distinguishes a dead peer from a quiet one.
void Messaging::check_peer_timeout(Instant now, Session& session) {
  PeerTimeout& timeout = session.messages.peer_timeout;
  if (now < *timeout.next_tick()) return;
  const Nanoseconds before = timeout.elapsed();
  timeout.tick(now, last_useful_activity(sessions_, session), awaits_peer(session));
  const Nanoseconds silence = timeout.elapsed();
  if (session.id && silence / config_.retain > before / config_.retain)
    subscriptions_.report_silence(now, *session.id, now);
  const bool has_stream = session.id && streams_.has_open(*session.id);
  if (has_stream && !sender_.has_parcels_for(*session.id)) timeout.start_lap();
  if (timeout.lap() >= config_.retain) {
    timeout.start_lap();
    sender_.handle_peer_loss(session, MessageSender::PeerLoss::kTimedOut,
                             silence_error(session, "network.retain"));
  }
  if (silence >= kStreamSilenceMax) {
    timeout.stop();
    return streams_.fail_all(session, silence_error(session, "15 minutes"));
  }
  // An outage can outlast the keys, and would let the node become idle and back off from its hubs.
  if (silence >= config_.retain / 3 && has_stream) (void)opener_->ensure_session(now, *session.id);
  const bool needs_probe = timeout.next_tick() && session.is_ready() && session.has_key_pair &&
                           !session.messages.has_unacknowledged() &&
                           silence + PeerTimeout::kTickInterval >= config_.retain / 6;
  if (needs_eager_probe(now, session) || needs_probe)
    sessions_.push_frame(session, wire::Ping{.id = kLivenessProbeId});
}

// The host of a killed process answers packets with an ICMP error, which is how we learn of the
// crash. A caller that only waits for its reply sends no packets, so it probes on each tick. To
// save traffic, metered nodes and calls that have long been waiting do not.
bool Messaging::needs_eager_probe(Instant now, Session& session) {
  if (session.messages.eager_ticks == 0) return false;
  --session.messages.eager_ticks;
  return !idle_.is_metered() && session.is_ready() && session.uses_path(kSocket) &&
         session.last_activity() < now - PeerTimeout::kTickInterval / 2 && has_callers(session);
}

bool Messaging::has_callers(const Session& session) {
  return session.id && (streams_.is_opening(*session.id) || sender_.has_calls_to(*session.id));
}

// An outage can look the same, so established streams are not affected.
void Messaging::handle_peer_gone(Instant now, Session& session) {
  const Peer* peer = directory_.find(*session.id);
  const std::string name = peer ? peer->record.name : std::string("the peer");
  const Error reason{Errc::kUnreachable,
                     name + " is no longer running: its UDP port is closed",
                     Remedy::kDiagnosePeer,
                     {name}};
  subscriptions_.selector().set_liveness(now, *session.id, Liveness::kGone);
  // A peer that has sent GOAWAY may be restarting, so the opens keep waiting for it.
  if (!session.messages.is_peer_stopping) streams_.fail_opens_to(*session.id, reason);
  sender_.handle_peer_gone(session, reason);
}

Error Messaging::silence_error(const Session& session, std::string_view limit) const {
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  const std::string name = peer ? peer->record.name : std::string("the peer");
  const std::string cause = sessions_.is_signaling_only(session)
                                ? " has no direct path, and the hub does not relay traffic"
                                : " did not respond within " + std::string(limit);
  return {Errc::kUnreachable, name + cause, Remedy::kDiagnosePeer, {name}};
}

void Messaging::handle_timeout(Instant now) {
  sender_.handle_timeout(now);
  streams_.handle_timeout(now);
  pump(now);
}

}  // namespace ginnel::node

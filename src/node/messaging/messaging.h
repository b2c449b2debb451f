// The node's messaging component: messages, requests and streams, carried on each session's KCP
// streams (channels/). See docs/design/messaging.md.
//
// It connects MessageSender, MessageReceiver and Streams to the sessions, and guarantees that no
// wait outlasts the peer. When a peer restarts or is rejected, each stream and parcel that depends
// on it fails or is routed again. Silence has that effect on parcels after Config::retain, and on
// streams after kStreamSilenceMax.
#pragma once
#include "node/messaging/message_sender.h"
#include "node/messaging/pings.h"
#include "node/messaging/streams.h"
#include "node/messaging/suspended_channels.h"

namespace ginnel::node {

// Memory budget for all KCP streams of the node.
inline constexpr std::size_t kNodeBudgetBytes = std::size_t{64} << 20;

class Messaging : Component {
 public:
  // `epoch` identifies this incarnation.
  Messaging(const NodeContext& node, std::uint64_t epoch)
      : Component(node),
        opener_(node.services.opener),
        buffers_{node.sessions.window_budget()},
        ids_(epoch),
        subscriptions_(node),
        receiver_(node, subscriptions_, suspended_, *buffers_.messages),
        sender_(node, ids_, subscriptions_, receiver_, suspended_, budget_),
        streams_(node, ids_, subscriptions_),
        pings_(node) {}

  MessageSender& sender() { return sender_; }
  const MessageSender& sender() const { return sender_; }
  MessageReceiver& receiver() { return receiver_; }
  const Subscriptions& subscriptions() const { return subscriptions_; }
  Pings& pings() { return pings_; }
  Streams& streams() { return streams_; }
  const Streams& streams() const { return streams_; }
  // Cancels an acknowledged send, request or stream open without emitting an event.
  void cancel(std::uint64_t call);

  // --- Session lifecycle

  enum class ChannelsState : std::uint8_t { kUnchanged, kResumed, kNew };
  // Called when the peer's HELLO is accepted.
  ChannelsState begin_incarnation(Instant now, Session& session, std::uint64_t peer_epoch);
  // Sets aside the channels of a rejected peer, which may be accepted again without restarting.
  void suspend(Session& session, const Error& reason);
  // Called when the same peer incarnation switches to another session.
  static void move_channels(Instant now, Session& from, Session& to);
  void end_session(Session& session, const Error& reason);

  // --- Packet I/O

  // Handles KCP and KCP_WINDOW frames. Returns false if data was dropped.
  bool handle_packet(Instant now, Session& session, wire::FrameType type, ConstBytes body);
  static void handle_outcome(Instant now, Session& session, const recovery::PacketOutcome& outcome);
  // Only the first frame may fill `buffer`; more are appended while the packet is small.
  std::size_t write_frames(Instant now, Session& session, Channels::Packet& packet, Bytes buffer);
  std::optional<Channels::Event> poll_event(Session& session,
                                            const Channels::ControlFilter& accepts);
  void run_timers(Instant now, Session& session);
  // Returns when to check for a peer timeout. The check runs even while the node's traffic is
  // paused.
  static std::optional<Instant> next_liveness_check(const Session& session) {
    return session.messages.peer_timeout.next_tick();
  }
  static std::optional<Instant> next_deadline(const Session& session);

  // --- Events

  // Completes deferred work. Call it before transmitting.
  void pump(Instant now);
  // Call when a name resolves or a session is established.
  void resume(Instant now);
  // Terminates the streams and queued messages that a changed ACL denies.
  void enforce_acl();
  void handle_arrived(Instant now, Session& session, const KcpStreamKey& kcp_stream);
  void handle_writable(Instant now, Session& session, const KcpStreamKey& kcp_stream);
  void handle_control(Instant now, Session& session, wire::ControlType type, ConstBytes body);
  // Returns true once after the exhausted budget gains space. The caller then calls
  // handle_budget_freed() for each session.
  bool take_freed_budget() { return budget_.take_freed(); }
  std::vector<Session*> sessions_with_channels() const;
  void handle_budget_freed(Session& session);

  // Returns true if an application waits for the peer to answer a call or to accept a stream.
  bool has_callers(const Session& session);
  // Fails those, because the peer's process seems to have died. See CrashDetector.
  void handle_peer_gone(Instant now, Session& session);

  void update_peer_timeout(Instant now, Session& session);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(earlier(earlier(sender_.next_timeout(), streams_.next_timeout()),
                           buffers_.messages->next_timeout()),
                   earlier(receiver_.next_timeout(), subscriptions_.next_timeout()));
  }

 private:
  // Reports unconfirmed messages and detaches the channels. They can be reused only if neither
  // epoch changes; see suspend().
  std::unique_ptr<Channels> end_incarnation(Session& session, MessageSender::PeerLoss loss,
                                            const Error& reason);
  void handle_ack(Instant now, const Id& from, wire::ControlType type, ConstBytes body);
  bool awaits_peer(const Session& session) const;
  void check_peer_timeout(Instant now, Session& session);
  bool needs_eager_probe(Instant now, Session& session);
  Error silence_error(const Session& session, std::string_view limit) const;

  Service<SessionOpener> opener_;
  const SharedBuffers buffers_;
  MemoryBudget budget_{kNodeBudgetBytes, kReceiveReserveBytes, &buffers_};
  MessageIds ids_;
  Subscriptions subscriptions_;
  SuspendedChannels suspended_;
  MessageReceiver receiver_;
  MessageSender sender_;
  Streams streams_;
  Pings pings_;
};

}  // namespace ginnel::node

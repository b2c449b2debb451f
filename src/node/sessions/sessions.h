// The subsystem that opens, authenticates, schedules and closes sessions. It passes the packets and
// events of each session to the other subsystems. See docs/design/identity.md.
#pragma once
#include "node/core/node_state.h"
#include "node/sessions/crash_detector.h"
#include "node/sessions/dispatcher.h"
#include "node/sessions/evictor.h"

namespace ginnel::node {

class Sessions final : Component,
                       SessionManager::Delegate,
                       HelloHandler::Delegate,
                       DuplicateDetector::Delegate {
 public:
  Sessions(NodeState& state, const Subsystems& node);

  // --- sessions.cc: events
  // Queues GOODBYE for all hubs and peers, and stops accepting handshakes.
  void leave(Instant now);
  void handle_route_change(Instant now, Session& session) override;
  void handle_self_changed(Instant now, const PeerRecord& before);
  void handle_clock_step(Instant now);

  // --- scheduling.cc: transmissions and timers
  // Returns the first datagram of the next session's turn.
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  // Call when the memory budget of the KCP streams has space again.
  void resume_blocked_senders(Instant now);
  void handle_timeout(Instant now);
  // Call after the timers of all subsystems, since any of them can start a handshake.
  void finish_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

  SessionManager manager;
  PacketBuilder packets;
  CrashDetector crashes;
  DuplicateDetector duplicates;
  HelloHandler hello;
  Evictor evictor;
  WorkMeter meter;
  Dispatcher dispatcher;

 private:
  void handle_peer_accepted(Instant now, Session& session,
                            const HelloHandler::Accepted& accepted) override;
  void handle_default_route_change(const Session& session) override;
  void handle_peer_disconnected(const Id& id) override;
  void handle_session_closing(Session& session, const Error& reason) override;
  void handle_candidate_accepted(Instant now, Session& session, const wireguard::Route& from,
                                 Bytes packet) override;

  std::optional<Transmit> next_urgent_datagram(Instant now, Bytes slot);
  void handle_session_drained(Instant now, Session& session);
  void handle_session_timeouts(Instant now);
  std::optional<Instant> next_session_deadline() const;
  std::optional<Instant> next_deadline(const Session& session) const;
  void schedule_session(Instant now, Session& session);
  void handle_session_timeout(Instant now, Session& session);
  void sweep_traffic(Instant now);
  void store_handshake_history(Instant now);

  const Subsystems node_;
  Service<ChangeObserver> observer_;
  HandshakeHistory& handshakes_;
  std::optional<Instant> next_sweep_;  // next poll of the data plane's counters
};

}  // namespace ginnel::node

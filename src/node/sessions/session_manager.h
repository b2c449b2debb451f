// Manages the lifecycle and route of each session, and keeps the WireGuard device in step:
//
//   1. A session opens on demand, or when a peer initiates a handshake.
//   2. The first key pair starts the HELLO exchange (hello_handler.h).
//   3. When it closes, the delegate releases the state that other components hold for it.
#pragma once
#include "node/core/identity/handshake_history.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/paths/path_manager.h"
#include "node/paths/relay/relay_server.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "node/reporting/counters.h"

namespace ginnel::node {

class Registrar;

class SessionManager final : Component, public SessionOpener, public SessionControl {
 public:
  class Delegate {
   public:
    /// The session's route, or the transport to its relay, changed.
    virtual void handle_route_change(Instant now, Session& session) = 0;
    virtual void handle_default_route_change(const Session& session) = 0;
    /// The peer's current session is closing.
    virtual void handle_peer_disconnected(const Id& id) = 0;
    /// Called for every session, authenticated or not, just before it is closed.
    virtual void handle_session_closing(Session& session, const Error& reason) = 0;

   protected:
    ~Delegate() = default;
  };

  SessionManager(const NodeContext& context, Delegate& delegate, const LocalIdentity& identity,
                 Directory& nodes, HandshakeHistory& handshakes, AdmissionPolicy& admission,
                 PathManager& paths, TransportManager& transports, RelayServer& relay,
                 Registrar* registrar, HubClient& hub_client, NodeCounters& counters)
      : Component(context),
        delegate_(delegate),
        identity_(identity),
        nodes_(nodes),
        handshakes_(handshakes),
        admission_(admission),
        paths_(paths),
        transports_(transports),
        relay_(relay),
        registrar_(registrar),
        hub_client_(hub_client),
        counters_(counters) {}

  Session* ensure_session(Instant now, const Id& id) override;
  Session* ensure_background_session(Instant now, const Id& id) override;

  Session* create_session(Instant now, const crypto::SessionPublic& key) override;
  void drop_session(wireguard::PeerHandle handle, const Error& reason) override;
  void set_route(Instant now, Session& session, const wireguard::Route& route) override;
  void set_direct_route(Instant now, Session& session,
                        const std::optional<wireguard::Route>& route) override;
  bool apply_key_rotation(Instant now, Session& session, const PeerRecord& record) override;
  void unregister(Instant now, const Id& id) override;

  /// Drains the WireGuard device's events.
  void handle_device_events(Instant now);
  /// Records the peer's latest handshake timestamp, for replay protection across restarts.
  void record_handshake(Instant now, const Session& session);

 private:
  bool is_key_unproven(const Session& session) const;
  Session& add_session(wireguard::PeerHandle handle, const crypto::SessionPublic& key);
  wireguard::PeerConfig make_peer_config(const crypto::SessionPublic& key, bool provisional) const;
  void evict_provisional_if_full();
  void handle_unknown_initiator(Instant now, const wireguard::UnknownInitiator& initiator);
  std::optional<wireguard::Route> initial_route(const Peer& peer) const;
  void publish_default_route(Instant now, Session& session,
                             const std::optional<wireguard::Route>& before);
  void handle_source(Instant now, const wireguard::Authenticated& packet);
  void handle_established(Instant now, Session& session);
  void handle_failed(Instant now, Session& session);

  Delegate& delegate_;
  const LocalIdentity& identity_;
  Directory& nodes_;
  HandshakeHistory& handshakes_;
  AdmissionPolicy& admission_;
  PathManager& paths_;
  TransportManager& transports_;
  RelayServer& relay_;
  Registrar* const registrar_;  // null unless this node is a hub
  HubClient& hub_client_;
  NodeCounters& counters_;
  std::list<wireguard::PeerHandle> provisional_;  // oldest first; some may have authenticated since
};

}  // namespace ginnel::node

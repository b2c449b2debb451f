// The client side of a node's hub connections. Implemented in:
//
//   hub_list.cc     configured and learned hubs
//   link.cc         handshake, registration and heartbeats
//   hub_records.cc  the hubs in the record set
//   hub_status.cc   status and diagnosis
#pragma once
#include "node/core/identity/hub_certificate_fetcher.h"
#include "node/paths/hub_client/hub_diagnosis.h"
#include "node/paths/hub_client/learned_hubs.h"
#include "node/paths/path_manager.h"
#include "node/trust/record_service.h"
#include "proto/path/nat64.h"

namespace ginnel::node {

// How long to try each of a hub's endpoints.
inline constexpr Nanoseconds kHubEndpointTimeout = 1s;
// Retry delay after being rejected as revoked or not allowed.
inline constexpr Nanoseconds kRejectedBackoff = 10s;

class HubClient : Component {
 public:
  HubClient(const NodeContext& node, const LocalIdentity& own, const TrustStore& trust,
            RecordService& records, Directory& directory, LocalEndpoints& local_endpoints,
            PathManager& paths, Rng rng)
      : Component(node),
        opener_(node.services.opener),
        session_control_(node.services.session_control),
        registered_(node.services.registered),
        observer_(node.services.observer),
        directory_service_(node.services.directory),
        own_(own),
        trust_(trust),
        records_(records),
        mutable_directory_(directory),
        local_endpoints_(local_endpoints),
        paths_(paths),
        certificate_fetcher_(std::move(rng)) {}
  // Connects to the configured hubs. `stored` holds the addresses that they have moved to.
  void start(Instant now, ConstBytes stored = {});

  // --- Hub list

  // Updates the resolved endpoints of `Config::hubs[hub]`.
  void set_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints);
  void set_nat64(Instant now, path::Nat64 nat64);
  // Call when the host's routes have changed.
  void refresh_endpoints(Instant now);
  bool is_configured(const crypto::SessionPublic& key) const;
  // Records a session key rotation by a hub or by this node.
  void change_key(const crypto::SessionPublic& from, const crypto::SessionPublic& to);
  // Dials the hubs in the record set, and stops expecting revoked ones, even if configured.
  void refresh_hubs(Instant now);
  // The "HOST:PORT" names in the hubs' records. The driver resolves them and calls set_resolved().
  std::map<Id, std::vector<std::string>> learned_hosts() const;
  void set_resolved(Instant now, const Id& hub, std::vector<Endpoint> endpoints);
  // Returns true for an endpoint at which a hub is dialed, unless the operator has supplied it or
  // a hub has responded there.
  bool is_unvalidated(const Endpoint& endpoint) const;
  // Returns true while a lost hub is dialed at such an endpoint. The session's old keys still work,
  // but the endpoint may be a victim's, so only the handshake may be sent there.
  bool awaits_validation(const Session& session) const;
  // Tries user-supplied endpoints for the unreachable hubs, which must still prove their keys.
  // Fails with kUsage if all hubs are online.
  Result<void, Error> discover(Instant now, const std::vector<Endpoint>& endpoints);
  void add(Instant now, const crypto::SessionPublic& key, std::vector<Endpoint> endpoints);

  // --- Per-hub link

  // Starts registration once the hub is authenticated. `is_new` marks a new session or hub
  // incarnation.
  void handle_hello(Instant now, Session& hub, bool is_new);
  // Starts a registration that has been waiting for the hub's records.
  void handle_synced(Instant now, Session& hub);
  // Records why either side rejected the other, for display while the hub is offline.
  void set_rejection(Session& session, wire::RejectCode code) { session.hub.rejection = code; }
  // Call when this node rejects the certificate in a HELLO.
  void handle_certificate_rejected(Session& session, wire::RejectCode code);
  // Called when the hub reports that this node's registration has expired.
  void handle_not_registered(Instant now, Session& hub);
  // Takes the link down because the hub's key changed. Returns its endpoints for add().
  std::vector<Endpoint> retire_key(Instant now, Session& session,
                                   const crypto::SessionPublic& next);
  // Runs the link's timers and cycles through endpoints if the hub is unresponsive.
  void handle_session_timeout(Instant now, Session& hub);
  static std::optional<Instant> next_deadline(const Session& session);
  // Forwards to HubLink for hub sessions.
  static void handle_data_ack(Instant now, const Session& session) {
    if (session.is_to_hub()) session.hub.link->handle_data_ack(now);
  }
  static std::optional<Instant> last_data_ack(const Session& session) {
    return session.is_to_hub() ? session.hub.link->last_data_ack() : std::nullopt;
  }
  bool is_register_due(Instant now, const Session& hub) const {
    return hub.hub.link->register_due(now);
  }
  void send_register(Instant now, Session& hub, std::vector<wire::LinkReport> links);
  void send_due_heartbeat(Instant now, Session& hub);
  void handle_registered(Instant now, Session& hub, const wire::Registered& message);
  void handle_heartbeat_ack(Instant now, Session& hub, const wire::HeartbeatAck& ack);
  // Takes the link down and retries after kRejectedBackoff.
  void handle_evicted(Instant now, Session& hub, const wire::Rejected& rejected);
  void handle_goodbye(Instant now, Session& hub, Nanoseconds return_delay);
  void handle_failed(Instant now, Session& hub);
  // Stops using the hub's relay and discards its listings.
  void mark_lost(Instant now, Session& hub);
  // Demotes the session to a peer session because the certificate is not a hub's.
  void remove_link(Instant now, Session& session);
  // Schedules a REGISTER because local endpoints or links changed.
  void announce(Instant now);
  void announce_to(Instant now, Session& hub);
  void handle_idle_change(Instant now);

  // --- Queries

  bool has_online_hub() const;
  // Returns true if hubs are known but none is online.
  bool is_lost() const;
  // In a shared-secret network any member can sign a claim to any address. Only the first
  // configured hub that a starting node reaches may declare a conflict; a node that is online keeps
  // its address.
  bool is_address_authority(const Session& session) const {
    return is_configured(session.key) && !has_online_hub();
  }
  // Returns true if every known hub is online.
  bool has_all_hubs() const;
  // Returns any direct hub endpoint, as a representative external destination.
  std::optional<Endpoint> endpoint() const;
  std::vector<HubStatus> statuses() const;
  // Returns the hub's first few candidate endpoints.
  static std::vector<Endpoint> endpoints_of(const Session& hub);
  // Returns the endpoints of configured hubs whose key is still unknown.
  std::vector<Endpoint> unidentified_endpoints() const;

  // --- Driver API

  void handle_stun_response(Instant now, const Endpoint& from, ConstBytes bytes);
  // Sends pending certificate requests for `at` over its TCP connection.
  void fetch_over_tcp(Instant now, const Endpoint& at);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  // Call before NAT discovery runs.
  void refresh_stun_servers(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct ConfiguredHub {
    std::string text;
    std::optional<crypto::SessionPublic> key;  // from the configuration or the certificate
    std::vector<Endpoint> endpoints;           // resolved from `text`
    std::optional<Endpoint> moved_to;  // its last address, unless that is one of `endpoints`
    // Where its certificate came from, until it is online. If the key is new, no record leads
    // there.
    std::optional<Endpoint> found_at;
    bool wrong_network = false;
    std::optional<crypto::SessionPublic> revoked_key;  // another hub may have the address now
    std::optional<Instant> refetch_at;                 // next certificate request
  };
  Session* find_by_key(const crypto::SessionPublic& key) const;
  void update_endpoints(Instant now, std::size_t index, std::vector<Endpoint> endpoints);
  std::vector<Endpoint> candidate_endpoints(const ConfiguredHub& hub) const;
  std::vector<Endpoint> dialable(const std::vector<Endpoint>& endpoints) const;
  void cache_address(const Session& hub);
  void detect_move(Session& hub);
  std::optional<Endpoint> last_known_endpoint(const crypto::SessionPublic& key) const;
  bool is_configured_at(const crypto::SessionPublic& key, const Endpoint& at) const;
  bool is_trusted(const Endpoint& endpoint) const;
  void learn(Instant now, const Id& id, const records::HubInfo& info);
  void drop_hub(Instant now, const crypto::SessionPublic& key, const char* reason);
  void connect_configured(Instant now, std::size_t index);
  void connect_learned(Instant now, const crypto::SessionPublic& key);
  void expire_learned_hubs(Instant now);
  void connect(Instant now, const crypto::SessionPublic& key);
  void dial(Instant now, const crypto::SessionPublic& key, std::vector<Endpoint> endpoints);
  void handle_key_discovered(Instant now, std::size_t index, const crypto::SessionPublic& key);
  void refresh_hub_keys(Instant now);
  std::vector<HubStatus> unidentified_hubs() const;

  void record_hub_change(Instant now);
  void apply_interval(Instant now, Session& hub);
  void try_next_endpoint(Instant now, Session& hub);
  bool is_registered_here(const Session& hub) const;
  std::optional<wireguard::Route> next_relayed_route(Instant now, Session& hub);
  void set_observed(Instant now, const Session& hub, const Endpoint& observed);
  void resume_waiting_sessions(Instant now);

  bool is_listed_online(const Id& node) const;
  std::string name_of(const Session& hub) const;
  bool is_clock_confirmed() const;
  HubSymptoms collect_symptoms(const Session& hub) const;
  std::optional<Error> diagnose(const Session& hub) const;
  HubStatus status(const Session& hub) const;
  void report_diagnoses(Instant now);

  Service<SessionOpener> opener_;
  Service<SessionControl> session_control_;
  Service<const RegisteredPeers> registered_;
  Service<ChangeObserver> observer_;
  Service<DirectoryService> directory_service_;
  const LocalIdentity& own_;
  const TrustStore& trust_;
  RecordService& records_;
  Directory& mutable_directory_;  // aliases directory_
  LocalEndpoints& local_endpoints_;
  PathManager& paths_;
  std::vector<ConfiguredHub> configured_;  // in the order of Config::hubs
  std::vector<Endpoint> supplied_;         // by the last discover()
  HubCertificateFetcher certificate_fetcher_;
  LearnedHubs learned_;
  path::Nat64 nat64_;
  HubDiagnosisTracker diagnosis_tracker_;
  std::optional<Instant> last_stun_probe_;  // for diagnosing offline hubs
};

}  // namespace ginnel::node

// Manages this node's certificate: renewal, session key rotation, address conflicts and network key
// import.
#pragma once
#include <set>

#include "node/core/component.h"
#include "node/identity/issuer.h"
#include "node/identity/local_identity.h"

namespace ginnel::node {

class CertificateManager : Component {
 public:
  // Modifies `own` and `self`.
  CertificateManager(const NodeContext& context, LocalIdentity& own, PeerRecord& self,
                     const TrustStore& trust)
      : Component(context),
        names_(context.services.names),
        observer_(context.services.observer),
        own_(own),
        record_(self),
        trust_(trust) {}

  // Schedules renewal at one third of the certificate's lifetime.
  void schedule_renewal(Instant now);
  // Requests a certificate that reflects this node's tag and name overrides.
  void handle_overrides_changed(Instant now) { reissue_at_ = now; }
  void handle_clock_step(Instant now);
  // Switches to `key` once it is certified and stored, keeping the Id and sessions. Emits
  // KeyRotated. Errors: kExists (already in progress), kHubUnreachable.
  Result<void, Error> rotate_session_key(Instant now, crypto::SessionSecret key);
  // Picks a new address after losing a conflict in a shared-secret network.
  void reallocate_address(Instant now);

  // The caller must already have persisted the key. Fails with kWrongNetwork.
  Result<void, Error> import_network_key(Instant now, crypto::NetworkSecret key);

  // Accepts one response, from the hub with the pending RENEW. Unsolicited certificates must be
  // signed by the network key.
  void handle_renewed(Instant now, const Session& hub, ConstBytes chain);
  void handle_not_renewed(Instant now, Session& hub);

  void handle_stored(std::uint64_t ticket);
  // Activates a certified and stored key. Call before building packets.
  void finish_rotation(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct Rotation {
    crypto::SessionSecret key;
    Instant deadline;
    ByteVector chain;      // empty until certified
    std::uint64_t ticket;  // 0 until the store is requested
    bool is_stored = false;
  };
  void renew(Instant now);
  void apply_overrides(Instant now);
  const std::string& requested_name() const {
    return applying_overrides_ ? trust_.next_name_of(self_) : self_.name;
  }
  Result<ByteVector, IssueError> self_issue(Instant now, const crypto::SessionPublic& key,
                                            std::optional<Address> ipv4) const;
  wire::KeyBinding make_key_binding(Instant now, const crypto::SessionPublic& key) const;
  bool request_renewal(Instant now, const crypto::SessionSecret& key);
  bool match_pending_request(const Session& session);
  void accept_chain(Instant now, ConstBytes chain);
  void install(Instant now, const PeerRecord& record);
  void end_rotation(std::optional<Error> error);

  Service<NameResolver> names_;
  Service<ChangeObserver> observer_;
  LocalIdentity& own_;
  PeerRecord& record_;  // mutable alias of self_
  const TrustStore& trust_;
  std::optional<Instant> renew_at_;
  std::optional<Instant> reissue_at_;
  // True while requesting a certificate that applies overrides. Only such requests carry the new
  // name, so a rejected rename cannot block ordinary renewals.
  bool applying_overrides_ = false;
  std::optional<Id> pending_hub_;
  // Hubs to skip. Only those with the network key can renew a hub's certificate.
  std::set<Id> rejected_by_;
  std::optional<Rotation> rotation_;
  std::optional<Instant> next_reallocation_;
};

// Builds the local PeerRecord, even if the certificate fails validation. Never use it on remote
// input.
PeerRecord make_local_record(const LocalIdentity& identity, const TrustStore& trust, Wall wall);

}  // namespace ginnel::node

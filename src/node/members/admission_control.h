// Decides which peers may have a session. admit() requires a valid, current certificate with no
// name or address conflict, and is_allowed() applies the allowlist. Peers are rechecked on every
// revocation and certificate expiry.
#pragma once
#include "node/core/component.h"
#include "node/paths/hub_client/hub_client.h"

namespace ginnel::node {

class LeaseIssuer;
class Registrar;

class AdmissionControl final : Component, public AdmissionPolicy {
 public:
  AdmissionControl(const NodeContext& context, TrustStore& trust, Directory& nodes,
                   RecordService& records, LeaseIssuer* leases, Registrar* registrar,
                   const HubClient& hub_client)
      : Component(context),
        names_(context.services.names),
        reclaimer_(context.services.reclaimer),
        trust_(trust),
        nodes_(nodes),
        records_(records),
        leases_(leases),
        registrar_(registrar),
        hub_client_(hub_client) {}

  // `sender` is the session that delivered the chain, if its peer has proved possession of the
  // session key.
  Result<PeerRecord, Rejection> admit(Instant now, ConstBytes chain, const Session* sender);
  Result<PeerRecord, Rejection> admit(Instant now, ConstBytes chain) override {
    return admit(now, chain, nullptr);
  }
  Result<PeerRecord, Rejection> admit_listed(Instant now, ConstBytes chain) override;
  bool verify(const Id& id) override;
  // Sends the holder of a rejected certificate whatever could make it acceptable.
  void offer_remedy(Instant now, Session& session, ConstBytes chain, wire::RejectCode code);
  // Makes a hub send a new lease to a member that asks for one.
  void handle_renew(Instant now, Session& session);

  bool is_allowed(const Id& id) const override;
  // A departing node erases its identity once it is rejected, so that must wait for the commit.
  bool may_send_rejection(const Id& id) const { return !records_.is_storing_departure(id); }
  std::optional<Rejection> check_allowlist(const Session& session, const PeerRecord& record) const;

  void report_rejection(Instant now, Session& session, const Rejection& reason) override;

  // Schedules a batched write of the pins and the sightings.
  void schedule_store(Instant now);
  // Registers the expiry of a certificate that a session depends on.
  void track_expiry(Wall not_after);
  // Registers the end date, if any, of a node in the directory.
  void track_end(const PeerRecord& record);
  // Returns true once a tracked time has passed.
  bool is_revalidation_due(Instant now) const {
    return earliest_expiry_ && *earliest_expiry_ <= validation_time(now);
  }
  void reset_expiry() { earliest_expiry_.reset(); }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  Result<PeerRecord, Rejection> accept(Instant now, const records::Certificate& certificate,
                                       PeerRecord record, const Session* sender);
  bool is_uncontested(const PeerRecord& record) const;
  bool is_on_allowlist(const PeerRecord& record) const;
  bool is_foreign_key(const PeerRecord& record, const Session* sender) const;
  std::optional<Rejection> check_wg_client_conflict(const PeerRecord& record) const;

  Service<NameResolver> names_;
  Service<PinReclaimer> reclaimer_;
  TrustStore& trust_;
  Directory& nodes_;
  RecordService& records_;
  LeaseIssuer* const leases_;   // null unless this node is a hub
  Registrar* const registrar_;  // null unless this node is a hub
  const HubClient& hub_client_;
  Instant eager_bucket_;
  bool has_seen_forgery_ = false;
  std::optional<Instant> pins_due_;  // next write
  std::optional<Wall> earliest_expiry_;
};

}  // namespace ginnel::node

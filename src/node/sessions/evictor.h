// Closes the sessions of peers that are no longer admitted.
#pragma once
#include "node/members/admission_control.h"
#include "node/messaging/messaging.h"
#include "node/sessions/packet_builder.h"

namespace ginnel::node {

class Evictor : Component {
 public:
  Evictor(const NodeContext& context, TrustStore& trust, Directory& nodes,
          AdmissionControl& admission, SessionControl& session_control, Registrar* registrar,
          HubClient& hub_client, Messaging& messaging, PacketBuilder& packets)
      : Component(context),
        trust_(trust),
        nodes_(nodes),
        admission_(admission),
        session_control_(session_control),
        registrar_(registrar),
        hub_client_(hub_client),
        messaging_(messaging),
        packets_(packets) {}

  /// Applies new names and tags to the directory, and removes the nodes that are no longer members
  /// and the sessions that are too old for the network level. Call it also when a certificate has
  /// expired or an end date has passed.
  void handle_trust_changed(Instant now);
  /// Evicts peers that are not in Config::allow.
  void evict_disallowed(Instant now);

 private:
  void update_record(const PeerRecord& before);
  void evict_too_old(Instant now);
  void revalidate_sessions(Instant now);
  void send_final_rejection(Instant now, Session& session, wire::RejectCode code,
                            std::string_view text);
  void evict(Instant now, Session& session, const Error& reason);

  TrustStore& trust_;
  Directory& nodes_;
  AdmissionControl& admission_;
  SessionControl& session_control_;
  Registrar* const registrar_;  // null unless this node is a hub
  HubClient& hub_client_;
  Messaging& messaging_;
  PacketBuilder& packets_;
};

}  // namespace ginnel::node

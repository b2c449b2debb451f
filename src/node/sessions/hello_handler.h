// Handles the frames that authenticate and end a session: HELLO, REJECTED and GOODBYE.
//
// A HELLO is accepted if its version, certificate, session key and epoch are valid and the peer is
// allowed. The session is then bound to the peer's Id. Retransmission is in hello_exchange.h.
#pragma once
#include "node/members/admission_control.h"
#include "node/messaging/messaging.h"
#include "node/sessions/duplicate_detector.h"
#include "node/trust/certificate_manager.h"
#include "node/trust/deregistration.h"

namespace ginnel::node {

class BorrowedTime;

class HelloHandler : Component {
 public:
  struct Accepted {
    std::uint64_t epoch = 0;
    bool was_ready = false;      ///< The session was already authenticated.
    bool has_restarted = false;  ///< The HELLO is from a new incarnation of the peer.
    records::SetDigest records_digest{};
  };

  class Delegate {
   public:
    /// Called for every accepted HELLO, including retransmissions.
    virtual void handle_peer_accepted(Instant now, Session& session, const Accepted& hello) = 0;

   protected:
    ~Delegate() = default;
  };

  HelloHandler(const NodeContext& context, Delegate& delegate, const LocalIdentity& identity,
               Directory& nodes, AdmissionControl& admission, SessionManager& session_manager,
               DuplicateDetector& duplicates, Registrar* registrar, HubClient& hub_client,
               Messaging& messaging, ElectionManager& election_manager,
               CertificateManager& certificate, Deregistration& deregistration,
               RecordService& records, BorrowedTime& borrowed_time)
      : Component(context),
        delegate_(delegate),
        identity_(identity),
        nodes_(nodes),
        admission_(admission),
        session_manager_(session_manager),
        duplicates_(duplicates),
        registrar_(registrar),
        hub_client_(hub_client),
        messaging_(messaging),
        election_manager_(election_manager),
        certificate_(certificate),
        deregistration_(deregistration),
        records_(records),
        borrowed_time_(borrowed_time) {}

  void handle_hello(Instant now, Session& session, const wireguard::Route& from, ConstBytes body);
  void handle_rejected(Instant now, Session& session, ConstBytes body);
  void handle_goodbye(Instant now, Session& session, ConstBytes body);

 private:
  void reject(Session& session, const Rejection& reason);
  void reject_version(Instant now, Session& session, const wire::Hello& hello);
  void accept_hello(Instant now, Session& session, const wire::Hello& hello,
                    const PeerRecord& record, bool is_newer);
  void assign_key_owner(Instant now, Session& session, const PeerRecord& record);
  void replace_session(Instant now, Session& session, const wireguard::Route& from,
                       const PeerRecord& record);
  void migrate_session(Instant now, Session& old, Session& session);

  Delegate& delegate_;
  const LocalIdentity& identity_;
  Directory& nodes_;
  AdmissionControl& admission_;
  SessionManager& session_manager_;
  DuplicateDetector& duplicates_;
  Registrar* const registrar_;  // null unless this node is a hub
  HubClient& hub_client_;
  Messaging& messaging_;
  ElectionManager& election_manager_;
  CertificateManager& certificate_;
  Deregistration& deregistration_;
  RecordService& records_;
  BorrowedTime& borrowed_time_;
  Instant next_version_warning_;
};

}  // namespace ginnel::node

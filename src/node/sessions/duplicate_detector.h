// Distinguishes a peer that moved or restarted from a second machine using the same identity:
//
//   1. A handshake from a new address creates a candidate; the device quarantines its key pair.
//   2. If the candidate has a different epoch, we send a HELLO to the peer's previous address.
//   3. A response from another incarnation proves a duplicate: the candidate is rejected and both
//      machines are notified. Otherwise the candidate takes over the session.
#pragma once
#include <map>

#include "node/coordination/master/election_manager.h"
#include "node/sessions/session_manager.h"

namespace ginnel::node {

class DuplicateDetector : Component {
 public:
  class Delegate {
   public:
    /// `packet` is the one that was deferred, and may be empty.
    virtual void handle_candidate_accepted(Instant now, Session& session,
                                           const wireguard::Route& from, Bytes packet) = 0;

   protected:
    ~Delegate() = default;
  };

  DuplicateDetector(const NodeContext& context, Delegate& delegate, SessionManager& session_manager,
                    ElectionManager& election_manager)
      : Component(context),
        delegate_(delegate),
        session_manager_(session_manager),
        election_manager_(election_manager) {}

  /// Handles a packet that was decrypted with a quarantined key pair.
  void handle_quarantined(Instant now, Session& session, const wireguard::Route& from,
                          ConstBytes packet);
  /// Accepts the candidate if the previous address did not respond in time.
  void poll_duplicate(Instant now, Session& session);
  /// Accepts or rejects the candidate after a HELLO from the previous address.
  void resolve_duplicate(Instant now, Session& session);
  /// Handles a peer's report that this node's own identity is duplicated.
  void handle_duplicate_identity(Instant now, Session& session, std::string_view text);
  void forget(wireguard::PeerHandle handle);

  bool has_candidate(const Session& session) const { return candidates_.contains(session.handle); }
  std::optional<Instant> next_deadline(const Session& session) const;

 private:
  // A connected peer's key in use from a new address.
  struct Candidate {
    wireguard::Route from;
    ByteVector packet;  // the deferred HELLO, or empty if none has arrived
    Instant deadline;
  };

  void accept_candidate(Instant now, Session& session, ConstBytes packet);
  void reject_duplicate(Instant now, Session& session);
  void reply_to_duplicate(Session& session, const wireguard::Route& to,
                          const wire::Rejected& reason);
  const Candidate* find_candidate(const Session& session) const;

  Delegate& delegate_;
  SessionManager& session_manager_;
  ElectionManager& election_manager_;
  std::map<wireguard::PeerHandle, Candidate> candidates_;
  std::map<wireguard::PeerHandle, Instant> next_warnings_;
};

}  // namespace ginnel::node

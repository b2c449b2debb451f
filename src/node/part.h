// The base of a node's parts. A part owns its state, and nobody else accesses it. It reads the
// objects that are here, and asks the rest of the node through Reach.
#pragma once
#include "node/clock.h"
#include "node/config.h"
#include "node/directory.h"
#include "node/identity/trust.h"
#include "node/outputs.h"
#include "node/routes/guest_list.h"
#include "node/session/sessions.h"

namespace ginnel::node {

// The functions of the rest of the node that parts may call. A test implements them in a few lines.
class Reach {
 public:
  // --- names
  // Reads the name as base/peer_text.h does. Errors: kUnknownPeer (no node has it, or the name is
  // ambiguous; the text says which), kDenied.
  virtual Result<Id, Error> resolve(std::string_view peer) const = 0;
  // True: resolve() cannot find this name later, whichever node registers.
  virtual bool stays_unknown(std::string_view peer) const = 0;
  virtual const GuestList& guests() const = 0;

  // --- sessions
  // Opens a session if there is none. Null: no node with this Id is known, or it is not allowed.
  virtual Session* session_with(Instant now, const Id& id) = 0;
  // Does the same, but only for gossip.
  virtual Session* reach_session(Instant now, const Id& id) = 0;
  // Opens a session with the node that has this session key. Null: there are too many sessions.
  virtual Session* begin_session(Instant now, const crypto::SessionPublic& key) = 0;
  virtual void drop_session(wg::PeerHandle handle, const Error& why) = 0;
  // Data is sent by this route from now on.
  virtual void set_route(Instant now, Session& session, const wg::Route& route) = 0;
  // From now on the route follows the address from which the other node sends. No path agent
  // changes it, and another machine with the same identity cannot take it over at once.
  virtual void keep_place(Session& session) = 0;
  // The same node has a later certificate with another session key. False: this is not the case.
  virtual bool follow_rotation(Instant now, Session& session, const PeerRecord& record) = 0;

  // --- who may do what
  virtual Result<PeerRecord, Refusal> admit(Instant now, ConstBytes chain) = 0;
  virtual void report_refusal(Instant now, Session& session, const Refusal& why) = 0;
  virtual bool is_allowed(const Id& id) const = 0;
  // Why the access rules forbid this lane; the refusal is reported. nullopt: they allow it.
  virtual std::optional<Error> refusal_of(const Id& from, const Id& to, const LaneKey& lane) = 0;
  // True: the record may still be trusted.
  virtual bool still_holds(Instant now, const PeerRecord& record) const = 0;
  // Call it before each signature that another node makes us check. If it refuses, the message is
  // ignored; the sender repeats it.
  virtual bool may_check_signature(Instant now, Session& session) = 0;
  // Takes the new revocations, ends the sessions with revoked nodes, and tells others.
  virtual void adopt_revocations(Instant now, const control::Revocations& batch) = 0;
  // Sends the revocations that the other node lacks according to its digest.
  virtual void compare_revocations(Instant now, Session& session,
                                   const control::RevocationsDigest& theirs) = 0;

  // --- this node is a hub, and the other one is registered here
  virtual bool is_attached(const Id& id) const = 0;

  // --- changes that concern other parts
  virtual void nodes_changed(Instant now) = 0;
  // A hub came online or was lost.
  virtual void hubs_changed(Instant now) = 0;
  // The gossip cluster has been told that we leave.
  virtual void cluster_left(Instant now) = 0;
  // Names, addresses or rows of the register have changed.
  virtual void register_changed(Instant now) = 0;
  // Another hub is Master, or nobody is (Mastership::present).
  virtual void master_changed(Instant now) = 0;
  // Our own certificate has changed; `before`: the previous one.
  virtual void self_changed(Instant now, const PeerRecord& before) = 0;

 protected:
  ~Reach() = default;
};

// If table E already has the node's certificate, it counts as exchanged: then the first message can
// be sent together with HELLO.
inline bool may_use_lanes(const Session& session, const Directory& directory) {
  return session.is_ready() || (session.id && directory.find(*session.id));
}

struct Surroundings {
  const Config& config;
  const PeerRecord& self;
  const Clock& clock;
  const Directory& directory;
  Sessions& sessions;
  wg::Device& device;
  Outputs& out;
  Reach& reach;
};

class Part {
 protected:
  explicit Part(const Surroundings& node)
      : config_(node.config),
        self_(node.self),
        clock_(node.clock),
        directory_(node.directory),
        sessions_(node.sessions),
        device_(node.device),
        out_(node.out),
        reach_(node.reach) {}

  Wall wall(Instant now) const { return clock_.at(now); }
  Session* find(const Id& id) const { return sessions_.find(id); }
  Session* find(wg::PeerHandle handle) const { return sessions_.find(handle); }
  // A line in the log that this session caused.
  void warn_of(Instant now, Session& session, std::string code, std::string text) {
    out_.warn_of(now, session.next_notice, std::move(code), std::move(text));
  }
  void wake(const Session& session) { sessions_.wake(session); }
  void raise(Event event) { out_.raise(std::move(event)); }

  const Config& config_;
  const PeerRecord& self_;
  const Clock& clock_;
  const Directory& directory_;
  Sessions& sessions_;
  wg::Device& device_;
  Outputs& out_;
  Reach& reach_;
};

}  // namespace ginnel::node

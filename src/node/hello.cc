// Decides which nodes are accepted, and which are refused:
//
//   1. their HELLO arrives (handle_hello): check certificate, revocation, pins, epoch
//   2. it is accepted (accept_hello): lanes open; at a hub the node can register
//   3. after each revocation, and when a certificate ends, check again (review_sessions)
#include "node/node.h"

namespace ginnel::node {

using control::RefusedCode;

void Node::refuse(Session& session, const Refusal& why) {
  (void)sessions_.push_frame(session,
                             control::Refused{control::FrameType::kHello, why.code, why.text});
}

void Node::handle_hello(Instant now, Session& session, const wg::Route& from, ConstBytes body) {
  const auto hello = control::parse_hello(body);
  if (!hello) return;
  if (!control::negotiate({}, *hello)) {
    return refuse(session, {RefusedCode::kVersion, "no common version", {}});
  }
  if (!hello->has_certificate()) return;  // a newcomer: JOIN follows
  ConstBytes chain = hello->chain;
  if (hello->leaf_hash) {
    const Peer* peer = directory_.find_session_key(session.key);
    const bool is_known = peer && control::certificate_hash(control::leaf_of(peer->record.chain)) ==
                                      *hello->leaf_hash;
    if (!is_known) {  // our HELLO without "I hold yours" makes the node send its certificate
      session.hello.start(now);
      return sessions_.wake(session);
    }
    chain = peer->record.chain;
  }
  if (!may_check_signature(now, session)) return;
  const bool has_shown_key = session.has_shown_key();
  auto record = admission_.admit(now, chain, has_shown_key ? &session : nullptr);
  if (record && record->session_key != session.key && !follow_rotation(now, session, *record)) {
    record =
        Fail(Refusal{RefusedCode::kCertificateInvalid, "the certificate is of another key", {}});
  }
  const bool is_another = record && session.id && *session.id != record->id;
  if (is_another && !has_shown_key) {
    record =
        Fail(Refusal{RefusedCode::kCertificateInvalid, "the certificate is another node's", {}});
  }
  if (record) {
    if (const auto refusal = admission_.not_allowed(session, record->id)) record = Fail(*refusal);
  }
  if (!record) {
    const Refusal& why = record.error();
    attachment_.set_refused(session, why.code);
    admission_.report_refusal(now, session, why);
    if (why.code == RefusedCode::kWrongNetwork) attachment_.set_wrong_network(session.key);
    if (is_shut_out(why.code)) session.hello.say_once();
    return refuse(session, why);
  }
  using Epoch = HelloExchange::Epoch;
  const Epoch epoch = session.hello.classify(hello->epoch, session.keys_made);
  if (epoch == Epoch::kStale) {
    return refuse(session, {RefusedCode::kStaleEpoch, "a later run of this node was seen", {}});
  }
  if (is_another && session.hello.peer_epoch() != 0) {
    return begin_anew(now, session, from, *record);
  }
  if (session.is_to_hub() && !record->id.is_hub()) attachment_.end_link(now, session);
  const wg::PeerHandle handle = session.handle;
  accept_hello(now, session, *hello, *record, epoch == Epoch::kNewer);
  if (Session* live = find(handle)) settle_rival(now, *live);
}

void Node::accept_hello(Instant now, Session& session, const control::Hello& hello,
                        const PeerRecord& record, bool is_newer) {
  const bool was_ready = session.is_ready();
  session.hello.accept(now, hello, session.keys_made);
  device_.keep(session.handle);
  if (session.has_shown_key()) settle_key(now, session, record);
  if (Session* old = find(record.id); old && old != &session) take_over(now, *old, session);
  directory_.set_record(record);
  sessions_.bind(session, record.id);
  remember_handshake(now, session);
  const auto lanes = messaging_.begin_run(now, session, hello.epoch, is_newer);
  if (lanes == Messaging::Lanes::kNew) {
    hub_.unfollow(record.id);
    repairs_.forget(session);
  }
  paths_.open(now, session);
  attachment_.handle_hello(now, session, !was_ready || is_newer);
  if (lanes != Messaging::Lanes::kSame) cluster_.session_up(now, session);
  if (lanes != Messaging::Lanes::kSame || !was_ready) routes_.greet(session);
  routes_.review_soon(now);
  admission_.watch_end(record.not_after);
  if (!was_ready || is_newer) access_.greet(now, session);
  hub_.greet(now, session);
  hub_news_.greet(session);
  mastership_.greet(now, session);
  sessions_.wake(session);
  out_.raise(PeerChanged{record.id});
  out_.forwarding_changed();
}

// The node has proved that it has this key, so all others with this key in their certificates do
// not have it.
void Node::settle_key(Instant now, Session& session, const PeerRecord& record) {
  const Error why{Errc::kUnreachable, "another node has the peer's session key", ""};
  for (const Id& id : directory_.claimants(record.session_key)) {
    if (id == record.id) continue;
    hub_.detach(now, id);
    if (session.id == id) {
      messaging_.end_session(session, why);
      session.packets.clear();
      sessions_.unbind(id);
      session.id.reset();
    } else if (const Session* other = find(id); other && other->key == record.session_key) {
      drop_session(other->handle, why);
    }
    directory_.forget(id);
    out_.raise(PeerChanged{id});
  }
  directory_.set_record(record);
  directory_.set_holder(record.session_key, record.id);
}

// The session belonged to another node, which may still have keys of it. So the new holder of the
// key gets a new session at once.
void Node::begin_anew(Instant now, Session& session, const wg::Route& from,
                      const PeerRecord& record) {
  const wg::PeerHandle handle = session.handle;
  const auto hub_endpoints = attachment_.leave_key(now, session, record.session_key);
  settle_key(now, session, record);
  drop_session(handle, {Errc::kUnreachable, "another node has the peer's session key", ""});
  if (!hub_endpoints.empty()) return attachment_.add(now, record.session_key, hub_endpoints);
  Session* fresh = find(record.id) ? nullptr : begin_session(now, record.session_key);
  if (!fresh) return;
  set_route(now, *fresh, from);
  device_.begin_handshake(now, fresh->handle);
}

// --- the same node under another session key

// The certificate came in the session with the old key, or in a hub's table. In both cases it is a
// newer one for the same Id. The present key pairs stay valid.
bool Node::follow_rotation(Instant now, Session& session, const PeerRecord& record) {
  const Peer* known = directory_.find(record.id);
  const bool is_later = session.id == record.id && known && record.is_newer_than(known->record);
  if (!is_later || session.stock) return false;
  if (!device_.change_peer_key(now, session.handle, record.session_key)) return false;
  attachment_.change_key(session.key, record.session_key);
  session.key = record.session_key;
  session.key_changed = now;
  remember_handshake(now, session);
  return true;
}

// The node did a handshake with its new key before we had the new certificate. The new session
// takes over what waits in the old one, and also its lanes if the run is the same.
void Node::take_over(Instant now, Session& old, Session& session) {
  std::ranges::move(old.packets, std::back_inserter(session.packets));
  const auto hub_endpoints = attachment_.leave_key(now, old, session.key);
  Messaging::move_lanes(old, session);
  session.repair = std::move(old.repair);
  // The other parts must not lose the node's data together with the old session.
  sessions_.unbind(*std::exchange(old.id, std::nullopt));
  drop_session(old.handle, {Errc::kUnreachable, "the peer has a new key", ""});
  attachment_.add(now, session.key, hub_endpoints);  // if it is a hub
}

// --- which nodes are refused

// An attached node would notice only after some heartbeats that its hub is gone. So a last packet
// tells it the reason.
void Node::say_last(Instant now, Session& session, RefusedCode code, std::string_view text) {
  if (!is_attached(*session.id) || !session.route) return;
  if (!device_.current_key_pair(session.handle)) return;
  std::array<std::byte, 512> packet;
  const std::size_t headers = relay_room(*session.route) + wg::kDataHeaderBytes;
  const control::Refused frame{control::FrameType::kHello, code, text};
  const std::size_t size = control::write_frame(frame, Bytes(packet).subspan(headers, 256));
  const auto transmit = seal(now, session, *session.route, size, packet);
  if (transmit) out_.send(*transmit, ConstBytes(packet).first(transmit->size));
}

// The node may be accepted again later: the allow list may change, or the network key may confirm
// it.
void Node::shut_out(Instant now, Session& session, const Error& why) {
  hub_.detach(now, *session.id);
  if (session.is_to_hub()) attachment_.lose(now, session);
  messaging_.put_to_rest(session, why);
  drop_session(session.handle, why);
}

void Node::review_sessions(Instant now) {
  admission_.begin_review();
  if (trust_.revoked().forget_ended(wall(now))) {
    out_.store("revocations", trust_.revoked().write());
  }
  std::vector<wg::PeerHandle> ended;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id) continue;
    const Peer* peer = directory_.find(*session->id);
    const bool holds = peer && still_holds(now, peer->record);
    if (holds) admission_.watch_end(peer->record.not_after);
    if (!holds) ended.push_back(handle);
  }
  for (const wg::PeerHandle handle : ended) {
    Session* session = find(handle);
    if (!session) continue;
    const Id id = *session->id;
    const Peer* peer = directory_.find(id);
    const bool is_revoked = !peer || trust_.revoked().revokes(peer->record);
    const std::string why = is_revoked ? " was revoked" : " has a certificate that has ended";
    say_last(now, *session, is_revoked ? RefusedCode::kRevoked : RefusedCode::kCertificateExpired,
             is_revoked ? hub_.why_revoked(id) : "the node" + why);
    shut_out(now, *session, {Errc::kUnreachable, "the peer" + why, ""});
    out_.notice(Notice::Level::kInfo, "", id.text() + why + "; its session is ended");
  }
}

void Node::set_allowed(Instant now, std::optional<std::vector<Id>> allow) {
  if (config_.allow == allow) return;
  config_.allow = std::move(allow);
  routes_.review_soon(now);
  std::vector<wg::PeerHandle> ended;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && !is_allowed(*session->id)) ended.push_back(handle);
  }
  for (const wg::PeerHandle handle : ended) {
    Session& session = *find(handle);
    const Id id = *session.id;
    say_last(now, session, RefusedCode::kNotAllowed,
             id.text() + " is not on the list of allowed Ids");
    shut_out(now, session, {Errc::kDenied, "the peer is not allowed any more", ""});
    out_.notice(Notice::Level::kInfo, "",
                id.text() + " is not allowed any more; its session is ended");
  }
  out_.forwarding_changed();
}

}  // namespace ginnel::node

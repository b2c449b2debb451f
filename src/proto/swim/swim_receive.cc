// Datagram input.
#include "proto/swim/limits.h"
#include "proto/swim/swim.h"
#include "proto/swim/unpacker.h"

namespace ginnel::swim {

struct Swim::DatagramVisitor {
  Swim& swim;
  Instant now;
  PathId path;
  Endpoint from;
  void on_message(MessageType type, ConstBytes body) {
    swim.handle_message(now, path, from, type, body);
  }
  void on_drop(Drop reason) { swim.count_drop(reason); }
};

void Swim::handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes datagram) {
  ByteVector scratch;
  const auto message = framer_.open_datagram(datagram, scratch);
  if (!message) return count_drop(message.error());
  DatagramVisitor visitor{*this, now, path, from};
  Unpacker(visitor, framer_.options().accept_compressed).unpack(*message);
  arm_gossip(now);
}

void Swim::handle_message(Instant now, PathId path, const Endpoint& from, MessageType type,
                          ConstBytes body) {
  const auto dispatch = [&](const auto& parsed, auto&& handle) {
    if (parsed)
      handle(*parsed);
    else
      count_drop(parsed.error());
  };
  switch (type) {
    case MessageType::kPing:
      return dispatch(Ping::parse(body), [&](const Ping& m) { handle_ping(path, from, m); });
    case MessageType::kIndirectPing:
      return dispatch(IndirectPing::parse(body),
                      [&](const IndirectPing& m) { handle_indirect_ping(now, path, from, m); });
    case MessageType::kAck:
      return dispatch(Ack::parse(body), [&](const Ack& m) { handle_ack(now, m); });
    case MessageType::kNack:
      return dispatch(Nack::parse(body), [&](const Nack& m) { handle_nack(m); });
    case MessageType::kAlive:
      return dispatch(Alive::parse(body), [&](const Alive& m) { handle_alive(now, from, m); });
    case MessageType::kSuspect:
      return dispatch(Suspect::parse(body),
                      [&](const Suspect& m) { members_.apply(now, m, SuspicionSource::kGossip); });
    case MessageType::kDead:
      return dispatch(Dead::parse(body), [&](const Dead& m) {
        if (accepts_update(from, m.node) && (!star() || m.is_leave() || m.node == config_.name))
          members_.apply(now, m);
      });
    case MessageType::kDigest:
      return dispatch(StateDigest::parse(body),
                      [&](const StateDigest& m) { handle_digest(now, from, m); });
    case MessageType::kUser: return handle_user_message(from, body, /*reliable=*/false);
    default: return count_drop(Drop::kUnknownType);
  }
}

void Swim::handle_user_message(const Endpoint& from, ConstBytes message, bool reliable) {
  if (message.empty()) return count_drop(Drop::kEmpty);
  events_.push_back(UserMessage{to_vector(message), reliable, from});
}

// An absent payload, as sent by memberlist without a PingDelegate, is distinct from an empty one.
std::optional<ByteVector> Swim::local_ack_payload() const {
  if (!delegate_.ack_payload) return ack_payload_;
  ByteVector out = ack_payload_.value_or(ByteVector());
  const ByteVector app_payload = delegate_.ack_payload();
  if (app_payload.size() <= kAckPayloadBytesMax)
    out.insert(out.end(), app_payload.begin(), app_payload.end());
  return out;
}

// memberlist acks to the source address in the ping. We also ack to the actual sender if that
// differs (NAT, multihoming). With an Authenticator we ack only to the sender, to prevent
// reflection.
void Swim::handle_ping(PathId path, const Endpoint& from, const Ping& ping) {
  if (members_.is_silent()) return;
  const bool for_us = ping.node.empty() ? !config_.require_node_names : ping.node == config_.name;
  if (!for_us) return count_drop(Drop::kWrongTarget);
  const auto payload = local_ack_payload();
  const ByteVector ack = encode(Ack{ping.seq, payload ? ConstBytes(*payload) : ConstBytes()});
  const bool trusts_source = trusts_ping_source(ping.source);
  if (trusts_source) send(path, ping.source, ack);
  if (!trusts_source || ping.source != from) send(path, from, ack);
}

void Swim::handle_indirect_ping(Instant now, PathId path, const Endpoint& from,
                                const IndirectPing& ping) {
  if (ping.target.address.is_unspecified()) return count_drop(Drop::kBadAddress);
  Endpoint target = ping.target;
  if (target.port == 0) target.port = config_.advertise.port;
  const bool trusts_source = trusts_ping_source(ping.source);
  const Relay relay{path, trusts_source ? ping.source : from, ping.seq, ping.nack};
  const SequenceNumber seq = next_seq();
  // The Lifeguard paper nacks at 80% of the timeout; memberlist waits for all of it.
  const Nanoseconds wait =
      config_.early_nack ? config_.probe_timeout * 4 / 5 : config_.probe_timeout;
  if (!track_ping(now, seq, wait, {now, relay})) return;
  send(kSocket, target, encode(make_ping(seq, ping.node)));
}

void Swim::handle_ack(Instant now, const Ack& ack) {
  if (probe_ && probe_->seq == ack.seq) {
    const bool direct = timers_.is_set(Timer::kAckTimeout);  // no indirect probes yet
    if (!ack.payload.empty() || (delegate_.notify_acks && direct)) {
      events_.push_back(AckPayload{probe_->target, now - probe_->start, to_vector(ack.payload)});
    }
    return end_probe(now, true);
  }
  const auto pending = pending_pings_.extract(ack.seq.value());
  if (!pending) return count_drop(Drop::kUnmatched);
  ping_deadlines_.stop(ack.seq.value());
  on_ping_acked(now, pending.mapped(), ack);
}

void Swim::handle_nack(const Nack& nack) {
  if (probe_ && probe_->seq == nack.seq)
    ++probe_->nacks;
  else
    count_drop(Drop::kUnmatched);
}

bool Swim::verify(Instant now, Claim claim) const {
  if (config_.authenticator == nullptr) return true;
  const Member* member = members_.table().find(claim.member);
  claim.requires_signature = member != nullptr && !split_signature(member->meta).signature.empty();
  return config_.authenticator->verify(now, claim);
}

// Tags must come from the member itself. Unverified ones are replaced with the known tags, and the
// rest of the message still applies. Returns false if none are known.
bool Swim::verify_tags(Instant now, const Endpoint& from, Alive& alive) const {
  const Member* known = members_.table().find(alive.node);
  const bool changed = known == nullptr || !equal(known->meta, alive.meta);
  if (alive.node == config_.name || !changed) return true;
  const SignedMessage tags = split_signature(alive.meta);
  if (verify(now, {.type = ClaimType::kTags,
                   .member = alive.node,
                   .from = from,
                   .content = tags.content,
                   .signature = tags.signature})) {
    return true;
  }
  if (known != nullptr) alive.meta = known->meta;
  return known != nullptr;
}

void Swim::handle_alive(Instant now, const Endpoint& from, Alive alive) {
  if (!accepts_update(from, alive.node)) return;
  if (!admits(alive.node, alive.endpoint)) return count_drop(Drop::kNotAdmitted);
  if (!verify_tags(now, from, alive)) return count_drop(Drop::kNotAdmitted);
  // A restarted member may receive gossip before it joins. Adopt now, since refuting with our
  // default versions would make memberlist reject every push/pull that contains our entry.
  const bool adopts = adopting_ && config_.adopt_versions == Config::Adoption::kOnAnyContact;
  const bool is_echo = alive.node == config_.name && alive.vsn == config_.vsn;
  if (adopts && !is_echo && alive.vsn != kNoVsn) adopt_versions(now, alive.vsn);
  if (!config_.approve_alive || alive.node == config_.name) return apply_alive(now, alive);
  const Member* known = members_.table().find(alive.node);
  const bool stale = known != nullptr && !known->retired && known->state != State::kLeft &&
                     !members_.is_newer(alive.incarnation, known->incarnation);
  if (stale) return;
  // A refutation must not wait for the application, or its delay would fail a healthy member.
  const bool is_approved = known != nullptr && !known->is_dead_or_left() &&
                           known->endpoint == alive.endpoint && equal(known->meta, alive.meta);
  if (is_approved) return apply_alive(now, alive);
  if (pending_alives_.size() == kPendingAlivesMax) return count_drop(Drop::kQueueFull);
  const ApprovalId id(++last_approval_id_);
  pending_alives_.emplace(id, MemberInfo::from(alive, State::kAlive, now));
  events_.push_back(AliveApprovalRequest{id, pending_alives_.at(id)});
}

void Swim::resolve_alive(Instant now, ApprovalId id, bool accept) {
  const auto pending = pending_alives_.extract(id);
  if (!pending) return;
  if (accept) apply_alive(now, pending.mapped().alive());
  arm_gossip(now);
}

void Swim::apply_alive(Instant now, const Alive& alive) {
  if (members_.apply(now, alive) == Membership::Outcome::kDisputed) check_move(now, alive);
  expedite_push_pull(now);
}

// Accepts an address change unless the old address still responds to that name.
void Swim::check_move(Instant now, const Alive& alive) {
  for (const auto& [seq, pending] : pending_pings_) {
    const auto* other = std::get_if<MoveCheck>(&pending.purpose);
    if (other != nullptr && other->claim.name == alive.node) return;
  }
  const SequenceNumber seq = next_seq();
  const Member* member = members_.table().find(alive.node);
  const MoveCheck check{MemberInfo::from(alive, State::kAlive, now)};
  if (!track_ping(now, seq, config_.probe_timeout, {now, check})) return;
  send(kSocket, member->endpoint, encode(make_ping(seq, alive.node)));
}

}  // namespace ginnel::swim

// Sends every frame and control message of the wire document, as an attacker would: about itself
// and about others, well-formed and malformed.
//
//   Speech speech(rng, {…});
//   speech.say_any(impostor);
#pragma once
#include <functional>

#include "node/session/authority.h"
#include "node/testing/forged_access.h"
#include "node/testing/forged_offer.h"
#include "node/testing/forged_renew.h"
#include "node/testing/impostor.h"
#include "proto/control/acknowledgement.h"
#include "proto/control/datagram.h"
#include "proto/control/fragment.h"
#include "proto/control/hub_records.h"
#include "proto/control/join.h"
#include "proto/control/link_map.h"
#include "proto/control/lock.h"
#include "proto/control/losses.h"
#include "proto/control/network_key.h"
#include "proto/control/ping.h"
#include "proto/control/recall.h"
#include "proto/control/revocation.h"
#include "proto/control/signing.h"
#include "proto/control/table.h"
#include "proto/election/holder.h"
#include "proto/election/mandate.h"
#include "proto/election/message.h"
#include "proto/election/wish.h"
#include "proto/path/wire.h"
#include "proto/transport/frames.h"

namespace ginnel::node {

class Speech {
 public:
  struct Facts {
    OwnIdentity speaker;
    std::uint64_t epoch = 0;  // the speaker's
    std::vector<OwnIdentity> others;
    crypto::SessionPublic target;      // the node that gets the messages
    std::uint64_t first_message_id{};  // of the runs of `others`
    Endpoint victim;                   // outside the network
  };

  Speech(Rng rng, Facts facts) : rng_(std::move(rng)), facts_(std::move(facts)) {}

  void say_any(Impostor& to) {
    if (rng_.below(8) == 0) return say_garbage(to);
    const auto& all = phrases();
    (this->*all[rng_.below(all.size())].say)(to);
  }

  struct Phrase {
    std::string_view name;
    void (Speech::*say)(Impostor&);
  };
  static const std::vector<Phrase>& phrases();

 private:
  ByteVector random(std::size_t size) {
    ByteVector out(size);
    rng_.fill(out);
    return out;
  }
  const OwnIdentity& anybody() {
    const std::size_t n = rng_.below(facts_.others.size() + 1);
    return n == facts_.others.size() ? facts_.speaker : facts_.others[n];
  }
  // The message ids of other nodes are easy to guess, since they are consecutive.
  std::uint64_t message_id() { return facts_.first_message_id + rng_.below(60); }
  ByteVector network_info(const OwnIdentity& of) {
    control::NetworkInfo info;
    info.epoch = rng_.below(std::uint64_t{1} << 62);
    info.sequence = static_cast<std::uint32_t>(rng_.below(100));
    info.candidates = {{control::Candidate::Kind::kPublic, facts_.victim}};
    control::sign_network_info(info, facts_.speaker.identity, of.network);
    return control::to_bytes(info);
  }
  control::Row row(const OwnIdentity& of) {
    info_ = network_info(of);
    control::Row out;
    out.relay_index = static_cast<std::uint32_t>(rng_.below(9) + 1);
    out.certificate = control::leaf_of(of.chain);
    out.network_info = info_;
    return out;
  }
  void say_garbage(Impostor& to) {
    const ByteVector body = random(rng_.below(200));
    const auto type = static_cast<std::uint8_t>(rng_.below(0x3f) + 1);
    // A GOODBYE would end the session, and with it the test of all other messages.
    if (control::FrameType(type) == control::FrameType::kGoodbye) return;
    if (rng_.below(2) == 0) return to.say(control::FrameType(type), body);
    to.say(control::ControlType(type % 0x1c), body);
  }

  void hello(Impostor& to) {
    control::Hello hello;
    hello.epoch = facts_.epoch;
    hello.chain = anybody().chain;
    to.say(hello);
  }
  void join(Impostor& to) {
    control::Join join;
    join.secret = control::TokenSecret::generate(rng_);
    join.session = crypto::public_of(anybody().session);
    join.name = "alice";
    control::sign_join(join, facts_.speaker.identity, facts_.speaker.network, facts_.target);
    to.say(join);
  }
  void refused(Impostor& to) {
    to.say(control::Refused{control::FrameType(rng_.below(0x14)),
                            control::RefusedCode(rng_.below(20)), "no"});
  }
  void ping(Impostor& to) { to.say(control::Ping{rng_.below(9), 1, 0, {}}); }
  void pong(Impostor& to) {
    const std::uint64_t id = rng_.below(2) == 0 ? 9 : UINT64_MAX;
    to.say(control::Pong{{id, static_cast<std::uint32_t>(rng_.below(9000)), 0, {}}});
  }
  void numbered(Impostor& to) { to.say(control::FrameType::kNumbered, random(4)); }
  void receipt(Impostor& to) { to.say(control::FrameType::kReceipt, random(7 + rng_.below(9))); }
  void repaired(Impostor& to) {
    ByteVector body = random(29 + rng_.below(900));
    body[9] = std::byte{0x45};
    to.say(control::FrameType::kRepaired, body);
  }
  void losses(Impostor& to) {
    const auto sent = static_cast<std::uint32_t>(rng_.below(1000));
    to.say(control::Losses{sent, static_cast<std::uint32_t>(rng_.below(sent + 2))});
  }
  void relay_rate(Impostor& to) {
    const std::uint64_t whole = std::uint64_t{1} << rng_.below(64);
    to.say(control::RelayRate{whole, whole >> rng_.below(4)});
  }
  void register_(Impostor& to) {
    const ByteVector info = network_info(facts_.speaker);
    to.say(control::Register{1, {}, info, {{anybody().id(), PathKind::kDirect, 1, 0}}});
  }
  void registered(Impostor& to) { to.say(control::Registered{1, 5, {}, facts_.victim, 100, 7, 9}); }
  void heartbeat(Impostor& to) { to.say(control::Heartbeat{1, 1, {1, 1}, rng_.array<16>()}); }
  void heartbeat_ack(Impostor& to) {
    to.say(control::HeartbeatAck{{1, 1, {1, 1}, rng_.array<16>()}, facts_.victim, 0});
  }
  void call_me_maybe(Impostor& to) {
    path::CallMeMaybe call{.transaction = rng_.below(99), .candidates = {}};
    call.candidates = {{path::CandidateKind::kPublic, facts_.victim}};
    say_path(to, call);
  }
  void probe(Impostor& to) { say_path(to, path::Probe{1, 1, true, 30}); }
  void probe_answer(Impostor& to) { say_path(to, path::ProbeAnswer{1, 1, facts_.victim, 1500}); }
  void check(Impostor& to) {
    to.say(transport::Check{rng_.u64(), transport::Mode(rng_.below(3)), UINT32_MAX, UINT16_MAX});
  }
  void checked(Impostor& to) { to.say(transport::Checked{rng_.u64(), true, facts_.victim}); }
  void dial_me(Impostor& to) { to.say(transport::DialMe{{facts_.victim}}); }
  void say_path(Impostor& to, const auto& body) {
    ByteVector out(1200);
    out.resize(body.write(out));
    to.say(control::FrameType(static_cast<std::uint8_t>(body.kType)), out);
  }
  void kcp(Impostor& to) { to.say(control::FrameType::kKcp, lane_bytes()); }
  void kcp_back(Impostor& to) { to.say(control::FrameType::kKcpBack, lane_bytes()); }
  // The epochs are correct, but the numbers of the segment are random.
  ByteVector lane_bytes() {
    ByteVector out = random(4 + 24 + rng_.below(20));
    Writer(out)
        .u16le(static_cast<std::uint16_t>(facts_.epoch))
        .u16le(5)
        .u32le(static_cast<std::uint32_t>(rng_.below(4)));
    return out;
  }
  void datagram(Impostor& to) { to.say(control::Datagram{"chat", bytes_of("hello")}); }
  // The frame inside is as forbidden as it is outside a fragment.
  void fragment(Impostor& to) {
    ByteVector packet(100);
    packet.resize(
        control::write_frame(control::Registered{1, 5, {}, facts_.victim, 100, 7, 9}, packet));
    const auto id = static_cast<std::uint32_t>(rng_.below(9));
    to.say(control::Fragment{id, 0, 2, ConstBytes(packet).first(20)});
    to.say(control::Fragment{id, 1, 2, ConstBytes(packet).subspan(20)});
  }
  void gossip(Impostor& to) {
    control::Gossip frame;
    frame.kind = control::Gossip::Kind(rng_.below(6));
    frame.address = control::overlay_ipv6(facts_.speaker.network, anybody().id());
    const ByteVector data = random(30);
    if (frame.kind != control::Gossip::Kind::kNothing) frame.data = data;
    to.say(frame);
  }
  // Elects itself by a roster of its own.
  election::Members own_members() const {
    return {{facts_.speaker.id(), crypto::public_of(facts_.speaker.identity), true}};
  }
  void election(Impostor& to) {
    const election::Term term = 1'700'000'000 + rng_.below(400'000'000);
    const election::Roster roster{election::stamp_of(term, false), own_members()};
    const decltype(election::Message::what) all[] = {
        election::Ask{term, rng_.below(2) == 0, rng_.below(2) == 0}, election::Heard{rng_.u64()},
        election::Beat{rng_.u64(), 500, roster}, roster, election::TakeOver{}};
    const election::Message message{term, roster.stamp, all[rng_.below(std::size(all))]};
    to.say(control::FrameType::kElection, control::to_bytes(message));
  }
  void master(Impostor& to) {
    const OwnIdentity& me = facts_.speaker;
    const election::Term term = 1'700'000'000 + rng_.below(400'000'000);
    election::Mandate mandate{term, me.id(), {election::stamp_of(term, false), own_members()}, {}};
    mandate.votes = {
        {me.id(), election::sign_vote(me.identity, me.network, term, me.id(), own_members())}};
    to.say(control::ControlType::kMaster, control::to_bytes(mandate));
  }

  // Not for a hub, since a hub does have the right to pass on what its users wish.
  void wish(Impostor& to) {
    if (facts_.speaker.role == Role::kHub) return;
    const election::Wish wish{anybody().id(), rng_.below(2) == 0};
    to.say(control::ControlType::kWish, control::to_bytes(wish));
  }

  // Not for a hub: of a network that asks etcd, it is the hub that says who is Master.
  void holder(Impostor& to) {
    if (facts_.speaker.role == Role::kHub) return;
    const election::Holder holder{facts_.speaker.id(), rng_.u64() >> 12, true};
    to.say(control::ControlType::kHolder, control::to_bytes(holder));
  }

  // Shows a grant of its own making, or releases what another one may have.
  void lock(Impostor& to) {
    const OwnIdentity& me = facts_.speaker;
    const std::uint64_t fence = rng_.u64() >> 11;
    const auto signature = control::sign_grant(me.identity, me.network, {"backup", me.id(), fence});
    const control::LockProof proof{fence, anybody().id(), signature};
    const std::uint64_t number = rng_.below(9);
    const decltype(control::LockRequest::what) all[] = {
        control::LockWant{number, rng_.u64(), rng_.below(2) == 0, true, "backup", proof},
        control::LockWant{number, rng_.u64(), false, false, std::to_string(rng_.u64()), {}},
        control::LockRelease{number, "backup"}, control::LockList{number}};
    to.say(control::LockRequest{all[rng_.below(std::size(all))]});
  }
  void locked(Impostor& to) {
    const decltype(control::LockAnswer::what) all[] = {
        control::LockHeld{rng_.u64(), rng_.u64(), {}},
        control::LockWaits{rng_.u64(), anybody().id()},
        control::LockRefused{control::LockRefused::Code::kLost, anybody().id()},
        control::LockRows{}};
    to.say(control::LockAnswer{rng_.below(9), all[rng_.below(std::size(all))]});
  }

  void rules(Impostor& to) { to.say(forged_rules(rng_)); }
  void amendment(Impostor& to) { to.say(forged_name(facts_.speaker, anybody().id())); }
  void denied(Impostor& to) { to.say(access::Denied{}); }
  void key_holders(Impostor& to) {
    to.say(control::KeyHolders{{{anybody().id(), 1'700'000'000 + rng_.below(99), {}}}});
  }
  void offer(Impostor& to) { to.say(forged_offer(facts_.speaker, anybody().id(), rng_)); }
  void links_request(Impostor& to) { to.say(control::LinksRequest{}); }
  void links(Impostor& to) {
    to.say(control::Links{false, {{anybody().id(), {{anybody().id(), PathKind::kDirect, 1, 0}}}}});
  }

  void snapshot_begin(Impostor& to) { to.say(control::SnapshotBegin{{9, 1}, 2}); }
  void rows(Impostor& to) {
    const control::Row one = row(anybody());
    to.say(control::Rows{std::span(&one, 1)});
  }
  void snapshot_end(Impostor& to) { to.say(control::SnapshotEnd{1}); }
  void delta(Impostor& to) {
    const auto sequence = static_cast<std::uint32_t>(rng_.below(20));
    if (rng_.below(2) == 0) {
      return to.say(control::Delta{sequence, control::Delta::Op::kRemove, {}, anybody().id()});
    }
    to.say(control::Delta{sequence, control::Delta::Op::kChange, row(anybody()), {}});
  }
  void issuer(Impostor& to) {
    to.say(control::ControlType::kIssuer, control::leaf_of(facts_.speaker.chain));
  }
  void snapshot_request(Impostor& to) { to.say(control::SnapshotRequest{}); }
  // Not for a hub, since a hub does have the right to revoke.
  void revocations(Impostor& to) {
    if (facts_.speaker.role == Role::kHub) return;
    control::Revocations message;
    message.signer = control::parse_chain(facts_.speaker.chain)->leaf;
    const std::uint64_t since = message.signer->not_before_seconds;
    control::Revocation entry{anybody().id(), since, since + 3600, {}};
    control::sign_revocation(entry, facts_.speaker.network, facts_.speaker.identity);
    message.entries = {entry};
    to.say(message);
  }
  void recall(Impostor& to) { to.say(control::Recall{rng_.below(9)}); }
  void known(Impostor& to) { to.say(control::Known{{anybody().chain}}); }
  void held(Impostor& to) {
    control::Held held;
    held.members[rng_.below(control::Held::kShelves)] = rng_.below(9);
    to.say(held);
  }
  // Not for a hub, since the others believe it who came first.
  void records(Impostor& to) {
    if (facts_.speaker.role == Role::kHub) return;
    control::RecordsWriter writer({});
    writer.add(control::RecordItem::Kind::kMember, control::member_item(1, anybody().chain));
    for (const ByteVector& message : writer.take()) to.say(control::ControlType::kRecords, message);
  }
  void renew(Impostor& to) {
    to.say(forged_renew(facts_.speaker, crypto::public_of(anybody().session), facts_.target));
  }
  void renewed(Impostor& to) { to.say(control::ControlType::kRenewed, anybody().chain); }
  void not_renewed(Impostor& to) { to.say(control::NotRenewed{}); }
  void taken(Impostor& to) { to.say(control::Taken{message_id()}); }
  void not_taken(Impostor& to) {
    to.say(control::NotTaken{message_id(), control::NotTaken::Code(rng_.below(4) + 1)});
  }
  void cancel(Impostor& to) { to.say(control::Cancel{message_id()}); }
  // Names itself as a hub, or a real hub at another address. For a hub, naming itself would be
  // true.
  void hubs_wanted(Impostor& to) { to.say(control::HubsWanted{}); }
  void hubs(Impostor& to) {
    const OwnIdentity& whom = anybody();
    if (&whom == &facts_.speaker && whom.role == Role::kHub) return;
    const ByteVector info = network_info(facts_.speaker);
    to.say(control::Hubs{{{whom.chain, info}}});
  }
  void lane_reset(Impostor& to) {
    to.say(control::LaneReset{static_cast<std::uint32_t>(rng_.below(5) + 1)});
  }
  void stream_reset(Impostor& to) {
    to.say(control::StreamReset{message_id(), rng_.below(2) == 0, control::StreamReset::Code(2)});
  }
  // This ends the speaker's own session, so it is sent rarely.
  void goodbye(Impostor& to) {
    if (rng_.below(50) == 0) to.say(control::Goodbye{});
  }

  Rng rng_;
  Facts facts_;
  ByteVector info_;
};

}  // namespace ginnel::node

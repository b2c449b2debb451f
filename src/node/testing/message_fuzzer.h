// Generates hostile instances of every frame and control message, both well-formed and malformed.
#pragma once
#include <functional>

#include "base/problems.h"
#include "node/sessions/authorization.h"
#include "node/testing/impostor.h"
#include "proto/acl/messages.h"
#include "proto/path/wire.h"
#include "proto/raft/conf_change.h"
#include "proto/raft/message.h"
#include "proto/raft/quorum_certificate.h"
#include "proto/records/codec.h"
#include "proto/tcp_fallback/frames.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/channel_set.h"
#include "proto/wire/copy.h"
#include "proto/wire/datagram.h"
#include "proto/wire/fragment.h"
#include "proto/wire/health.h"
#include "proto/wire/join.h"
#include "proto/wire/link_map.h"
#include "proto/wire/lock.h"
#include "proto/wire/loss_report.h"
#include "proto/wire/network_info.h"
#include "proto/wire/ping.h"
#include "proto/wire/port_search.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

class MessageFuzzer {
 public:
  struct Params {
    LocalIdentity attacker;
    std::uint64_t epoch = 0;  // the attacker's
    std::vector<LocalIdentity> others;
    Wall wall;
    std::uint64_t first_message_id{};  // used by `others`
    Endpoint victim;                   // outside the network
  };

  MessageFuzzer(Rng rng, Params params) : rng_(std::move(rng)), params_(std::move(params)) {}

  void send_random(Impostor& to) {
    if (rng_.below(8) == 0) return send_garbage(to);
    const auto& all = generators();
    const auto send = all[rng_.below(all.size())].send;
    // GOODBYE is rare, since it closes the attacker's session.
    if (send == &MessageFuzzer::goodbye && rng_.below(50) != 0) return;
    (this->*send)(to);
  }

  struct Generator {
    std::string_view name;
    void (MessageFuzzer::*send)(Impostor&);
  };
  static const std::vector<Generator>& generators();

 private:
  ByteVector random(std::size_t size) {
    ByteVector out(size);
    rng_.fill(out);
    return out;
  }
  const LocalIdentity& random_identity() {
    const std::size_t n = rng_.below(params_.others.size() + 1);
    return n == params_.others.size() ? params_.attacker : params_.others[n];
  }
  // The message ids of other nodes are easy to guess, since they are consecutive.
  std::uint64_t message_id() { return params_.first_message_id + rng_.below(60); }
  ByteVector network_info(const LocalIdentity& identity) {
    wire::NetworkInfo info;
    info.epoch = rng_.below(std::uint64_t{1} << 62);
    info.sequence = static_cast<std::uint32_t>(rng_.below(100));
    info.candidates = {{wire::CandidateKind::kPublic, params_.victim}};
    wire::sign_network_info(info, params_.attacker.identity, identity.network);
    return wire::to_bytes(info);
  }
  directory::Profile make_profile() {
    directory::Profile out{.is_global = rng_.below(2) == 0};
    if (rng_.below(2) == 0) out.member = {rng_.u32(), random(rng_.below(80)), rng_.below(4) == 0};
    if (rng_.below(2) == 0)
      out.channels = wire::make_channel_set({{KcpStreamKind::kMessages, "*"}});
    return out;
  }
  directory::Part make_part(const ByteVector& value) {
    return rng_.below(2) == 0 ? directory::Part(value) : directory::hash_of(value);
  }
  directory::Entry make_entry(const LocalIdentity& identity) {
    return {.id = identity.id(),
            .is_online = rng_.below(4) > 0,
            .relay_index = static_cast<std::uint32_t>(rng_.below(9)),
            .network_info = network_info(identity),
            .certificate = make_part(identity.chain),
            .profile = make_part(directory::encode(make_profile()))};
  }
  void send_garbage(Impostor& to) {
    const ByteVector body = random(rng_.below(200));
    const auto type = static_cast<std::uint8_t>(rng_.below(0x3f) + 1);
    // Skip GOODBYE, which would end the session before the other messages are tested.
    if (wire::FrameType(type) == wire::FrameType::kGoodbye) return;
    if (rng_.below(2) == 0) return to.send(wire::FrameType(type), body);
    to.send(wire::ControlType(type), body);
  }

  void hello(Impostor& to) {
    wire::Hello hello;
    hello.epoch = params_.epoch;
    hello.chain = random_identity().chain;
    to.send(hello);
  }
  // Validly signed by the attacker, who may be a hub but has no admin key.
  records::RecordPtr hostile_record();
  records::Lease hostile_lease(const LocalIdentity& holder);
  std::vector<records::RecordPtr> hostile_records();
  void join(Impostor& to);
  void proof(Impostor& to);
  void lease(Impostor& to);
  void replication(Impostor& to);
  void rejected(Impostor& to) {
    to.send(
        wire::Rejected{wire::FrameType(rng_.below(0x14)), wire::RejectCode(rng_.below(20)), "no"});
  }
  void ping(Impostor& to) { to.send(wire::Ping{rng_.below(9), 1, 0, {}}); }
  void pong(Impostor& to) {
    const std::uint64_t id = rng_.below(2) == 0 ? 9 : UINT64_MAX;
    to.send(wire::Pong{{id, static_cast<std::uint32_t>(rng_.below(9000)), 0, {}}});
  }
  void numbered(Impostor& to) { to.send(wire::FrameType::kNumbered, random(4)); }
  void ack(Impostor& to) { to.send(wire::FrameType::kAck, random(7 + rng_.below(9))); }
  void repaired(Impostor& to) {
    ByteVector body = random(29 + rng_.below(900));
    body[9] = std::byte{0x45};
    to.send(wire::FrameType::kRepaired, body);
  }
  void losses(Impostor& to) {
    const auto sent = static_cast<std::uint32_t>(rng_.below(1000));
    to.send(wire::LossReport{sent, static_cast<std::uint32_t>(rng_.below(sent + 2))});
  }
  void original(Impostor& to) { to.send(wire::Original{rng_.u64(), random(1 + rng_.below(900))}); }
  void copy(Impostor& to) {
    to.send(wire::Copy{rng_.below(4), static_cast<std::uint8_t>(rng_.below(2)), 2, random(500)});
  }
  void copy_request(Impostor& to) { to.send(wire::CopyRequest{params_.attacker.id(), UINT32_MAX}); }
  void standby(Impostor& to) { to.send(wire::Standby{1, rng_.u64()}); }
  void standby_ack(Impostor& to) { to.send(wire::StandbyAck{1, rng_.u64(), true}); }
  void relay_rate(Impostor& to) {
    const std::uint64_t total = std::uint64_t{1} << rng_.below(64);
    to.send(wire::RelayRate{total, total >> rng_.below(4)});
  }
  void relay_bind(Impostor& to) { to.send(wire::RelayBind{random_identity().id()}); }
  void relay_bound(Impostor& to) { to.send(wire::RelayBound{random_identity().id(), 1, 2, {}}); }
  void port_search(Impostor& to) {
    to.send(wire::PortSearch{rng_.below(2), wire::PortSearch::Stage(rng_.below(6))});
  }
  void search_request(Impostor& to) {
    to.send(wire::SearchRequest{params_.attacker.id(), rng_.below(2), rng_.below(2) == 0});
  }
  void search_grant(Impostor& to) { to.send(wire::SearchGrant{params_.attacker.id(), 1}); }
  void address_check(Impostor& to) { to.send(wire::AddressCheck{params_.attacker.id(), {}, 1}); }
  void address_challenge(Impostor& to) {
    to.send(wire::AddressChallenge{params_.attacker.id(), 1});
  }
  void measure(Impostor& to) {
    to.send(path::Measure{UINT32_MAX, path::Measure::Detour(rng_.below(3)), true, UINT32_MAX,
                          UINT16_MAX});
  }
  void measure_ack(Impostor& to) {
    to.send(path::MeasureAck{static_cast<std::uint32_t>(rng_.below(9)),
                             path::Preference(rng_.below(3)),
                             {rng_.chance(0.5), rng_.u64(), rng_.u64()}});
  }
  void trial(Impostor& to) {
    const path::TrialPlan plan{path::TrialPlan::kRateMax, path::TrialPlan::Goal(rng_.below(3)),
                               rng_.chance(0.5), rng_.chance(0.5)};
    to.send(path::TrialFrame{rng_.u32() % 2, path::TrialFrame::Step(rng_.below(11)), plan, 0,
                             rng_.u32()});
  }
  void register_(Impostor& to) {
    const ByteVector info = network_info(params_.attacker);
    to.send(wire::Register{1, info, {{random_identity().id(), PathKind::kDirect, 1, 0}}});
  }
  void registered(Impostor& to) { to.send(wire::Registered{1, 5, {}, params_.victim, 100, 7, 9}); }
  void heartbeat(Impostor& to) { to.send(wire::Heartbeat{1, 1, rng_.array<16>()}); }
  void heartbeat_ack(Impostor& to) {
    to.send(wire::HeartbeatAck{{1, 1, rng_.array<16>()}, params_.victim, 0});
  }
  void call_me_maybe(Impostor& to) {
    path::CallMeMaybe call{.transaction = rng_.below(99), .candidates = {}};
    call.candidates = {{path::CandidateKind::kPublic, params_.victim}};
    to.send(call);
  }
  void probe(Impostor& to) { to.send(path::Probe{1, 1, true, 30}); }
  void probe_response(Impostor& to) { to.send(path::ProbeResponse{1, 1, params_.victim, 1500}); }
  void check(Impostor& to) {
    to.send(tcp_fallback::Check{rng_.u64(), tcp_fallback::Mode(rng_.below(3))});
  }
  void checked(Impostor& to) { to.send(tcp_fallback::CheckAck{rng_.u64(), params_.victim}); }
  void dial_me(Impostor& to) { to.send(tcp_fallback::DialMe{{params_.victim}}); }
  void kcp(Impostor& to) { to.send(wire::FrameType::kKcp, kcp_bytes()); }
  void kcp_back(Impostor& to) { to.send(wire::FrameType::kKcpWindow, kcp_bytes()); }
  // A random KCP segment with valid epochs.
  ByteVector kcp_bytes() {
    ByteVector out = random(4 + 24 + rng_.below(20));
    Writer(out)
        .u16le(static_cast<std::uint16_t>(params_.epoch))
        .u16le(5)
        .u32le(static_cast<std::uint32_t>(rng_.below(4)));
    return out;
  }
  void datagram(Impostor& to) { to.send(wire::Datagram{"chat", bytes_of("hello")}); }
  // Tries to smuggle an unauthorized frame in fragments.
  void fragment(Impostor& to) {
    ByteVector packet(100);
    packet.resize(wire::write_frame(wire::Registered{1, 5, {}, params_.victim, 100, 7, 9}, packet));
    const auto id = static_cast<std::uint32_t>(rng_.below(9));
    to.send(wire::Fragment{id, 0, 2, ConstBytes(packet).first(20)});
    to.send(wire::Fragment{id, 1, 2, ConstBytes(packet).subspan(20)});
  }
  void gossip(Impostor& to) {
    wire::Gossip frame;
    frame.kind = wire::Gossip::Kind(rng_.below(6));
    frame.address = wire::overlay_ipv6(params_.attacker.network, random_identity().id());
    const ByteVector data = random(30);
    if (frame.kind != wire::Gossip::Kind::kEmpty) frame.data = data;
    to.send(frame);
  }
  // A generation with the attacker as its only voter, which no admin has authorized.
  raft::QuorumCertificate forged_generation() {
    const LocalIdentity& me = params_.attacker;
    auto out =
        raft::QuorumCertificate::bootstrap(me.network, me.identity, {rng_.u32() % 64, 0}, {});
    out.config.members[0].id = me.id();
    out = out.for_election(out.term + rng_.below(1000), me.id());
    out.votes[me.id()] = crypto::sign(me.identity, out.ballot(me.network));
    out.sign(me.identity);
    return out;
  }
  void election(Impostor& to) {
    const raft::QuorumCertificate certificate = forged_generation();
    const raft::Message::Payload all[] = {
        raft::RequestVote{static_cast<raft::Campaign>(rng_.below(4))}, raft::HeartbeatAck{},
        raft::Heartbeat{{}, 500, 1, rng_.u64()}, raft::TimeoutNow{}};
    const raft::Message message{certificate.term, certificate.id(), 0,
                                all[rng_.below(std::size(all))], certificate};
    to.send(wire::FrameType::kElection, records::encode(message));
  }
  void master(Impostor& to) {
    to.send(wire::ControlType::kMaster,
            records::encode(raft::Announcement{{}, forged_generation()}));
  }

  // Skipped if the attacker is a hub, because hubs may request configuration changes.
  void conf_change(Impostor& to) {
    if (params_.attacker.role == Role::kHub) return;
    const raft::ConfChangeRequest conf_change{random_identity().id(), rng_.below(2) == 0};
    to.send(wire::ControlType::kConfChangeRequest, records::encode(conf_change));
  }

  // Skipped if the attacker is a hub, because hubs announce the Master when etcd chooses it.
  void holder(Impostor& to) {
    if (params_.attacker.role == Role::kHub) return;
    const raft::ExternalLeader holder{params_.attacker.id(), rng_.u64() >> 12, true};
    to.send(wire::ControlType::kExternalLeader, records::encode(holder));
  }

  // Presents a forged grant, or releases another node's lock.
  void lock(Impostor& to) {
    const LocalIdentity& me = params_.attacker;
    const std::uint64_t fence = rng_.u64() >> 11;
    const auto signature = wire::sign_grant(me.identity, me.network, {"backup", me.id(), fence});
    const wire::LockProof proof{fence, random_identity().id(), signature};
    const std::uint64_t number = rng_.below(9);
    const decltype(wire::LockRequest::body) all[] = {
        wire::LockAcquire{number, rng_.u64(), rng_.below(2) == 0, true, "backup", proof},
        wire::LockAcquire{number, rng_.u64(), false, false, std::to_string(rng_.u64()), {}},
        wire::LockRelease{number, "backup"}, wire::LockList{number}};
    to.send(wire::LockRequest{all[rng_.below(std::size(all))]});
  }
  void locked(Impostor& to) {
    const decltype(wire::LockResponse::body) all[] = {
        wire::LockHeld{rng_.u64(), rng_.u64(), {}},
        wire::LockQueued{rng_.u64(), random_identity().id()},
        wire::LockRejected{wire::LockRejected::Code::kLost, random_identity().id()},
        wire::LockEntries{}};
    to.send(wire::LockResponse{rng_.below(9), all[rng_.below(std::size(all))]});
  }

  void kv_request(Impostor& to);
  void kv_response(Impostor& to);
  void send_kv(Impostor& to, KcpStreamKind kind, ConstBytes body);

  void denied(Impostor& to) { to.send(acl::Denied{}); }
  void health(Impostor& to) {
    to.send(wire::Health{{kAllIpv4}, {{ProblemCode("E_DISK"), true, "text", "hub a"}}});
  }
  void sightings_request(Impostor& to) { to.send(wire::SightingsRequest{}); }
  void sightings(Impostor& to) { to.send(wire::Sightings{.nodes = {{random_identity().id()}}}); }
  void links_request(Impostor& to) { to.send(wire::LinksRequest{}); }
  void links(Impostor& to) {
    to.send(wire::Links{
        false, {{random_identity().id(), {{random_identity().id(), PathKind::kDirect, 1, 0}}}}});
  }

  void update(Impostor& to) {
    const auto small = [&] { return static_cast<std::uint32_t>(rng_.below(3)); };
    const directory::Item all[] = {
        directory::Begin(),
        make_entry(random_identity()),
        make_entry(random_identity()),
        directory::Removal{random_identity().id(), directory::Removal::Reason(small())},
        directory::Overflow{small()},
        directory::Announced{small()},
        directory::Synced{1 + small(), directory::Completeness(small())}};
    directory::Update out;
    for (std::uint32_t count = 1 + small(); count > 0; --count)
      out.push_back(all[rng_.below(std::size(all))]);
    to.send(out);
  }
  void watch(Impostor& to) {
    const auto small = [&] { return static_cast<std::uint32_t>(rng_.below(3)); };
    const directory::Key key = directory::id_key(random_identity().id());
    to.send(directory::Watch{small(),
                             small() == 0,
                             small(),
                             {small()},
                             {small()},
                             {small()},
                             {key},
                             {{random_identity().id(), static_cast<directory::Parts>(small())}}});
  }
  void profile(Impostor& to) { to.send(make_profile()); }
  void announce(Impostor& to) {
    to.send(wire::ControlType::kAnnounce, directory::encode(directory::Announce{rng_.below(3)}));
  }
  void resync_request(Impostor& to) {
    to.send(wire::ControlType::kResyncRequest, records::encode(rng_.below(9)));
  }
  void resync_response(Impostor& to) {
    to.send(wire::ControlType::kResyncResponse, random_identity().chain);
  }
  void renew(Impostor& to) { to.send(wire::ControlType::kRenew, {}); }
  void taken(Impostor& to) { to.send(wire::MessageAck{message_id()}); }
  void not_taken(Impostor& to) {
    to.send(wire::MessageNack{message_id(), wire::MessageNack::Code(rng_.below(11) + 1),
                              static_cast<std::uint32_t>(rng_.below(3))});
  }
  void credit(Impostor& to) {
    const auto limit = static_cast<std::uint32_t>(rng_.below(wire::Credit::kLimitMax + 1));
    to.send(wire::Credit{static_cast<std::uint32_t>(rng_.below(limit + 1)), limit, "chat"});
  }
  void message_failed(Impostor& to) { to.send(wire::MessageFailed{message_id(), "\n", {0, 0, 7}}); }
  void recall(Impostor& to) { to.send(wire::Recall{message_id(), "chat"}); }
  void go_away(Impostor& to) { to.send(wire::GoAway{message_id()}); }
  void cancel(Impostor& to) { to.send(wire::Cancel{message_id()}); }
  void kcp_stream_reset(Impostor& to) {
    to.send(wire::KcpStreamReset{static_cast<std::uint32_t>(rng_.below(5) + 1)});
  }
  void stream_reset(Impostor& to) {
    to.send(wire::StreamReset{message_id(), rng_.below(2) != 0,
                              wire::StreamReset::Code(1 + rng_.below(6)), rng_.below(100)});
  }
  void goodbye(Impostor& to) { to.send(wire::Goodbye{}); }

  Rng rng_;
  Params params_;
  ByteVector info_;
};

}  // namespace ginnel::node

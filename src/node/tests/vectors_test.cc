// Pins the bodies of the frames and control messages that have no vector in docs/protocol.md.
#include <gtest/gtest.h>

#include <set>

#include "base/problem_ids.h"
#include "node/sessions/authorization.h"
#include "proto/acl/messages.h"
#include "proto/acl/testing/rules.h"
#include "proto/directory/messages.h"
#include "proto/kv/messages.h"
#include "proto/raft/conf_change.h"
#include "proto/raft/message.h"
#include "proto/records/codec.h"
#include "proto/records/replicator.h"
#include "proto/records/testing/samples.h"
#include "proto/recovery/ack_frame.h"
#include "proto/tcp_fallback/frames.h"
#include "proto/tunnel_arq/fec_codec.h"
#include "proto/wire/channel_set.h"
#include "proto/wire/dns_settings.h"
#include "proto/wire/health.h"
#include "proto/wire/link_map.h"
#include "proto/wire/lock.h"
#include "proto/wire/loss_report.h"
#include "proto/wire/ping.h"
#include "proto/wire/route_advertisement.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;
using ginnel::testing::read_vectors;

ByteVector encode_body(const auto& message) {
  ByteVector out(4096);
  if constexpr (requires { message.write(out); }) {
    out.resize(message.write(out));
  } else {
    Writer w(out);
    encode(message, w);
    out.resize(w.size());
  }
  return out;
}

void expect_bytes(const std::string& name, ConstBytes bytes) {
  EXPECT_TRUE(read_vectors(GINNEL_TESTDATA "/vectors.txt")[name] == to_hex(bytes))
      << "VECTOR\n"
      << ginnel::testing::format_vector(name, bytes);
}

// Checks that `message` encodes to the vector, and that `parse` loses nothing of it.
template <class T, class E>
void expect_vector(const std::string& name, Result<T, E> (*parse)(ConstBytes),
                   const std::type_identity_t<T>& message) {
  const ByteVector bytes = encode_body(message);
  expect_bytes(name, bytes);
  const auto parsed = parse(bytes);
  ASSERT_TRUE(parsed) << name;
  EXPECT_EQ(encode_body(*parsed), bytes) << name;
}

// The same for the encoding of proto/records/codec.h.
template <class T>
void expect_vector(const std::string& name, std::optional<T> (*parse)(ConstBytes),
                   const std::type_identity_t<T>& message) {
  const ByteVector bytes = records::encode(message);
  expect_bytes(name, bytes);
  EXPECT_TRUE(parse(bytes)) << name;
}

constexpr Address kExampleHost = Address::v4(192, 0, 2, 1);

TEST(BodyVectors, Hubs) {
  expect_vector("RELAY_RATE", parse<RelayRate>, {2'000'000, 1'000'000});
  expect_vector("HEALTH", parse<Health>, {{kAllIpv4}, {{HealthCode::kDisk, true, "text"}}});
  expect_vector("HEALTH with a subject", parse<Health>,
                {{}, {{HealthCode::kDisk, true, "text", "hub a"}}});
  expect_vector("SIGHTINGS_REQUEST", parse<SightingsRequest>, {node_id()});
  const NodeSighting seen{hub_id(), true, false, 2, "1", {{{HealthCode::kDisk, true, "text"}}}};
  expect_vector("SIGHTINGS", parse<Sightings>, {std::nullopt, node_id(), {seen}});
  expect_vector("LINKS_REQUEST", parse<LinksRequest>, {});
  expect_vector("LINKS", parse<Links>,
                {true, {{node_id(), {{hub_id(), PathKind::kDirect, 2, 3}}}}});
}

TEST(BodyVectors, Paths) {
  using namespace tcp_fallback;
  expect_vector("PONG", parse<Pong>, {{1, 2, 3, {}}});
  expect_vector("CHECK", parse<Check>, {1, Mode::kTcpPreferred, 5, {3, 0, 0, 0, 4, 0}});
  expect_vector("CHECK_ACK", parse<CheckAck>, {2, {kExampleHost, 7700}, 3, 1});
  expect_vector("DIAL_ME", parse<DialMe>, {{{kExampleHost, 443}}});
}

TEST(BodyVectors, LinkRepair) {
  expect_vector("LOSS_REPORT", parse<LossReport>, {100, 3});
  const tunnel_arq::Feedback feedback{7, true, 8};
  expect_vector("ACK", recovery::AckFrame::parse,
                {100, 6, 2, {{{3, 4}, {5, 9}}}, 1, {feedback.bits()}});
  const ByteVector packet =
      acl::testing::ip(kExampleHost, kExampleHost, acl::kUdp, acl::testing::udp(1, 2));
  const auto parse = tunnel_arq::Frame::parse;
  expect_vector("REPAIRED", parse, {1, 2, 3, tunnel_arq::Ordering::kShortWait, 4, packet});
  tunnel_arq::FecEncoder encoder;
  encoder.add(4, packet);
  encoder.add(5, packet);
  ByteVector repair(100);
  repair.resize(encoder.write(1, 2, 3, repair));
  expect_vector("REPAIRED, FEC", parse, parse(repair).value());
}

TEST(BodyVectors, AccessRules) {
  using namespace acl;
  expect_vector("DENIED", parse_denied, {RuleSource::kNetwork, Service::messages("chat")});
}

TEST(BodyVectors, EveryKindOfRecord) {
  const records::testing::Samples samples;
  records::Authority authority(samples.network, samples.hub_id);
  // The digest is also a vector of 0.3.0, so it covers the records of that release. In `authority`,
  // the departure voids the routes.
  records::RecordSet digested;
  std::set<std::string> kinds;
  for (const records::RecordPtr& record : samples.all) {
    const std::string kind(record->kind_name());
    if (kinds.insert(kind).second) expect_bytes("record, " + kind, record->bytes());
    EXPECT_EQ(authority.insert(record), records::Insertion::kAdded) << kind;
    if (record->kind() < records::kind_of<records::NetworkLevel>())
      digested.add({record, {}, {}, records::Audience::kHistory, {}});
  }
  EXPECT_EQ(kinds.size(), records::kKnownKinds);
  expect_bytes("digest of the records", bytes_of(digested.digest(records::Audience::kHistory)));
}

TEST(BodyVectors, Replication) {
  using namespace records::message;
  const records::testing::Samples samples;
  const records::Record& first = *samples.all.front();
  const auto expect = [](const std::string& name, const Message& message) {
    expect_bytes("RECORDS, " + name, records::encode(message));
  };
  expect("sync", Sync{records::Audience::kViaHubs, {1}, true});
  expect("have", Have{{first.hash}, true});
  expect("want", Want{{{first.hash}, true}});
  expect("transfer", Transfer{{{first.bytes(), 2000}}, true});
  expect("stored", Stored{{first.hash}});
  expect_bytes("PROOF", records::encode_records(std::span(samples.all).first(1)));
  expect_bytes("LEASE", records::encode_records(samples.membership.list()));
  expect_bytes("RESYNC_REQUEST", records::encode(kIssued));
  expect_bytes("RESYNC_RESPONSE, a certificate", samples.certificate);
}

TEST(BodyVectors, Directory) {
  const ByteVector set = make_channel_set(
      {{KcpStreamOpen::Kind::kMessages, "tele.*"}, {KcpStreamOpen::Kind::kRequests, "time"}});
  using namespace directory;
  const ByteVector profile =
      directory::encode(Profile{true, Member{2, {std::byte{3}}, false}, set});
  expect_bytes("PROFILE", profile);
  expect_bytes("ANNOUNCE", directory::encode(Announce{300}));
  expect_bytes("DIRECTORY, announced", directory::encode(Update{Announced{300}}));
  const std::vector<Key> keys{id_key(node_id()), name_key("bob"), address_key(kExampleHost),
                              tag_key("role=db"), owner_key("ann")};
  std::vector<Key> more_keys = parse_profile(profile)->keys();
  more_keys.push_back(1);  // a released vector never changes
  expect_bytes("WATCH",
               directory::encode(
                   Watch{7, true, 256, {kAll}, {1}, keys, more_keys, {{node_id(), kCertificate}}}));
  expect_bytes(
      "DIRECTORY",
      directory::encode(Update{
          Begin(), Entry{node_id(), true, 0x0a0b0c, ByteVector{std::byte{4}}, hash_of({}), profile},
          Removal{hub_id(), Removal::Reason::kLeft}, Overflow{kAll},
          Synced{7, Completeness::kPartial}}));
}

TEST(BodyVectors, Election) {
  const auto quorum = raft::QuorumCertificate::bootstrap(network(), hub_identity(), {1, 2}, {});
  const auto expect = [&](const std::string& name, const raft::Message::Payload& payload) {
    expect_vector("ELECTION, " + name, raft::parse_message, {quorum.term, quorum.id(), 3, payload});
  };
  expect("request vote", raft::RequestVote{raft::Campaign::kElection});
  expect("vote", raft::VoteResponse{quorum.term, quorum.votes.at(hub_id())});
  expect("heartbeat", raft::Heartbeat{Instant{4}, 500, 1, 6});
  expect("heartbeat ACK", raft::HeartbeatAck{Instant{4}});
  expect("timeout now", raft::TimeoutNow{});
  expect_vector("MASTER", raft::parse_announcement, {raft::Outage::kNone, quorum});
  expect_bytes("CONF_CHANGE_REQUEST", records::encode(raft::ConfChangeRequest{hub_id(), true}));
  expect_vector("EXTERNAL_LEADER", raft::parse_external_leader, {hub_id(), 2, true});
}

TEST(BodyVectors, Locks) {
  const auto grant = sign_grant(hub_identity(), network(), {"backup", node_id(), 3});
  expect_vector("LOCK_REQUEST, acquire", parse<LockRequest>,
                {LockAcquire{1, 2, true, false, "backup", LockProof{3, hub_id(), grant}}});
  expect_vector("LOCK_REQUEST, release", parse<LockRequest>, {LockRelease{1, "backup"}});
  expect_vector("LOCK_REQUEST, list", parse<LockRequest>, {LockList{1}});
  expect_vector("LOCK_RESPONSE, held", parse<LockResponse>, {1, LockHeld{2, 3, grant}});
  expect_vector("LOCK_RESPONSE, queued", parse<LockResponse>, {1, LockQueued{2, node_id()}});
  expect_vector("LOCK_RESPONSE, rejected", parse<LockResponse>,
                {1, LockRejected{LockRejected::Code::kBusy, node_id()}});
  expect_vector("LOCK_RESPONSE, entries", parse<LockResponse>,
                {1, LockEntries{{"backup", node_id(), 3, 4}}});
}

TEST(BodyVectors, KeyValueStore) {
  const kv::Entry entry{"a", to_vector(bytes_of("x")), 3};
  const kv::Operation operations[] = {kv::Probe(),
                                      kv::Get{"a"},
                                      kv::Scan{"a", "b", 3},
                                      kv::Changes{"a", 3, 4},
                                      kv::Write{"a", entry.value, 3, 4, {5}, true},
                                      kv::Inspect(),
                                      kv::Stop(),
                                      kv::Dump{"a"},
                                      kv::Load{3, {entry}},
                                      kv::ResetFence{"a", 4, 3}};
  for (const kv::Operation& operation : operations)
    expect_bytes("kv request, operation " + std::to_string(operation.index()),
                 kv::encode(kv::Request{{}, operation}));
  expect_bytes("kv response", kv::encode(kv::Response{kv::Status::kOk, 4, {entry}, true}));
}

TEST(BodyVectors, EveryTypeHasAFixedNumberAndAVector) {
  // LINKS_REQUEST and RENEW are empty, and the others have no encoder of their own.
  std::set<std::string> covered{"LINKS_REQUEST", "NUMBERED", "KCP", "KCP_WINDOW", "RENEW"};
  for (const std::string module : {"node", "proto/path", "proto/wire"}) {
    for (const auto& [name, hex] :
         read_vectors(GINNEL_TESTDATA "/../../" + module + "/testdata/vectors.txt"))
      covered.insert(name.substr(0, name.find_first_of(" ,:")));
  }
  const auto check = [&](const auto& rule) {
    const std::string name(rule.name);
    EXPECT_TRUE(covered.contains(name)) << name;
    expect_bytes("type of " + name, std::array{static_cast<std::byte>(rule.type)});
  };
  std::ranges::for_each(node::frame_rules(), check);
  std::ranges::for_each(node::control_rules(), check);
}

}  // namespace
}  // namespace ginnel::wire

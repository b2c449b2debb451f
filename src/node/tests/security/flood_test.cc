// Whatever a sender floods a hub with, and however often it reconnects:
//
//   1. the work and traffic that it causes stay within its budget,
//   2. the locks, `kv` calls, revocations and joins of the others succeed, and
//   3. the hub names that sender and nobody else.
//
// Run with --gtest_output=json to see what each flood costs.
#include <ctime>

#include "base/problem_ids.h"
#include "base/testing/sweep.h"
#include "crypto/testing/memo.h"
#include "node/coordination/kv/simulated_backend.h"
#include "node/coordination/master/lock_service.h"
#include "node/hub/registrar.h"
#include "node/members/gossip/cluster.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/administered_network.h"
#include "proto/swim/metadata/wire.h"
#include "proto/wire/channel_set.h"
#include "proto/wire/datagram.h"
#include "proto/wire/lock.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using records::message::Message;
using wire::ControlType;
using wire::FrameType;

constexpr Nanoseconds kTick = 100ms;
const Prefix kHostileRange = *Prefix::parse("192.0.2.0/24");
const Endpoint kMalloryEndpoint{Address::v4(192, 0, 2, 66), 66};

class FloodTest : public NodeTest {
 protected:
  // What the hub has done.
  struct Usage {
    std::uint64_t public_key_operations = 0;
    std::uint64_t bytes_from_attacker = 0;
    std::uint64_t bytes_to_attacker = 0;
    std::uint64_t bytes_to_bystanders = 0;
    std::uint64_t responses = 0;  // control messages to Mallory
    std::clock_t cpu = 0;         // only reported
  };

  void SetUp() override {
    gossip_ = swim::Config::lan();
    NodeTest::SetUp();
    backend_.bootstrap();
    alice_ = join_and_start("alice");
    for (int i = 0; i < 4; ++i) bystanders_.push_back(join_and_start("n" + std::to_string(i)));
    mallory_ = enroll("mallory").second;
    run_for(3s);
    alice_->node->locks().acquire(now(), 0, {.name = "held"});
    measure_hub();
  }
  Instant now() const { return wire_.now(); }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }

  void measure_hub() {
    const auto measure = [this](const auto& work) {
      const std::uint64_t operations = crypto::testing::public_key_operations();
      const std::clock_t start = std::clock();
      work();
      usage_.cpu += std::clock() - start;
      usage_.public_key_operations += crypto::testing::public_key_operations() - operations;
    };
    const TestHost inner = *hub_->host;
    hub_->host->receive = [=](Instant at, const Endpoint& from, Bytes bytes) {
      measure([&] { inner.receive(at, from, bytes); });
    };
    hub_->host->timeout = [=](Instant at) { measure([&] { inner.timeout(at); }); };
    hub_->host->pump = [=, this](Instant at) {
      std::optional<Instant> next;
      do {
        measure([&] { next = inner.pump(at); });
      } while (backend_.run(hub_->node->kv()));
      return next;
    };
    wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
      if (kHostileRange.contains(from.address)) usage_.bytes_from_attacker += bytes.size();
      if (kHostileRange.contains(to.address)) usage_.bytes_to_attacker += bytes.size();
      for (const auto& bystander : bystanders_) {
        if (to == bystander->host->endpoint) usage_.bytes_to_bystanders += bytes.size();
      }
    };
  }

  // --- Mallory

  void connect() {
    wire_.remove(kMalloryEndpoint.address);
    attacker_ = start_impostor(mallory_, *hub_, kMalloryEndpoint);
    attacker_->on_control = [this](ControlType, ConstBytes) { ++usage_.responses; };
    ++epoch_;
    introduce();
  }
  void introduce() {
    attacker_->send_hello(mallory_.chain, epoch_);
    send_register();
  }
  void send_register() {
    wire::NetworkInfo info{
        .epoch = epoch_, .sequence = sequence_, .candidates = {}, .signature = {}};
    wire::sign_network_info(info, mallory_.identity, mallory_.network);
    const ByteVector bytes = wire::to_bytes(info);
    attacker_->send(wire::Register{.sequence = 1, .network_info = bytes, .links = {}});
  }
  records::RecordPtr next_routes() {
    return forgery::sign(mallory_, {++sequence_, records::to_seconds(wall())},
                         records::Routes{mallory_.chain, {{*Prefix::parse("172.20.0.0/16")}}});
  }
  void send_profile(std::size_t channels, const std::string& last) {
    std::vector<std::string> texts{last};
    while (texts.size() < channels) texts.push_back(std::to_string(texts.size()));
    std::vector<wire::ChannelName> names;
    for (const std::string& text : texts) names.push_back({KcpStreamKind::kMessages, text});
    attacker_->send(
        directory::Profile{.is_global = true, .channels = wire::make_channel_set(names)});
  }

  // --- The honest nodes

  // Calls `tick` ten times a second, and returns the hub's usage per second once any savings are
  // spent. A lock, a write, a join and a revocation must then each succeed at their usual speed.
  Usage flood(const std::function<void()>& tick) {
    const auto run_ticks = [&](Nanoseconds time) {
      for (const Instant end = now() + time; now() < end; run_for(kTick)) tick();
    };
    run_ticks(25s);
    first_25s_ = std::exchange(usage_, {});
    run_ticks(10s);
    const Usage out{usage_.public_key_operations / 10,
                    usage_.bytes_from_attacker / 10,
                    usage_.bytes_to_attacker / 10,
                    usage_.bytes_to_bystanders / 10,
                    usage_.responses / 10,
                    usage_.cpu / 10};

    const Id revoked = bystanders_.back()->identity.id();
    alice_->node->locks().acquire(now(), 1, {.name = "new"});
    alice_->node->kv().client().start(now(), 2, {kv::Write{"key", ByteVector(1)}, 1s});
    EXPECT_TRUE(hub_->node->admin().revoke(now(), revoked.text()));
    run_ticks(500ms);
    EXPECT_TRUE(alice_->node->authority().is_revoked(revoked));
    EXPECT_TRUE(has_event<LockGranted>([](const auto& lock) { return lock.call == 1; }));
    EXPECT_FALSE(has_event<LockEnded>([](const auto&) { return true; }));
    EXPECT_TRUE(has_event<KvCompleted>([](const auto& call) { return call.response.has_value(); }));

    tick();
    const Instant join_started = now();
    const auto newcomer = join_and_start("newcomer");
    EXPECT_LT((now() - join_started) / 1ms, 500);
    run_ticks(1s);
    EXPECT_TRUE(sees_online(*alice_, "newcomer"));
    record(out);
    return out;
  }
  template <class E>
  bool has_event(const auto& matches) const {
    return std::ranges::any_of(alice_->events, [&](const Event& event) {
      return std::holds_alternative<E>(event) && matches(std::get<E>(event));
    });
  }
  static void record(const Usage& usage) {
    RecordProperty("public_key_operations", std::to_string(usage.public_key_operations));
    RecordProperty("bytes_from_attacker", std::to_string(usage.bytes_from_attacker));
    RecordProperty("bytes_to_attacker", std::to_string(usage.bytes_to_attacker));
    RecordProperty("bytes_to_bystanders", std::to_string(usage.bytes_to_bystanders));
    RecordProperty("responses", std::to_string(usage.responses));
    RecordProperty("cpu_ms", std::to_string(usage.cpu * 1000 / CLOCKS_PER_SEC));
  }
  // Returns how often any node has named a sender, which must be `culprit`.
  int count_warnings(std::string_view culprit) const {
    int count = 0;
    for (const auto& node : {hub_, alice_, bystanders_.front()}) {
      for (const Event& event : node->events) {
        const auto* notice = std::get_if<Notice>(&event);
        if (!notice || notice->code != HealthCode::kThrottled) continue;
        EXPECT_TRUE(notice->text.starts_with(culprit)) << notice->text;
        ++count;
      }
    }
    return count;
  }

  SimulatedKvBackend backend_;
  std::shared_ptr<TestNode> alice_;
  std::vector<std::shared_ptr<TestNode>> bystanders_;
  LocalIdentity mallory_;
  std::shared_ptr<Impostor> attacker_;
  std::uint64_t epoch_ = 6;
  std::uint32_t sequence_ = 1;
  Usage usage_, first_25s_;
};

// --- Members

enum class Move {
  kHello,
  kRegister,
  kProof,
  kForgery,
  kRoutes,
  kProfile,
  kSync,
  kWant,
  kSnapshot,
  kRenew,
  kLinks,
  kLocks,
  kKv,
  kTinyFrames,
  kAnnounce,
  kCount
};
constexpr std::array kMoveNames{"Hello",   "Register", "Proof", "Forgery",    "Routes",
                                "Profile", "Sync",     "Want",  "Snapshot",   "Renew",
                                "Links",   "Locks",    "Kv",    "TinyFrames", "Announce"};
static_assert(kMoveNames.size() == std::size_t(Move::kCount));

class MemberFlood : public FloodTest, public ::testing::WithParamInterface<int> {
 protected:
  // Each move exceeds the budget if it is made in every tick.
  void make(Move move) {
    const auto repeat = [&](int times, const auto&... message) {
      while (times-- > 0) attacker_->send(message...);
    };
    const records::RecordPtr invitation = forgery::certificate_of(mallory_).invitation;
    const auto forged = [&] {
      return forgery::tamper(*invitation, records::Revocation{alice_->identity.id()});
    };
    switch (move) {
      case Move::kHello:
        for (int i = 0; i < 20; ++i) attacker_->send_hello(mallory_.chain, epoch_);
        return;
      case Move::kRegister:
        for (int i = 0; i < 20; ++i, ++sequence_) send_register();
        return;
      case Move::kProof:
        return repeat(100, FrameType::kProof, records::encode_records(std::vector{forged()}));
      case Move::kForgery: return attacker_->send_records(std::vector(200, forged()));
      case Move::kRoutes:
        for (int i = 0; i < 4; ++i) attacker_->send_records({next_routes()});
        return;
      case Move::kProfile: return send_profile(1000, "c" + std::to_string(++sequence_));
      case Move::kSync:
        return repeat(1000, ControlType::kRecords,
                      records::encode(Message(records::message::Sync())));
      case Move::kWant: {
        const records::Hash hash = forgery::certificate_of(mallory_).appointment->hash;
        return repeat(1, ControlType::kRecords,
                      records::encode(Message(records::message::Want{{std::vector(3000, hash)}})));
      }
      case Move::kSnapshot:
        return repeat(600, directory::Watch{.is_reset = true, .looked_up = {directory::kAll}});
      case Move::kRenew: return repeat(100, ControlType::kRenew, ByteVector());
      case Move::kLinks: return repeat(600, ControlType::kLinksRequest, ByteVector());
      case Move::kLocks: return repeat(600, wire::LockRequest{wire::LockList{1}});
      case Move::kKv: return send_malformed_kv_requests();
      case Move::kTinyFrames: return send_tiny_frames();
      case Move::kAnnounce:
        return repeat(600, ControlType::kAnnounce, encode(directory::Announce{++sequence_}));
      case Move::kCount: FAIL();
    }
  }
  void send_malformed_kv_requests() {
    if (!attacker_->has_streams()) return;
    const KcpStreamKey key{KcpStreamKind::kRequests, std::string(wire::kKvChannel)};
    const auto deadline_ms = static_cast<std::uint32_t>((now() + 1min).ns / 1'000'000);
    ByteVector request = wire::to_bytes(wire::ParcelHeader{.deadline_ms = deadline_ms});
    request.push_back(std::byte{0xff});
    for (int i = 0; i < 600; ++i) (void)attacker_->channels()->send(key, ++sequence_, request);
  }
  void send_tiny_frames() {
    ByteVector packet(1200);
    for (std::size_t size = 0; size < 1100;)
      size += wire::write_frame(wire::Heartbeat(), Bytes(packet).subspan(size));
    for (int i = 0; i < 80; ++i) attacker_->send_packet(packet);
  }

  // Mallory reconnects about every two seconds, with or without a GOODBYE.
  Usage expect_bounded(const std::function<void()>& attack) {
    connect();
    bool is_leaving = false;
    const Usage usage = flood([&] {
      if (std::exchange(is_leaving, false)) connect();
      if (!attacker_->received(FrameType::kRegistered)) introduce();
      attack();
      is_leaving = rng_.chance(0.05);
      if (is_leaving && rng_.chance(0.5)) attacker_->send(wire::Goodbye{});
    });
    // See "Work budgets" in docs/design/runtime.md.
    EXPECT_LT(usage.public_key_operations, 850u);
    EXPECT_LT(usage.bytes_to_attacker, 2'500'000u);
    // Mallory has 35 s of income and 30 s of savings, which a late move can still spend.
    EXPECT_LT(first_25s_.bytes_to_bystanders + 10 * usage.bytes_to_bystanders, (35 + 30) * 62'500u);
    EXPECT_LT(usage.responses, 2500u);
    return usage;
  }
};

TEST_P(MemberFlood, IsBoundedAndNamed) {
  const Move move{GetParam()};
  const Usage usage = expect_bounded([&] { make(move); });
  EXPECT_LT(usage.bytes_to_bystanders, 62'500u);
  const std::set elicits_a_table{Move::kSync, Move::kWant, Move::kSnapshot, Move::kLinks};
  if (elicits_a_table.contains(move)) {
    EXPECT_LT(usage.responses, 30u);
  }
  EXPECT_GT(count_warnings("mallory"), 0);
}
INSTANTIATE_TEST_SUITE_P(Moves, MemberFlood, ::testing::Range(0, int(Move::kCount)),
                         [](const auto& move) { return kMoveNames[move.index]; });

class RandomFlood : public MemberFlood {};
TEST_P(RandomFlood, IsBoundedAndBlamesNobodyElse) {
  rng_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()) + 1000);
  std::array<Move, 3> moves{};
  for (Move& move : moves) move = Move(rng_.index(kMoveNames.size()));
  expect_bounded([&] {
    if (rng_.chance(0.02)) moves[rng_.index(3)] = Move(rng_.index(kMoveNames.size()));
    make(moves[rng_.index(3)]);
  });
  count_warnings("mallory");
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomFlood, ::testing::Range(0, sweep_size(2, 10)));

// Mallory sends 1 MB of policies per second, in her own name and in the admin's.
TEST_F(MemberFlood, PoliciesDoNotStopLocksOrTheStore) {
  records::Policy policy{acl::Rules(1)};
  const acl::PrincipalSelector member = *acl::PrincipalSelector::parse("a");
  for (int i = 100; i < 356; ++i) policy.groups.push_back({"g" + std::to_string(i), {member}});
  policy.rules[0].from.assign(4000, *acl::PrincipalSelector::parse("group:g355"));
  const ByteVector own = forgery::transfer({forgery::sign(mallory_, {1, 1}, policy)});
  const ByteVector forged =
      forgery::transfer({forgery::tamper(*forgery::certificate_of(mallory_).invitation, policy)});
  expect_bounded([&] {
    attacker_->send(ControlType::kRecords, own);
    attacker_->send(ControlType::kRecords, forged);
  });
  EXPECT_GT(count_warnings("mallory"), 0);
}

TEST_F(MemberFlood, DeniedTrafficIsBoundedAndNamed) {
  const auto select = [](const char* text) { return *acl::PrincipalSelector::parse(text); };
  hub_->node->access().set_local_rules(
      {{{select("alice")}, {select("*")}, {*acl::Service::parse("*")}}});
  ByteVector packet(1200);
  for (std::size_t size = 0; size < 1100;)
    size += wire::write_frame(wire::Datagram{"c", {}}, Bytes(packet).subspan(size));
  expect_bounded([&] {
    for (int i = 0; i < 5; ++i) attacker_->send_packet(packet);
  });
  EXPECT_LT(hub_->node->access().inbound_denials(), (38 + 10) * 2500) << "income and savings";
  EXPECT_GT(count_warnings("mallory"), 0);
}

TEST_F(MemberFlood, CancellationsAreBoundedAndNamed) {
  expect_bounded([&] {
    for (int i = 0; i < 1500; ++i) attacker_->send(wire::Cancel{++sequence_});
  });
  EXPECT_GT(count_warnings("mallory"), 0);
}

// A request of 50 bytes makes the hub compare all of its metadata entries.
class MetadataScanFlood : public MemberFlood {
 protected:
  void SetUp() override {
    MemberFlood::SetUp();
    for (int i = 0; i < 500; ++i) {
      const swim::metadata::Key key{swim::metadata::Keyspace::kMember, "hub", std::to_string(i)};
      ASSERT_TRUE(hub_->node->cluster().agent()->put(now(), key, ByteVector(1)));
    }
    run_for(20s);
    swim::metadata::Leaves leaves{.branches = {}, .entries = {}, .from = "mallory"};
    leaves.branches.fill(true);
    request_ = encode(leaves);
    request_.insert(request_.begin(), static_cast<std::byte>(swim::MessageType::kUser));
  }
  // The datagrams themselves are well within the budget.
  void flood_with(ConstBytes datagram) {
    expect_bounded([&] {
      for (int i = 0; i < 50; ++i)
        attacker_->send(wire::Gossip{wire::Gossip::Kind::kDatagram, {}, datagram});
    });
  }

  ByteVector request_;
};

TEST_F(MetadataScanFlood, IsChargedByTheEntriesVisited) {
  flood_with(request_);
  EXPECT_GT(count_warnings("mallory"), 0);
}

TEST_F(MetadataScanFlood, CompressedRequestsAreNotExpanded) {
  ByteVector compressed;
  swim::write_compressed(request_, compressed);
  flood_with(compressed);
  EXPECT_EQ(count_warnings("mallory"), 0) << "the hub has scanned its entries";
}

TEST_F(FloodTest, OwnMetadataKeysAreChargedToTheirOwnerAndConverge) {
  const auto writer = join_and_start("writer");
  run_for(3s);
  const swim::metadata::Key key{swim::metadata::Keyspace::kMember, "writer", "big"};
  ByteVector value(50'000);
  const Usage usage = flood([&] {
    rng_.fill(value);
    EXPECT_TRUE(writer->node->cluster().agent()->put(now(), key, value));
  });
  EXPECT_LT(usage.bytes_to_bystanders, 70'000u);
  EXPECT_GT(count_warnings("writer"), 0);
  run_for(60s);
  EXPECT_TRUE(equal(alice_->node->cluster().agent()->shared().get(key).value().value, value));
}

// The node sends more than its stream's window holds, as an honest one of any version might.
TEST_F(FloodTest, ThrottledNodeKeepsItsLockAndLosesNoMessage) {
  auto& sessions = const_cast<SessionTable&>(alice_->node->sessions());
  Session& session = *sessions.find(identity_.id());
  const ByteVector filler =
      records::encode(Message(records::message::Stored{std::vector<records::Hash>(3000)}));
  const auto changes = [&] { return hub_->node->registrar()->directory().changes(); };
  for (int sent = 0; sent < 90; run_for(20ms))
    sent += sessions.send_control(session, ControlType::kRecords, filler);
  const std::uint64_t changes_before = changes();
  alice_->node->receiver().subscribe("news");
  alice_->node->locks().acquire(now(), 1, {.name = "new"});
  run_for(500ms);
  EXPECT_TRUE(has_event<LockGranted>([](const auto& lock) { return lock.call == 1; }));
  EXPECT_EQ(changes(), changes_before) << "the control stream is not held back";
  run_for(15s);
  EXPECT_EQ(changes(), changes_before + 1);
  EXPECT_FALSE(has_event<LockEnded>([](const auto&) { return true; }));
}

class ThrottledLink : public FloodTest {
 protected:
  // Only Alice has the revocation, and `neighbor` holds back her control stream.
  void revoke_behind_backlog(const TestNode& neighbor, const Id& revoked) {
    auto& sessions = const_cast<SessionTable&>(alice_->node->sessions());
    Session& session = *sessions.find(neighbor.identity.id());
    const ByteVector filler =
        records::encode(Message(records::message::Stored{std::vector<records::Hash>(3000)}));
    for (int sent = 0; sent < 90; run_for(20ms))
      sent += sessions.send_control(session, ControlType::kRecords, filler);
    const records::RecordPtr revocation =
        records::sign_record(*identity_.admin_key, identity_.network, forgery::header_at(wall()),
                             records::Revocation{revoked});
    ASSERT_TRUE(alice_->node->replication().merge(std::array{revocation}));
    run_for(500ms);
    ASSERT_FALSE(neighbor.node->authority().is_revoked(revoked)) << "the stream is not held back";
    run_for(1s);
  }
  void expect_revocation_reaches(const TestNode& neighbor) {
    const Id revoked = bystanders_.back()->identity.id();
    revoke_behind_backlog(neighbor, revoked);
    EXPECT_TRUE(neighbor.node->authority().is_revoked(revoked));
  }
};

TEST_F(ThrottledLink, CarriesARevocationToAHub) { expect_revocation_reaches(*hub_); }

// The confirmations that precede it wait in the stream.
TEST_F(ThrottledLink, KeepsTheRevocationOfAHubInOrder) {
  const Id other_hub = hub_->node->authority().hub_id(records::Key{});
  revoke_behind_backlog(*hub_, other_hub);
  EXPECT_FALSE(hub_->node->authority().is_revoked(other_hub));
}

TEST_F(ThrottledLink, CarriesARevocationToAPeerWhileTheHubIsDown) {
  const TestNode& bob = *bystanders_.front();
  bob.node->receiver().subscribe("probe");
  alice_->node->messages().send_acked(now(), 9, "n0", "probe", bytes_of("x"), 20s);
  run_for(5s);
  hub_->host->down = true;
  expect_revocation_reaches(bob);
}

TEST_F(FloodTest, SignerPaysForRecordsThatAnHonestPeerPassesOn) {
  records::RecordPtr last;
  const Usage usage =
      flood([&] { alice_->node->replication().publish(now(), last = next_routes()); });
  EXPECT_LT(usage.bytes_to_bystanders, 20'000u);
  EXPECT_GT(count_warnings(mallory_.id().text()), 0);
  run_for(5s);
  EXPECT_TRUE(hub_->node->authority().set().find(last->hash));
}

// --- Hubs

class HubFlood : public AdministeredNetwork {};

TEST_F(HubFlood, VotersThatHaveExhaustedTheirBudgetsStillElectTheMaster) {
  std::vector<std::string> hubs{"hub", "hub-b", "hub-c"};
  const auto is_master = [&](const std::string& hub) {
    return at(hub).election_manager().is_master(now());
  };
  ByteVector garbage(1003);
  Writer(garbage).u8(static_cast<std::uint8_t>(FrameType::kProof)).u16le(1000);
  const auto flood_each_other = [&](Nanoseconds time) {
    for (const Instant end = now() + time; now() < end; wait(20ms)) {
      for (const std::size_t from : {0u, 1u}) {
        auto& sessions = const_cast<SessionTable&>(at(hubs[from]).sessions());
        Session& session = *sessions.find(id_of(hubs[1 - from]));
        for (int i = 0; i < 15; ++i) (void)sessions.push_frame(session, garbage);
      }
    }
  };
  wait(30s);
  const auto master = std::ranges::find_if(hubs, is_master);
  ASSERT_NE(master, hubs.end());
  std::swap(*master, hubs.back());

  flood_each_other(20s);
  ASSERT_TRUE(std::ranges::any_of(machines_[hubs[0]]->events, [](const Event& event) {
    return std::holds_alternative<Notice>(event) &&
           std::get<Notice>(event).code == HealthCode::kThrottled;
  }));
  stop(hubs.back());
  flood_each_other(5s);
  EXPECT_TRUE(is_master(hubs[0]) || is_master(hubs[1]));
}

// --- Unauthenticated senders

TEST_F(FloodTest, InventedIdentitiesAreBoundedAndKeepNoJoinerOut) {
  ByteVector forged = mallory_.chain;
  forged.back() ^= std::byte{1};
  int ticks = 0;
  const Usage usage = flood([&] {
    // Eight addresses take turns, each in time for the burst that WireGuard's rate limit allows.
    for (int i = 0; i < 2; ++i) {
      const Address address = Address::v4(192, 0, 2, static_cast<std::uint8_t>(++ticks % 8));
      wire_.remove(address);
      for (int n = 0; n < 4; ++n) {
        const auto sender = start_impostor(make_identity(Role::kPeer, identity_.network, rng_),
                                           *hub_, {address, ++port_});
        for (int hello = 0; hello < 16; ++hello) sender->send_hello(forged, 1);
      }
    }
  });
  EXPECT_LT(usage.public_key_operations, 1000u);
  EXPECT_GT(count_warnings("an unauthenticated sender at 192.0.2."), 0);
}

}  // namespace
}  // namespace ginnel::node

// Ephemeral nodes, replacement, removal and readmission, on two hubs in virtual time.
#include "base/testing/heap.h"
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/members/node_reaper.h"
#include "node/messaging/message_sender.h"
#include "node/messaging/streams.h"
#include "node/reporting/sighting_service.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/network.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;
using Host = std::shared_ptr<TestNode>;

constexpr Nanoseconds kUntilForgotten = kEphemeralTimeout + 40s;

class LifecycleTest : public NodeTest {
 protected:
  void SetUp() override {
    gossip_ = swim::Config::wan();
    NodeTest::SetUp();
    auto [config, identity] = enroll("hub-b", Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, 20), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    hub_b_ = start(std::move(config), std::move(identity), at, 5);
    alice_ = launch(invite({}), "alice");
    run_for(5s);
  }
  std::vector<Host> residents() const { return {hub_, hub_b_, alice_}; }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Administration& admin() { return hub_->node->admin(); }
  Registrar& hub() { return *hub_->node->registrar(); }
  std::string invite(const InviteOptions& options) {
    return admin().invite(wire_.now(), options).value();
  }
  std::string ephemeral_token(std::uint32_t uses = 100) {
    return invite({.ttl = 72h, .uses = uses, .is_ephemeral = true});
  }
  Joiner::Outcome try_join(const std::string& text, const std::string& name, const Host& at) {
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    auto token = wire::parse_token(text);
    token->hubs = {{at->node->self().session_key, {at->host->endpoint.text()}}};
    return join(wire::encode_token(*token), identity, name, at->host->endpoint);
  }
  Host launch(const std::string& token, const std::string& name, std::optional<Endpoint> at = {}) {
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    identity.chain = join(token, identity, name, at).value().chain;
    wire_.remove(Address::v4(198, 51, 100, 99));  // the Joiner
    Config config;
    config.network_name = "home";
    config.overlay_v4 = kOverlay;
    config.hubs = {{hub_->node->self().session_key, {kHubEndpoint}}};
    config.software_version = "1.2.3";
    return start(std::move(config), std::move(identity),
                 {Address::v4(0x0b000000u + ++launched_), 4000}, 5);
  }
  void kill(const Host& host) { wire_.remove(host->host->endpoint.address); }
  void restart(Host& host) {
    run_for(1ms);  // completes pending writes
    kill(host);
    LocalIdentity identity = host->identity.clone();
    identity.chain = to_vector(host->node->self().chain);
    const auto disk = host->disk;
    host = start(host->config, std::move(identity), host->host->endpoint, epoch_ += 1000,
                 PersistentState::from_records(disk));
    host->disk = disk;
  }
  void isolate(const Host& host) {
    wire_.drop = [address = host->host->endpoint.address](const Endpoint& from,
                                                          const Endpoint& to) {
      return from.address == address || to.address == address;
    };
  }
  // Advances the wall clock in steps that let the residents renew.
  void pass_days(int days) {
    for (int day = 0; day < days; day += 20) {
      clock_error_ += 20 * 24h;
      for (const Host& host : residents()) host->node->set_wall(wire_.now(), wall());
      run_for(12s);
    }
  }
  bool delivers(const Host& from, const Host& to) {
    to->messages.clear();
    to->node->receiver().subscribe("chat");
    return from->node->messages().send(wire_.now(), to->node->self().name, "chat",
                                       bytes_of("hi")) &&
           wire_.run(10s, [&] { return !to->messages.empty(); });
  }
  static bool knows(const Host& host, const Host& other) {
    const PeerRecord& record = other->node->self();
    return host->node->directory().find(record.id) || host->node->pins().contains(record.id) ||
           host->node->cluster().agent()->member(record.name);
  }
  void set_role(std::string_view name, const std::string& role) {
    ASSERT_TRUE(hub_->node->admin().tag(wire_.now(), name, {{"role", role}}, {}));
  }
  Result<Id, Error> remove(std::string_view name) {
    return admin().revoke(wire_.now(), name, {.retires_name = false, .is_unlisted = true});
  }
  static NodeTags role(const std::string& value) { return {{"role", value}}; }

  Host hub_b_, alice_;
  std::uint32_t launched_ = 0;
  std::uint64_t epoch_ = 0;
};

TEST_F(LifecycleTest, EphemeralNodesGetASuffixOnlyIfTheNameIsTaken) {
  const std::string token = ephemeral_token();
  EXPECT_EQ(try_join(token, "ci", hub_)->self.name, "ci");
  EXPECT_TRUE(try_join(token, "ci", hub_b_).value().self.name.starts_with("ci-"));
  const std::string longest(63, 'a');
  EXPECT_EQ(try_join(token, longest, hub_).value().self.name, longest);
  EXPECT_NE(try_join(token, longest, hub_).value().self.name, longest);
  // The delay makes the hub respond to several copies of the first JOIN.
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 200ms; };
  const std::string bound = invite({.uses = 2, .name = "alice", .is_ephemeral = true});
  EXPECT_TRUE(try_join(bound, "other", hub_).value().self.name.starts_with("alice-"));
}

// The next one enrolls at either hub, at once or later, and the other hub may miss the GOODBYE.
TEST_F(LifecycleTest, EphemeralNodeThatStopsCleanlyGetsItsNameBack) {
  const std::string text = ephemeral_token();
  for (int round = 0; round < 36; ++round) {
    SCOPED_TRACE(round);
    const Host via = round % 4 < 2 ? hub_ : hub_b_, next = (round + 1) % 4 < 2 ? hub_ : hub_b_;
    wire::Token token = *wire::parse_token(text);
    token.hubs = {{via->node->self().session_key, {via->host->endpoint.text()}}};
    const Host job = launch(wire::encode_token(token), "grafana", via->host->endpoint);
    const Id id = job->node->self().id;
    const auto knows_job = [&](const Host& host) {
      const auto member = host->node->cluster().agent()->member("grafana");
      return host->node->resolve("grafana").value_or(Id()) == id && member &&
             member->state == swim::State::kAlive &&
             (!host->node->is_hub() || host->node->registrar()->is_registered(id));
    };
    ASSERT_TRUE(wire_.run(wire_.drop ? 45s : 5s,
                          [&] { return std::ranges::all_of(residents(), knows_job); }));
    ASSERT_EQ(job->node->self().name, "grafana");
    ASSERT_TRUE(delivers(alice_, job) && delivers(job, alice_));
    wire_.drop = nullptr;
    job->node->cluster().leave(wire_.now());
    run_for(100ms);
    if (round % 3 == 2) {
      wire_.drop = [source = job->host->endpoint, hub = next->host->endpoint](const Endpoint& from,
                                                                              const Endpoint& to) {
        return from == source && to != hub;
      };
    }
    job->node->leave(wire_.now());
    ASSERT_TRUE(wire_.run(1s, [&] { return !next->node->registrar()->is_registered(id); }));
    kill(job);
    if (rng_.chance(0.3)) run_for(3s);
  }
}

TEST_F(LifecycleTest, AnotherTokenGetsAStoppedNodesNameOnlyIfBoundToIt) {
  const Host job = launch(ephemeral_token(), "job");
  ASSERT_TRUE(delivers(job, alice_));
  job->node->leave(wire_.now());
  run_for(100ms);
  kill(job);
  EXPECT_NE(try_join(ephemeral_token(), "job", hub_).value().self.name, "job");
  const std::string bound = invite({.name = "job", .is_ephemeral = true});
  EXPECT_EQ(try_join(bound, "job", hub_).value().self.name, "job");
}

TEST_F(LifecycleTest, StreamOfAnEphemeralNodeOutlastsAnOutageButNotASuccessor) {
  const Host job = launch(ephemeral_token(), "job");
  ASSERT_TRUE(delivers(job, alice_));
  Streams& server = alice_->node->streams();
  server.subscribe("logs");
  job->node->streams().open(wire_.now(), 1, "alice", "logs", 10s);
  run_for(1s);
  StreamId stream;
  for (const Event& event : alice_->events) {
    if (const auto* incoming = std::get_if<StreamIncoming>(&event)) stream = incoming->id;
  }
  ASSERT_TRUE(server.accept(stream));
  run_for(1s);

  job->host->down = true;
  ASSERT_TRUE(server.write(stream, bytes_of("x")));
  run_for(5min);
  job->host->down = false;
  run_for(30s);
  EXPECT_FALSE(server.progress(stream).error);
  EXPECT_EQ(server.unacknowledged(stream), 0u);

  kill(job);
  run_for(kUntilForgotten);
  const Host successor = launch(ephemeral_token(), "job");
  EXPECT_TRUE(delivers(successor, alice_));
  run_for(1s);
  EXPECT_TRUE(server.progress(stream).error);
}

TEST_F(LifecycleTest, NameStaysReservedAfterACrashAndForAPermanentNode) {
  const Host job = launch(ephemeral_token(), "job");
  ASSERT_TRUE(delivers(job, alice_));
  kill(job);
  alice_->node->leave(wire_.now());
  run_for(100ms);
  kill(alice_);
  run_for(kEphemeralTimeout / 2);
  for (const std::string name : {"job", "alice"})
    EXPECT_NE(try_join(ephemeral_token(), name, hub_).value().self.name, name);
}

TEST_F(LifecycleTest, NameOfACrashedNodePassesToItsSuccessorAndNotToAReplica) {
  const std::string token = invite({.uses = 9, .name = "job", .is_ephemeral = true});
  Host job = launch(token, "job");
  const Host replica = launch(token, "job");
  run_for(30s);
  for (int crashes = 1; crashes <= 2; ++crashes) {
    for (int i = 0; i < crashes; ++i) {
      kill(job);
      job = launch(token, "job");
      run_for(3s);
    }
    EXPECT_NE(job->node->self().name, "job");
    run_for(2 * kEphemeralTimeout);
    for (const Host& host : residents())
      EXPECT_EQ(host->node->resolve("job").value_or(Id()), job->node->self().id);
    EXPECT_TRUE(job->node->self().is_name_approved && delivers(alice_, job));
  }
  kill(job);
  run_for(2 * kEphemeralTimeout);
  EXPECT_NE(replica->node->self().name, "job");
}

TEST_F(LifecycleTest, OnlyOfflineEphemeralNodesVanish) {
  const Host gone = launch(ephemeral_token(), "gone"), idle = launch(ephemeral_token(), "idle");
  const Host bob = launch(invite({}), "bob");
  const Id never_started = try_join(ephemeral_token(), "never", hub_).value().self.id;
  run_for(15s);
  kill(gone);
  kill(bob);
  restart(hub_b_);
  run_for(kEphemeralTimeout / 2);
  for (const Host& host : residents()) EXPECT_TRUE(knows(host, gone));
  run_for(kEphemeralTimeout);
  for (const Host& host : residents()) {
    EXPECT_FALSE(knows(host, gone));
    EXPECT_FALSE(host->node->pins().contains(never_started));
    EXPECT_TRUE(knows(host, bob));
    EXPECT_TRUE(sees_online(*host, "idle"));
  }
}

TEST_F(LifecycleTest, ForgottenNodeReturnsAfterAnOutage) {
  const Host job = launch(ephemeral_token(1), "job");
  ASSERT_TRUE(delivers(job, alice_) && delivers(job, hub_) && delivers(alice_, job));
  isolate(job);
  run_for(kUntilForgotten);
  ASSERT_FALSE(knows(hub_, job) || knows(alice_, job));
  wire_.drop = nullptr;
  run_for(90s);
  EXPECT_TRUE(delivers(job, hub_));
  EXPECT_TRUE(delivers(job, alice_));
  EXPECT_TRUE(delivers(alice_, job));
  EXPECT_TRUE(knows(hub_, job));
}

TEST_F(LifecycleTest, JobsWithOneNameJoinDifferentHubsAtOnce) {
  make_admin(*hub_b_);
  const Endpoint b = hub_b_->host->endpoint;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return (from == b && to == kHubEndpoint) || (from == kHubEndpoint && to == b);
  };
  const Host first = launch(ephemeral_token(), "ci");
  kill(first);  // or it would show its certificate to the other hub
  run_for(1s);  // enrollment times are in seconds
  const Host second =
      launch(hub_b_->node->admin().invite(wire_.now(), {.is_ephemeral = true}).value(), "ci", b);
  Host resumed = first;
  restart(resumed);
  wire_.drop = nullptr;
  run_for(30s);
  EXPECT_EQ(resumed->node->self().name, "ci");
  EXPECT_TRUE(second->node->self().name.starts_with("ci-"));
  EXPECT_TRUE(delivers(resumed, second) && delivers(second, resumed));
  kill(resumed);
  kill(second);
  run_for(kUntilForgotten);
  for (const Host& host : residents()) {
    EXPECT_FALSE(knows(host, first) || knows(host, second));
    EXPECT_TRUE(host->node->pins().ephemeral().empty());
  }
}

TEST_F(LifecycleTest, ForgottenNodeCanBeRevokedById) {
  const Host job = launch(ephemeral_token(), "job");
  ASSERT_TRUE(delivers(job, hub_));
  isolate(job);
  run_for(kUntilForgotten);
  const Id id = job->node->self().id;
  ASSERT_FALSE(knows(hub_, job));
  ASSERT_TRUE(admin().revoke(wire_.now(), id.text()));
  wire_.drop = nullptr;
  EXPECT_FALSE(wire_.run(90s, [&] { return hub().is_registered(id); }));
}

TEST_F(LifecycleTest, PeerThatMissedADepartureAcceptsTheNextHolderOfTheName) {
  const Host first = launch(ephemeral_token(), "ci");
  ASSERT_TRUE(delivers(first, alice_));
  kill(first);
  isolate(alice_);
  run_for(kUntilForgotten);
  ASSERT_TRUE(knows(alice_, first));
  const Host second = launch(ephemeral_token(), "ci");
  wire_.drop = nullptr;
  ASSERT_TRUE(wire_.run(90s, [&] { return sees_online(*alice_, "ci"); }));
  EXPECT_EQ(alice_->node->resolve("ci").value(), second->node->self().id);
  EXPECT_TRUE(delivers(alice_, second));
}

TEST_F(LifecycleTest, ForgottenNodesStillCountAgainstTheirTokenAtEveryHub) {
  const std::string token = ephemeral_token(2);
  run_for(1s);
  ASSERT_TRUE(try_join(token, "ci", hub_b_));
  kill(hub_b_);
  ASSERT_TRUE(try_join(token, "ci", hub_));
  clock_error_ += 2 * records::kEphemeralLeaseLifetime;
  hub_->node->set_wall(wire_.now(), wall());
  run_for(11min);  // the hub removes the expired leases
  restart(hub_);
  restart(hub_b_);
  run_for(15s);
  for (const Host& at : {hub_, hub_b_})
    EXPECT_EQ(try_join(token, "ci", at).error().code, RejectCode::kTokenUsed);
}

TEST_F(LifecycleTest, RenewalKeepsANodeEphemeral) {
  const Host job = launch(ephemeral_token(), "job");
  const Wall first_expiry = job->node->self().not_after;
  clock_error_ += 12h;
  for (const Host& host : {hub_, hub_b_, job}) host->node->set_wall(wire_.now(), wall());
  ASSERT_TRUE(wire_.run(10s, [&] { return job->node->self().not_after > first_expiry; }));
  EXPECT_TRUE(job->node->self().is_ephemeral);
  EXPECT_LE(job->node->self().not_after, wall() + records::kEphemeralLeaseLifetime);
  kill(job);
  run_for(10s);
  EXPECT_EQ(join(invite({}), job->identity, "job").error().code, RejectCode::kNotAllowed);
}

class ChurnTest : public LifecycleTest {
 protected:
  struct Footprint {
    std::size_t entries = 0, stored_bytes = 0, heap_bytes = 0, idle_bytes = 0;
  };

  // Each job publishes a member entry, reaches a peer, and is killed.
  void churn(const std::string& token, int jobs) {
    for (int i = 0; i < jobs; ++i) {
      const Host job = launch(token, "ci");
      swim::Agent& agent = *job->node->cluster().agent();
      ASSERT_TRUE(agent.put(wire_.now(), agent.local_key("job"), bytes_of("build")));
      ASSERT_TRUE(delivers(job, alice_)) << i;
      run_for(1s);
      kill(job);
      for (const Host& host : residents()) host->events.clear();
    }
    run_for(180s);
    // Hubs keep the leases until they have expired.
    clock_error_ += records::kEphemeralLeaseLifetime;
    for (const Host& host : residents()) host->node->set_wall(wire_.now(), wall());
    run_for(11min);
  }
  Footprint measure() {
    Footprint out;
    wire_.tap = [&](const Endpoint&, const Endpoint&, ConstBytes bytes) {
      out.idle_bytes += bytes.size();
    };
    run_for(240s);
    wire_.tap = nullptr;
    for (const Host& host : residents()) {
      Node& node = *host->node;
      out.entries += node.directory().peers().size() + node.sessions().all().size() +
                     node.authority().set().entries().size() + node.pins().size() +
                     node.cluster().members().size() +
                     node.cluster().agent()->shared().store().size();
      for (auto& [name, bytes] : host->disk) {
        out.stored_bytes += bytes.size();
        bytes.shrink_to_fit();
      }
      host->events = std::vector<Event>();
    }
    out.heap_bytes = ginnel::testing::heap_bytes();
    std::printf("%zu entries, %zu bytes stored, %zu on the heap, %zu sent while idle\n",
                out.entries, out.stored_bytes, out.heap_bytes, out.idle_bytes);
    return out;
  }
  void expect_baseline_after(int jobs) {
    const std::string token = ephemeral_token(100'000);
    churn(token, 80);  // containers reach their peak capacity once jobs start to be forgotten
    const Footprint before = measure();
    churn(token, jobs);
    const Footprint after = measure();
    EXPECT_EQ(after.entries, before.entries);
    // Each pair of residents adds a handshake timestamp once the other side has initiated.
    EXPECT_LE(after.stored_bytes, before.stored_bytes + 3 * 44);
    EXPECT_LE(after.idle_bytes, before.idle_bytes * 11 / 10);
    // The probe budget keeps an entry per job, up to kAddressesMax. The rest is buffer capacity.
    const std::size_t table_bytes = 160 * static_cast<std::size_t>(jobs);
    EXPECT_LE(after.heap_bytes, before.heap_bytes + table_bytes + 96 * 1024);
  }
};

TEST_F(ChurnTest, ReturnsToBaseline) { expect_baseline_after(30); }
// Run by tools/nightly.
TEST_F(ChurnTest, DISABLED_ReturnsToBaselineAfter1000Jobs) { expect_baseline_after(1000); }

TEST_F(LifecycleTest, ReplacementInheritsNameAddressesTagsAndReferences) {
  Host db = launch(invite({.tags = {{"role", "old"}}}), "db");
  const PeerRecord original = db->node->self();
  const Prefix subnet = *Prefix::parse("192.168.7.0/24");
  alice_->node->set_allowed(wire_.now(), std::vector{original.id, hub_b_->node->self().id});
  alice_->node->routes().set_policy(
      wire_.now(), {.accept = {*AcceptRule::parse("any via " + original.id.text())}});
  alice_->node->access().set_local_rules({{{*acl::PrincipalSelector::parse(original.id.text())},
                                           {*acl::PrincipalSelector::parse("*")},
                                           {*acl::Service::parse("*")}}});
  for (std::size_t i = 0; i <= records::kPredecessorsMax; ++i) {
    const std::string token = invite({.replace = "db"});
    set_role("db", "v" + std::to_string(i));
    ASSERT_TRUE(delivers(db, alice_)) << "the token alone changes nothing";
    const Host old = std::exchange(db, launch(token, "localhost"));
    db->node->routes().set_policy(wire_.now(), {.advertised = {subnet}});
    run_for(5s);
    kill(old);
    EXPECT_EQ(db->node->self().name, "db");
    EXPECT_EQ(db->node->self().addresses, original.addresses);
    EXPECT_EQ(db->node->self().tags, role("v" + std::to_string(i)));
    EXPECT_EQ(alice_->node->routes().next_hop(wire_.now(), Address::v4(192, 168, 7, 1)),
              db->node->self().id);
    EXPECT_TRUE(hub_b_->node->authority().is_revoked(old->node->self().id));
  }
  EXPECT_TRUE(delivers(db, alice_));
  EXPECT_TRUE(wire_.run(90s, [&] {
    const auto members = alice_->node->cluster().members();
    const auto member = std::ranges::find(members, "db", &MemberInfo::name);
    return member != members.end() && member->state == MemberState::kAlive &&
           member->tags.contains("role");
  }));
}

TEST_F(LifecycleTest, ReplacementReachesOfflinePeersAndSurvivesRenewalByAnotherHub) {
  const Host old = launch(invite({}), "db");
  run_for(10s);
  kill(old);
  kill(alice_);
  const std::string token = invite({.replace = "db"});
  restart(hub_);
  const Host db = launch(token, "db");
  run_for(5s);
  restart(alice_);
  EXPECT_TRUE(delivers(alice_, db));
  kill(hub_);
  run_for(60s);
  clock_error_ += records::kLeaseLifetime / 2;
  for (const Host& host : {hub_b_, db}) host->node->set_wall(wire_.now(), wall());
  run_for(2s);
  EXPECT_EQ(db->node->self().provenance.issuer, hub_b_->node->self().id);
  EXPECT_EQ(db->node->self().addresses, old->node->self().addresses);
}

TEST_F(LifecycleTest, OnlyAnAdminCanNameASuccessor) {
  EXPECT_EQ(hub_b_->node->admin().invite(wire_.now(), {.replace = "alice"}).error().code,
            Errc::kDenied);
  EXPECT_FALSE(admin().invite(wire_.now(), {.replace = "hub-b"}));
  EXPECT_FALSE(admin().invite(wire_.now(), {.uses = 2, .replace = "alice"}));
}

TEST_F(LifecycleTest, RemovalReachesEveryHubAndFreesOnlyUnretiredNames) {
  const Id bob = try_join(invite({}), "bob", hub_).value().self.id;
  ASSERT_TRUE(admin().revoke(wire_.now(), "bob"));
  run_for(1s);
  kill(hub_b_);
  EXPECT_FALSE(remove("hub-b"));
  ASSERT_TRUE(remove("bob"));
  restart(hub_b_);
  EXPECT_TRUE(wire_.run(30s, [&] {
    return hub_b_->node->authority()
        .current<records::Revocation>(bob)
        ->as<records::Revocation>()
        .is_unlisted;
  }));
  ASSERT_TRUE(remove("alice"));
  EXPECT_FALSE(delivers(alice_, hub_));
  EXPECT_TRUE(try_join(invite({}), "alice", hub_));
  EXPECT_EQ(try_join(invite({}), "bob", hub_).error().code, RejectCode::kNameTaken);
  EXPECT_EQ(admin().readmit(wire_.now(), "bob").error().code, Errc::kRevoked);
}

TEST_F(LifecycleTest, ReadmitsAnExpiredNodeWithItsCurrentTags) {
  Host laptop = launch(invite({.tags = {{"role", "admin"}}}), "laptop");
  const PeerRecord before = laptop->node->self();
  run_for(5s);
  kill(laptop);
  const auto last_seen = static_cast<double>(records::to_seconds(wall()));
  set_role("laptop", "staff");
  run_for(60s);
  pass_days(140);
  EXPECT_EQ(hub_->node->registry().find(before.id).value().not_after, before.not_after);
  restart(hub_b_);
  const Sighting& entry = hub_b_->node->registrar()->sightings().at(before.id);
  EXPECT_NEAR(static_cast<double>(entry.last_seen), last_seen, 5);
  EXPECT_EQ(entry.software_version, "1.2.3");
  restart(laptop);
  EXPECT_FALSE(wire_.run(30s, [&] { return hub().is_registered(before.id); }));
  ASSERT_TRUE(admin().readmit(wire_.now(), "laptop"));
  ASSERT_TRUE(wire_.run(90s, [&] { return laptop->node->replication().is_synced_with_a_hub(); }));
  EXPECT_EQ(laptop->node->self().tags, role("staff"));
  EXPECT_EQ(laptop->node->self().addresses, before.addresses);
  EXPECT_TRUE(delivers(laptop, alice_));
}

TEST_F(LifecycleTest, JoiningAgainNeitherDropsNorIgnoresAnOwner) {
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(invite({.tenure = {"ann"}}), identity, "laptop"));
  pass_days(100);
  const auto rejoins = [&](const TenureOptions& tenure) {
    run_for(6s);
    return join(invite({.tags = {{"role", "b"}}, .tenure = tenure}), identity, "laptop")
        .has_value();
  };
  EXPECT_FALSE(rejoins({}));
  EXPECT_FALSE(rejoins({"ben"}));
  ASSERT_TRUE(admin().set_ownership(wire_.now(), {identity.id(), records::Owner{"ben"}}));
  EXPECT_FALSE(rejoins({"ann"}));
  EXPECT_TRUE(rejoins({"ben"}));
}

TEST_F(LifecycleTest, JoiningAgainChangesTagsOnlyAfterExpiry) {
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(invite({.tags = {{"role", "a"}}}), identity, "laptop"));
  pass_days(100);
  EXPECT_EQ(join(invite({}), identity, "laptop").value().self.tags, role("a"));
  run_for(6s);
  EXPECT_EQ(join(invite({.tags = {{"role", "b"}}}), identity, "laptop").error().code,
            wire::RejectCode::kNotAllowed);
  pass_days(100);
  EXPECT_EQ(join(invite({.tags = {{"role", "b"}}}), identity, "laptop").value().self.tags,
            role("b"));
}

TEST_F(LifecycleTest, FirstSyncReportsThatThereIsNoPolicy) {
  const Host bob = join_and_start("bob");
  const NetworkRules& rules = bob->node->access().network();
  EXPECT_FALSE(rules.is_known());
  wire_.run(5s, [&] {
    if (!rules.is_known()) bob->events.clear();
    return false;
  });
  EXPECT_TRUE(rules.is_known());
  EXPECT_TRUE(std::ranges::any_of(bob->events, [](const Event& event) {
    return std::holds_alternative<PolicyChanged>(event);
  }));
}

}  // namespace
}  // namespace ginnel::node

// Every hub has an admin key here, and any hub may fail.
#include "node/admin/administration.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

class MultiHubTest : public NodeTest {
 protected:
  using Hub = std::shared_ptr<TestNode>;

  Hub add_hub(const std::string& name) {
    auto [config, identity] = enroll(name, Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(++hubs_)), 7700};
    config.hubs.resize(1);  // discovers the others
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    const Hub out = start(std::move(config), std::move(identity), at, 5);
    make_admin(*out);
    return out;
  }
  // Three hubs that are connected with each other.
  void start_three() {
    b_ = add_hub("hub-b");
    c_ = add_hub("hub-c");
    ASSERT_TRUE(wire_.run(20s, [&] {
      return sees_online(*b_, "hub-c") && sees_online(*c_, "hub-b") &&
             sees_online(*hub_, "hub-b") && sees_online(*hub_, "hub-c");
    }));
    run_for(3s);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  std::string invite(const Hub& hub, const InviteOptions& options = {}) {
    const auto token = hub->node->admin().invite(wire_.now(), options);
    EXPECT_TRUE(token) << token.error().text;
    return token.value_or("");
  }
  // Enrolls at `hub`, regardless of which hub issued the token.
  Joiner::Outcome join_at(const Hub& hub, const std::string& token_text, LocalIdentity& identity,
                          const std::string& name) {
    auto token = wire::parse_token(token_text);
    token->hubs = {{hub->node->self().session_key, {hub->host->endpoint.text()}}};
    return join(wire::encode_token(*token), identity, name, hub->host->endpoint);
  }
  LocalIdentity new_identity(Role role = Role::kPeer) {
    return make_identity(role, identity_.network, rng_);
  }
  RejectCode rejection_at(const Hub& hub, const std::string& token, const std::string& name) {
    LocalIdentity identity = new_identity();
    const auto joined = join_at(hub, token, identity, name);
    return joined ? RejectCode{} : joined.error().code;
  }
  static std::string tag_of(const std::string& token_text) {
    const auto token = wire::parse_token(token_text);
    return records::short_id(records::parse_records(token->records).back()->hash);
  }
  void partition(const Hub& hub, const Hub& from) {
    const Address one = hub->host->endpoint.address;
    const Address other = from->host->endpoint.address;
    wire_.drop = [one, other](const Endpoint& source, const Endpoint& to) {
      return (source.address == one && to.address == other) ||
             (source.address == other && to.address == one);
    };
  }
  // Restarts the hub with the given state files.
  void restart(Hub& hub, std::map<std::string, ByteVector> disk) {
    hub->host->down = true;
    const PersistentState stored = PersistentState::from_records(disk);
    hub = start(hub->config, hub->identity.clone(), hub->host->endpoint, ++epoch_, stored);
    hub->disk = std::move(disk);
  }
  static bool is_revoked(const Hub& hub, const LocalIdentity& identity) {
    return hub->node->authority().is_revoked(identity.id());
  }

  Hub b_, c_;
  int hubs_ = 20;
  std::uint64_t epoch_ = 100;
};

class RevocationTest : public MultiHubTest {
 protected:
  bool add_client(const Hub& gateway, const std::string& name) {
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    const bool added = hub_->node->admin()
                           .add_wg_client(wire_.now(), {name, key, gateway->node->self().id})
                           .has_value();
    run_for(2s);
    return added;
  }
  void revoke(const Hub& hub, std::string_view name) {
    ASSERT_TRUE(hub->node->admin().revoke(wire_.now(), name));
    run_for(5s);
  }
  Result<Id, Error> tag(const Hub& hub, std::string_view name, const std::string& role) {
    auto id = hub->node->admin().tag(wire_.now(), name, {{"role", role}}, {});
    run_for(3s);
    return id;
  }
  static bool serves(const Hub& gateway, std::string_view name) {
    return gateway->node->wg_clients().has(name);
  }
  static NodeTags tags_at(const Hub& node, std::string_view name) {
    return node->node->access().find_principal(name).value().tags;
  }

  const NodeTags kOps{{"role", "ops"}};
};

TEST_F(RevocationTest, NameNeedsBoundTokenEvenAtHubThatNeverSawTheNode) {
  enroll("laptop");
  revoke(hub_, "laptop");
  start_three();
  restart(b_, b_->disk);
  run_for(10s);
  for (const Hub& hub : {hub_, b_, c_})
    EXPECT_EQ(rejection_at(hub, invite(hub), "laptop"), RejectCode::kNameTaken);
  EXPECT_EQ(rejection_at(b_, invite(b_, {.name = "laptop"}), "laptop"), RejectCode{});
}

TEST_F(RevocationTest, RetiresNameOfNodeThatDeregisteredFirst) {
  const auto laptop = join_and_start("laptop");
  run_for(3s);
  laptop->node->deregister(wire_.now());
  run_for(10s);
  ASSERT_TRUE(is_revoked(hub_, laptop->identity));
  start_three();
  EXPECT_FALSE(b_->node->registry().is_retired("laptop"));
  revoke(hub_, "laptop");
  EXPECT_TRUE(b_->node->registry().is_retired("laptop"));
}

TEST_F(RevocationTest, AnyHubTagsAndRevokesClientsOfOfflineGateway) {
  start_three();
  ASSERT_TRUE(add_client(hub_, "phone"));
  ASSERT_TRUE(add_client(hub_, "tablet"));
  hub_->host->down = true;
  revoke(b_, "phone");
  ASSERT_TRUE(tag(b_, "tablet", "ops"));
  EXPECT_FALSE(c_->node->clients().find("phone"));
  EXPECT_EQ(tags_at(c_, "tablet"), kOps);
  restart(hub_, hub_->disk);
  run_for(20s);
  restart(hub_, hub_->disk);
  EXPECT_FALSE(serves(hub_, "phone"));
  EXPECT_EQ(tags_at(hub_, "tablet"), kOps);
}

TEST_F(RevocationTest, RestoredGatewayRecoversLaterChanges) {
  Hub peer = join_and_start("peer");
  run_for(3s);
  for (Hub* gateway : {&hub_, &peer}) {
    const std::string name = (*gateway)->node->self().name;
    ASSERT_TRUE(add_client(*gateway, name + "-old"));
    const StoredRecords backup = (*gateway)->disk;
    revoke(hub_, name + "-old");
    ASSERT_TRUE(add_client(*gateway, name + "-new"));
    restart(*gateway, backup);
    run_for(15s);
    EXPECT_FALSE(serves(*gateway, name + "-old")) << name;
    EXPECT_TRUE(serves(*gateway, name + "-new")) << name;
  }
}

TEST_F(RevocationTest, UnconfirmedNodeKeepsItsNameUntilReadmitted) {
  start_three();
  LocalIdentity identity = new_identity();
  // The other hubs see the enrollment only after its token has expired.
  hub_->host->down = c_->host->down = true;
  identity.chain = join_at(b_, invite(b_, {.ttl = 2s}), identity, "admin").value().chain;
  run_for(3s);
  hub_->host->down = c_->host->down = false;
  Config config = b_->config;
  config.hub.reset();
  const auto admin = start(config, identity.clone(), next_endpoint(), 5);
  run_for(3s);
  revoke(hub_, "hub-b");
  EXPECT_EQ(hub_->node->registry().find(identity.id()).value().verdict,
            records::Verdict::kUnconfirmed);
  EXPECT_EQ(rejection_at(hub_, invite(hub_), "admin"), RejectCode::kNameTaken);
  ASSERT_TRUE(hub_->node->admin().readmit(wire_.now(), "admin"));
  EXPECT_TRUE(wire_.run(120s, [&] { return sees_online(*hub_, "admin"); }));
}

TEST_F(MultiHubTest, TokenIsRedeemableOnceAtAnyHub) {
  start_three();
  const std::string token = invite(b_);
  run_for(200ms);
  LocalIdentity alice = new_identity();
  const auto joined = join_at(c_, token, alice, "alice");
  ASSERT_TRUE(joined) << joined.error().text;
  run_for(200ms);
  for (const Hub& hub : {hub_, b_, c_}) {
    EXPECT_EQ(rejection_at(hub, token, "bob"), RejectCode::kTokenUsed);
    EXPECT_EQ(rejection_at(hub, invite(hub), "alice"), RejectCode::kNameTaken);
  }
  // Retrying at another hub returns the same addresses.
  const auto again = join_at(hub_, token, alice, "alice");
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(again->self.addresses, joined->self.addresses);
}

TEST_F(MultiHubTest, AnyHubCanCancelToken) {
  start_three();
  const std::string token = invite(b_);
  run_for(200ms);
  ASSERT_TRUE(c_->node->admin().cancel_invite(wire_.now(), tag_of(token)));
  run_for(200ms);
  for (const Hub& hub : {hub_, b_, c_}) {
    EXPECT_EQ(rejection_at(hub, token, "bob"), RejectCode::kTokenCancelled);
  }
}

TEST_F(MultiHubTest, EnrollmentSurvivesAnySingleHubFailure) {
  start_three();
  const std::vector<Hub> all{hub_, b_, c_};
  for (std::size_t dead = 0; dead < all.size(); ++dead) {
    const std::string before = invite(all[dead]);
    run_for(200ms);
    all[dead]->host->down = true;
    const Hub& other = all[(dead + 1) % all.size()];
    const Hub& third = all[(dead + 2) % all.size()];
    const Instant since = wire_.now();
    LocalIdentity one = new_identity();
    LocalIdentity two = new_identity();
    const auto name = [&](const char* of) { return std::string(of) + std::to_string(dead); };
    EXPECT_TRUE(join_at(other, invite(other), one, name("one")));
    EXPECT_TRUE(join_at(third, before, two, name("two")));
    EXPECT_LT(wire_.now() - since, 3s);
    all[dead]->host->down = false;
    run_for(20s);
    EXPECT_TRUE(all[dead]->node->registry().find(one.id()));
  }
}

// Hubs cannot revoke, so the decision is left to an admin.
TEST_F(MultiHubTest, CountsTokenRedeemedOnBothSidesOfPartition) {
  start_three();
  c_->host->down = true;
  const std::string token = invite(hub_);
  run_for(200ms);
  partition(hub_, b_);
  run_for(10s);
  LocalIdentity first = new_identity();
  LocalIdentity second = new_identity();
  ASSERT_TRUE(join_at(b_, token, first, "first"));
  run_for(3s);
  ASSERT_TRUE(join_at(hub_, token, second, "second"));
  wire_.drop = nullptr;
  run_for(30s);
  for (const Hub& hub : {hub_, b_}) {
    const records::Registry& registry = hub->node->registry();
    const records::Membership membership = registry.find(second.id()).value().membership;
    EXPECT_EQ(registry.uses_of(membership.invitation->hash), 2u);
    EXPECT_EQ(registry.vouchers_of(membership), std::set{identity_.id()});
  }
}

TEST_F(MultiHubTest, EarliestEnrollmentWinsNameConflict) {
  start_three();
  partition(hub_, b_);
  c_->host->down = true;
  run_for(10s);
  LocalIdentity first = new_identity();
  LocalIdentity second = new_identity();
  ASSERT_TRUE(join_at(hub_, invite(hub_), first, "bob"));
  run_for(3s);
  ASSERT_TRUE(join_at(b_, invite(b_), second, "bob"));
  wire_.drop = nullptr;
  c_->host->down = false;
  run_for(40s);
  for (const Hub& hub : {hub_, b_, c_}) {
    EXPECT_EQ(hub->node->pins().name_of(first.id()), "bob");
    EXPECT_EQ(hub->node->pins().name_of(second.id()), records::with_suffix("bob", second.id()));
  }
}

// While the hub is down, "bob" is revoked and the name is reassigned.
TEST_F(MultiHubTest, ReturningHubAppliesRevocationsBeforeResolvingConflicts) {
  start_three();
  LocalIdentity old = new_identity();
  ASSERT_TRUE(join_at(b_, invite(b_), old, "bob"));
  run_for(5s);
  b_->host->down = true;
  run_for(10s);
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "bob"));
  LocalIdentity fresh = new_identity();
  ASSERT_TRUE(join_at(c_, invite(c_, {.name = "bob"}), fresh, "bob"));
  b_->host->down = false;
  EXPECT_TRUE(wire_.run(30s, [&] { return b_->node->registry().find(fresh.id()).has_value(); }));
  run_for(10s);
  for (const Hub& hub : {hub_, b_, c_}) EXPECT_EQ(hub->node->pins().name_of(fresh.id()), "bob");
}

TEST_F(MultiHubTest, RevocationClosesAllSessionsWithin5s) {
  start_three();
  std::vector<Hub> peers;
  for (int n = 0; n < 20; ++n) {
    auto [config, identity] = enroll("peer-" + std::to_string(n));
    config.hubs.resize(1);
    config.connect_eagerly = true;
    peers.push_back(start(std::move(config), std::move(identity), next_endpoint(), 5));
  }
  const Id id = peers.back()->node->self().id;
  const Hub revoked = peers.back();
  peers.pop_back();
  const std::vector<Hub> hubs{hub_, b_, c_};
  std::vector<Hub> others = peers;
  others.insert(others.end(), hubs.begin(), hubs.end());
  const auto is_connected = [&](const Hub& node) {
    const Session* session = node->node->sessions().find(id);
    return session && session->is_ready();
  };
  ASSERT_TRUE(wire_.run(60s, [&] { return std::ranges::all_of(others, is_connected); }));
  ASSERT_TRUE(c_->node->admin().revoke(wire_.now(), revoked->node->self().name));
  EXPECT_TRUE(wire_.run(5s, [&] { return std::ranges::none_of(others, is_connected); }));
  for (const Hub& hub : hubs) EXPECT_TRUE(is_revoked(hub, revoked->identity));
}

TEST_F(MultiHubTest, RestoredHubRecoversStateFromOtherHubs) {
  start_three();
  const std::string token = invite(b_);
  LocalIdentity mallory = new_identity();
  ASSERT_TRUE(join_at(b_, invite(b_), mallory, "mallory"));
  run_for(12s);
  const auto backup = b_->disk;
  LocalIdentity alice = new_identity();
  ASSERT_TRUE(join_at(b_, token, alice, "alice"));
  ASSERT_TRUE(b_->node->admin().revoke(wire_.now(), "mallory"));
  const std::string later = invite(b_);
  run_for(1s);
  restart(b_, backup);
  EXPECT_EQ(rejection_at(b_, token, "bob"), RejectCode::kTokenUsed);
  EXPECT_EQ(rejection_at(b_, invite(b_), "alice"), RejectCode::kNameTaken);
  EXPECT_TRUE(is_revoked(b_, mallory));
  LocalIdentity bob = new_identity();
  EXPECT_TRUE(join_at(b_, later, bob, "bob"));
}

// The new hub's list includes a dead hub and omits hub-c.
TEST_F(MultiHubTest, HubWithStaleHubListIsFullyFunctional) {
  start_three();
  auto [config, identity] = enroll("hub-d", Role::kHub);
  config.hubs = {{hub_->node->self().session_key, {hub_->host->endpoint}},
                 {b_->node->self().session_key, {b_->host->endpoint}}};
  hub_->host->down = true;
  const std::string token = invite(c_);
  const Endpoint at{Address::v4(203, 0, 113, 77), 7700};
  config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
  const Hub fourth = start(std::move(config), std::move(identity), at, 5);
  make_admin(*fourth);
  ASSERT_TRUE(
      wire_.run(20s, [&] { return sees_online(*fourth, "hub-c") && sees_online(*c_, "hub-d"); }));
  run_for(5s);
  LocalIdentity alice = new_identity();
  EXPECT_TRUE(join_at(fourth, token, alice, "alice"));
  LocalIdentity bob = new_identity();
  EXPECT_TRUE(join_at(c_, invite(fourth), bob, "bob"));
}

TEST_F(MultiHubTest, ConcurrentlyAddedHubsDiscoverEachOther) {
  b_ = add_hub("hub-b");
  c_ = add_hub("hub-c");
  ASSERT_TRUE(
      wire_.run(20s, [&] { return sees_online(*b_, "hub-c") && sees_online(*c_, "hub-b"); }));
  const std::string token = invite(b_);
  run_for(200ms);
  LocalIdentity alice = new_identity();
  EXPECT_TRUE(join_at(c_, token, alice, "alice"));
}

TEST_F(MultiHubTest, RemovingAdminKeyCancelsItsTokens) {
  start_three();
  const std::string token = invite(b_);
  run_for(200ms);
  remove_admin(*hub_->node, "hub-b", {});
  run_for(200ms);
  EXPECT_EQ(rejection_at(hub_, token, "mallory"), RejectCode::kTokenCancelled);
  EXPECT_EQ(rejection_at(c_, token, "mallory"), RejectCode::kTokenCancelled);
}

// Leases are valid for 90 days.
TEST_F(MultiHubTest, NetworkSurvivesLossOfFirstHub) {
  const Hub alice = join_and_start("alice");
  start_three();
  hub_->host->down = true;
  const std::vector<Hub> survivors{b_, c_, alice};
  const auto has_renewed = [&](const Hub& node) {
    return node->node->self().not_after > wall() + 80 * 24h;
  };
  for (int days = 0; days < 120; days += 40) {
    run_for(10s);
    clock_error_ += 40 * 24h;
    for (const Hub& node : survivors) node->node->set_wall(wire_.now(), wall());
    EXPECT_TRUE(wire_.run(200s, [&] { return std::ranges::all_of(survivors, has_renewed); }))
        << days;
  }
  ASSERT_TRUE(b_->node->admin().revoke(wire_.now(), "hub"));
  LocalIdentity fourth = new_identity(Role::kHub);
  EXPECT_TRUE(join_at(c_, invite(b_, {.role = Role::kHub, .name = "hub-d"}), fourth, "hub-d"));
  EXPECT_TRUE(sees_online(*b_, "alice") && sees_online(*alice, "hub-c"));
}

TEST_F(MultiHubTest, OmitsRevokedConfiguredHubFromStatus) {
  start_three();
  auto [config, identity] = enroll("alice");
  config.hubs = {{b_->node->self().session_key, {b_->host->endpoint}},
                 {hub_->node->self().session_key, {hub_->host->endpoint}}};
  Hub alice = start(config, identity.clone(), next_endpoint(), 5);
  const auto all_online = [&](std::size_t count) {
    const auto hubs = alice->node->hub_client().statuses();
    return hubs.size() == count && std::ranges::all_of(hubs, [](const HubStatus& hub) {
             return hub.state == PeerState::kOnline;
           });
  };
  ASSERT_TRUE(wire_.run(20s, [&] { return all_online(3); }));
  b_->host->down = true;
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(20s, [&] { return all_online(2); }));
  restart(alice, alice->disk);
  EXPECT_TRUE(wire_.run(20s, [&] { return all_online(2); }));
}

// A machine without an RTC, whose clock reads 1970 until NTP syncs.
class UnsetClockTest : public MultiHubTest {
 protected:
  static constexpr Nanoseconds kRecoveryLimit = 3s;

  void boot_in_1970(Hub& hub) {
    hub->host->down = true;
    ASSERT_TRUE(wire_.run(30s, [&] { return !sees_online(*c_, hub->node->self().name); }));
    clock_error_ = Wall{} - wall();
    restart(hub, hub->disk);
  }
  void correct_clock(const Hub& hub) {
    clock_error_ = {};
    hub->node->set_wall(wire_.now(), wall());
  }
  std::vector<Error> diagnoses(const Hub& hub) const {
    std::vector<Error> out;
    for (const HubStatus& entry : hub->node->hub_client().statuses()) {
      if (entry.diagnosis) out.push_back(*entry.diagnosis);
    }
    return out;
  }
  bool reports_clock_error(const Hub& hub, std::size_t times, std::string_view text) const {
    const auto all = diagnoses(hub);
    return all.size() == times && std::ranges::all_of(all, [&](const Error& error) {
             return error.code == Errc::kClock && error.text.contains(text);
           });
  }
  void expect_recovery(Hub& hub) {
    start_three();
    const std::string name = hub->node->self().name;
    boot_in_1970(hub);
    EXPECT_TRUE(wire_.run(20s, [&] { return reports_clock_error(hub, 2, "it is 1970-01-01T"); }))
        << ::testing::PrintToString(diagnoses(hub).size());
    EXPECT_TRUE(
        wire_.run(20s, [&] { return reports_clock_error(c_, 1, "the clock of hub " + name); }));
    run_for(40s);  // let the retry backoff grow
    correct_clock(hub);
    EXPECT_TRUE(wire_.run(kRecoveryLimit, [&] {
      return sees_online(*hub, "hub-c") && sees_online(*c_, name) && diagnoses(hub).empty() &&
             diagnoses(c_).empty();
    }));
  }
};

TEST_F(UnsetClockTest, FirstHubReportsErrorAndRecovers) { expect_recovery(hub_); }

TEST_F(UnsetClockTest, SecondHubReportsErrorAndRecovers) { expect_recovery(b_); }

}  // namespace
}  // namespace ginnel::node

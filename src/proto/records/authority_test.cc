#include <gtest/gtest.h>

#include "base/rng.h"
#include "crypto/sign.h"
#include "proto/records/audit.h"
#include "proto/records/registry.h"
#include "proto/records/replicator.h"
#include "proto/records/retention.h"
#include "proto/records/testing/samples.h"

namespace ginnel::records {
namespace {

class RecordsTest : public ::testing::Test {
 protected:
  SigningKey new_key() { return SigningKey::generate(rng_); }
  static Key public_key(const SigningKey& key) { return crypto::derive_public_key(key); }
  static Id any_id(Role role, std::uint8_t n) { return Id(role, Id::Uuid{n}); }
  template <class T>
  const T& pick(const std::vector<T>& list) {
    return list[rng_.below(list.size())];
  }

  Owner any_owner() { return {rng_.chance(0.5) ? "ann" : "ben", rng_.u32() % 2}; }

  RecordPtr sign(const SigningKey& key, Body body) {
    return signed_.emplace_back(
        sign_record(key, network_, {rng_.below(1000), 1000}, std::move(body)));
  }
  void appoint(const SigningKey& admin) {
    appointments_[public_key(admin)] =
        sign(root_, Appointment{public_key(admin),
                                "admin",
                                any_id(Role::kPeer, 9),
                                {"home", *Prefix::parse("10.66.0.0/16")}});
  }
  // The invitation is direct if the node is its own hub.
  Membership enroll(const SigningKey& admin, const SigningKey& hub, const SigningKey& node,
                    Role role) {
    const bool is_direct = hub == node;
    const SigningKey token = is_direct ? node.clone() : new_key();
    const RecordPtr invitation =
        sign(admin,
             Invitation{.key = public_key(token), .role = role, .expiry = is_direct ? 0u : 2000u});
    const Lease lease{.enrollment = sign_enrollment(*invitation, token, node, "node"),
                      .ipv4 = Address::v4(10, 0, 0, 1),
                      .expiry = 9000};
    return members_.emplace_back(
        Membership{appointments_[public_key(admin)], invitation, sign(hub, lease)});
  }

  RecordPtr sign_routes(const Membership& member, const SigningKey& node) {
    return sign(node, Routes{sign_certificate({member, {}, 1, "node"}, node), {}});
  }

  void sign_random_history() {
    std::vector<SigningKey> admins, hubs;
    for (int i = 0; i < 3; ++i) appoint(admins.emplace_back(new_key()));
    hubs.push_back(new_key());
    enroll(admins[0], hubs[0], hubs[0], Role::kHub);
    for (int i = 0; i < 40; ++i) {
      const SigningKey& admin = pick(admins);
      const Membership member = pick(members_);
      SigningKey key = new_key();
      switch (rng_.below(15)) {
        case 0:
          enroll(admin, pick(hubs), key, Role::kHub);
          hubs.push_back(std::move(key));
          break;
        case 1: enroll(admin, pick(hubs), key, Role::kPeer); break;
        case 2: sign(pick(hubs), member.grant()); break;
        case 3: sign(admin, Revocation{member.id()}); break;
        case 4: sign(admin, Confirmation{{member.provenance().enrollment}}); break;
        case 5: sign(admin, Tagging{member.id(), {{"n", std::to_string(i)}}}); break;
        case 6: sign(admin, Naming{member.id(), "n" + std::to_string(i)}); break;
        case 7: sign(admin, Cancellation{member.invitation->hash, rng_.chance(0.3)}); break;
        case 8: sign(admin, i % 2 == 0 ? Body(Policy{}) : Body(PendingPolicy{{}, 1})); break;
        case 9:
        case 10:
          if (!member.id().is_hub())
            sign(admin, Ownership{member.id(), any_owner(), rng_.below(3)});
          break;
        case 11: sign(admin, Offboarding{any_owner()}); break;
        case 12:
          if (!member.id().is_hub())
            sign(admin, Tombstones{{member.id()}, {}, {{pick(signed_)->version, {}}}});
          break;
        case 13: {
          const auto body = [&](const char* value) {
            return i % 2 == 0 ? Body(Tagging{member.id(), {{"n", value}}})
                              : Body(Confirmation{{member.provenance().enrollment}});
          };
          const std::uint64_t a = sign(admin, body("a"))->version;
          const std::uint64_t b = sign(admin, body("b"))->version;
          if (a != b) sign(admin, Tombstones{{}, {}, {{std::min(a, b), {std::max(a, b)}}}});
          break;
        }
        default:
          KeptRecords kept;
          for (const RecordPtr& record : signed_) {
            if (record->signer == public_key(admin) && rng_.chance(0.8))
              kept.hashes.push_back(record->hash);
          }
          sign(root_, Removal{public_key(admin), {sign(root_, kept)->hash}, {}});
      }
    }
  }

  // Like replication, offers rejected records again.
  Authority receive_in_random_order(const Id& self) {
    Authority out(network_, self);
    do {
      for (std::size_t i = signed_.size(); i > 1; --i)
        std::swap(signed_[i - 1], signed_[rng_.below(i)]);
      for (const RecordPtr& record : signed_) out.insert(record);
    } while (!out.take_changes().empty());
    for (const RecordPtr& invitation : out.all<Invitation>()) {
      std::set<Key> nodes;
      for (const RecordPtr& lease : out.set().leases_under(invitation->hash))
        nodes.insert(lease->as<Lease>().enrollment.identity);
      EXPECT_EQ(out.set().nodes_under(invitation->hash), nodes.size());
    }
    return out;
  }

  auto view(const Authority& authority) const {
    std::vector<std::tuple<Verdict, std::string, NodeTags, Tenure>> nodes;
    for (const Membership& member : members_) {
      // Peers keep nothing else about such a node.
      if (authority.tombstones().contains(member.id())) {
        nodes.push_back({authority.check(member.provenance()), "", {}, {}});
        continue;
      }
      nodes.emplace_back(authority.check(member.provenance()), authority.name_of(member),
                         authority.tags_of(member), authority.tenure_of(member.provenance()));
    }
    return std::tuple(nodes, authority.set().digest(Audience::kEveryone));
  }

  Rng rng_ = Rng::from_seed(1);
  const SigningKey root_ = new_key();
  const crypto::NetworkPublic network_{public_key(root_).bytes()};
  const Id hub_ = any_id(Role::kHub, 1), peer_ = any_id(Role::kPeer, 2);
  std::vector<RecordPtr> signed_;
  std::vector<Membership> members_;
  std::map<Key, RecordPtr> appointments_;
};

TEST(AuditLog, ComparesAPolicyWithTheOneInEffect) {
  const testing::Samples samples;
  Authority authority = samples.authority_of(samples.hub_id);
  std::uint64_t version = samples.all.back()->version;
  const auto changes_of = [&](Body body) {
    authority.insert(sign_record(samples.admin, samples.network, {++version}, std::move(body)));
    return audit_log(authority, Wall{}).back().changes;
  };
  const Policy ssh{{acl::testing::rule("*", "db", "tcp/22")}},
      web{{acl::testing::rule("*", "db", "tcp/80")}};
  changes_of(ssh);
  const auto trial = changes_of(PendingPolicy{web, 60});
  ASSERT_EQ(trial.size(), 2u);
  EXPECT_NE(trial[0].before.value().find("tcp/22"), std::string::npos);
  EXPECT_NE(trial[1].after.value().find("tcp/80"), std::string::npos);
  EXPECT_TRUE(changes_of(web).empty());

  Policy grouped = web;
  grouped.groups = {{"ops", acl::testing::parse_selectors<acl::PrincipalSelector>("ann")}};
  const auto added = changes_of(grouped);
  ASSERT_EQ(added.size(), 1u);
  EXPECT_EQ(added[0].after.value(), "group ops = ann");
}

TEST_F(RecordsTest, AuditLogBoundsEphemeralJoinsWheneverLeasesAreDiscarded) {
  const SigningKey admin = new_key(), hub = new_key(), token = new_key();
  appoint(admin);
  enroll(admin, hub, hub, Role::kHub);
  const RecordPtr invitation =
      sign(admin,
           Invitation{.key = public_key(token), .is_ephemeral = true, .uses = 999, .expiry = 2000});
  for (int i = 0; i < 120; ++i)
    sign(hub, Lease{.enrollment = sign_enrollment(*invitation, token, new_key(), "job"),
                    .ipv4 = Address::v4(10, 0, 0, 2),
                    .expiry = 9000});
  sign(hub, UseCount{invitation->hash, 120});
  Authority authority(network_, hub_);
  authority.load(signed_);
  const auto count = [](const std::vector<AuditEntry>& log, const char* ending) {
    return std::ranges::count_if(log,
                                 [&](const AuditEntry& x) { return x.what.ends_with(ending); });
  };
  EXPECT_EQ(count(audit_log(authority, to_wall(2000)), "(ephemeral)"), 100);
  const Wall later = to_wall(200'000);
  const std::vector<AuditEntry> log = audit_log(authority, later);
  EXPECT_EQ(count(log, "so far: 120"), 1);
  Collector(authority).collect(later);
  EXPECT_EQ(audit_log(authority, later), log);
}

TEST_F(RecordsTest, RoutesAreReplicatedExactlyWhileTheirSignerIsAMember) {
  const SigningKey admin = new_key(), hub = new_key(), other_hub = new_key();
  appoint(admin);
  enroll(admin, hub, hub, Role::kHub);
  const Id revoked_hub = enroll(admin, other_hub, other_hub, Role::kHub).id();
  std::vector<std::pair<Provenance, RecordPtr>> routers;
  for (int fate = 0; fate < 8; ++fate) {
    const SigningKey node = new_key();
    const Membership member = enroll(admin, fate < 6 ? hub : other_hub, node, Role::kPeer);
    const RecordPtr routes = sign_routes(member, node);
    routers.emplace_back(member.provenance(), routes);
    switch (fate) {
      case 1: sign(admin, Revocation{member.id()}); break;
      case 2: sign(admin, Cancellation{member.invitation->hash, true}); break;
      case 3: sign(admin, Tombstones{{member.id()}, {}, {}}); break;
      case 4: sign(node, Departure{routes->as<Routes>().certificate}); break;
      case 5: sign(admin, Ownership{member.id(), Owner{"ann"}}); break;
      case 6: sign(admin, Confirmation{{member.provenance().enrollment}}); break;
    }
  }
  sign(admin, Offboarding{{"ann"}});
  sign(admin, Revocation{revoked_hub});
  for (int round = 0; round < 20; ++round) {
    Authority authority(network_, any_id(Role::kPeer, 1));
    for (int step = 0; step < 150; ++step) {
      authority.insert(pick(signed_));
      for (const auto& [from, routes] : routers) {
        if (!authority.set().find(routes->hash)) continue;
        ASSERT_EQ(std::ranges::count(authority.set().inventory(Audience::kViaHubs), routes->hash),
                  authority.check(from) == Verdict::kValid ? 1 : 0);
      }
    }
    for (const RecordPtr& record : signed_) authority.insert(record);
    // Like replication, offers again what has arrived before its confirmation.
    for (const auto& [from, routes] : routers) authority.insert(routes);
    EXPECT_EQ(authority.all<Routes>().size(), 2u);
    Collector(authority).collect(to_wall(2000));
    for (const auto& [from, routes] : routers) {
      if (authority.check(from) <= Verdict::kUnconfirmed) continue;
      EXPECT_EQ(authority.insert(routes), Insertion::kKnown) << "which causes no further sync";
      EXPECT_FALSE(authority.set().find(routes->hash));
    }
    Collector(authority).collect(to_wall(9000));
    authority.set_wall(to_wall(9000));
    for (const auto& [from, routes] : routers) authority.insert(routes);
    EXPECT_TRUE(authority.set().select(kind_of<Routes>()).empty());
  }
}

TEST_F(RecordsTest, RoutesNeedEveryLinkOfTheirCertificate) {
  const SigningKey admin = new_key(), hub = new_key(), node = new_key();
  appoint(admin);
  enroll(admin, hub, hub, Role::kHub);
  Authority authority = receive_in_random_order(any_id(Role::kPeer, 1));
  Authority at_hub = receive_in_random_order(any_id(Role::kHub, 1));
  const auto forge = [](const RecordPtr& record) {
    ByteVector bytes = record->bytes();
    bytes.back() ^= std::byte{1};
    return parse_record(bytes);
  };
  const Membership genuine = enroll(admin, hub, node, Role::kPeer);
  const auto redeem_with_own_key = [&](const RecordPtr& invitation) {
    Lease lease = genuine.grant();
    lease.enrollment = sign_enrollment(*invitation, node, node, "node");
    return Membership{genuine.appointment, invitation, sign(hub, lease)};
  };
  const RecordPtr invented =
      forge(sign(admin, Invitation{.key = public_key(node), .expiry = 2000}));
  for (const Membership& forged :
       {Membership{forge(genuine.appointment), genuine.invitation, genuine.lease},
        Membership{genuine.appointment, genuine.invitation, forge(genuine.lease)},
        redeem_with_own_key(genuine.invitation), redeem_with_own_key(invented)})
    EXPECT_EQ(authority.insert(sign_routes(forged, node)), Insertion::kForged);
  Lease unsigned_lease = genuine.grant();
  unsigned_lease.enrollment.node_signature = {};
  const Membership lax{genuine.appointment, genuine.invitation, sign(hub, unsigned_lease)};
  EXPECT_EQ(at_hub.insert(sign_routes(lax, node)), Insertion::kKnown);
  const RecordPtr routes = sign_routes(genuine, node);
  EXPECT_EQ(at_hub.insert(routes), Insertion::kAdded);
  EXPECT_EQ(authority.insert(forge(routes)), Insertion::kForged);
  EXPECT_EQ(authority.insert(routes), Insertion::kAdded);
  EXPECT_TRUE(authority.is_in_routes(genuine.id(), routes->as<Routes>().certificate));
  EXPECT_FALSE(
      authority.is_in_routes(genuine.id(), sign_certificate({genuine, {}, 2, "node"}, hub)));
}

TEST_F(RecordsTest, AnyOrderOfArrivalGivesTheSameState) {
  for (int run = 0; run < 30; ++run) {
    signed_.clear();
    members_.clear();
    sign_random_history();
    Authority first = receive_in_random_order(hub_);
    ASSERT_EQ(view(first), view(receive_in_random_order(hub_))) << run;
    ASSERT_EQ(view(first), view(receive_in_random_order(peer_))) << run;

    Authority loaded(network_, hub_);
    loaded.load(signed_);
    ASSERT_EQ(view(first), view(loaded)) << run;
    ASSERT_EQ(audit_log(first, Wall{}), audit_log(loaded, Wall{})) << run;
    ASSERT_EQ(audit_log(first, Wall{}), audit_log(receive_in_random_order(hub_), Wall{})) << run;

    Authority newcomer(network_, peer_);
    WorkBudget work;
    Replicator sender(first, hub_, work), receiver(newcomer, peer_, work);
    sender.connect(peer_);
    receiver.connect(hub_);
    receiver.sync(hub_);
    for (Instant now; now < Instant{} + 20s; now = now + 1s) {
      while (const auto message = receiver.poll_message(now, hub_, {}))
        sender.handle_message(now, peer_, *message);
      while (const auto message = sender.poll_message(now, peer_, {}))
        receiver.handle_message(now, hub_, *message);
    }
    ASSERT_TRUE(receiver.is_synced(hub_));
    ASSERT_EQ(view(first), view(newcomer)) << run;
  }
}

TEST_F(RecordsTest, NoAlteredCertificateIsGenuine) {
  const SigningKey admin = new_key(), node = new_key();
  appoint(admin);
  const Authority authority(network_, peer_);
  const auto is_genuine = [&](ConstBytes bytes) {
    const auto certificate = parse_certificate(bytes);
    return certificate && is_signed_by_holder(*certificate, bytes) &&
           authority.verify_signatures(*certificate);
  };
  const Certificate original{enroll(admin, new_key(), node, Role::kPeer), {}, 1, "node"};
  const ByteVector bytes = sign_certificate(original, node);
  ASSERT_TRUE(is_genuine(bytes));
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    ByteVector altered = bytes;
    altered[i] ^= std::byte{1};
    EXPECT_FALSE(is_genuine(altered)) << i;
    // Not even the node can change the records in it.
    const auto parsed = parse_certificate(altered);
    const bool has_other_records =
        parsed && encode_records(parsed->list()) != encode_records(original.list());
    EXPECT_FALSE(has_other_records && is_genuine(sign_certificate(*parsed, node))) << i;
  }
}

TEST_F(RecordsTest, ExhaustedQuotaBlocksNeitherAnotherKeyNorAKeptRecord) {
  const SigningKey stolen = new_key(), honest = new_key();
  appoint(stolen);
  appoint(honest);
  Record filler = *sign(stolen, Vote{hub_, true});
  for (std::uint32_t i = 0; i < kAdminQuota.count; ++i) {
    filler.hash = hash_of(bytes_of(std::to_string(i)));
    signed_.push_back(std::make_shared<Record>(filler));
  }
  Authority authority(network_, hub_);
  authority.load(signed_);

  const RecordPtr earlier = sign(stolen, Revocation{peer_});
  EXPECT_EQ(authority.insert(earlier), Insertion::kOverQuota);
  EXPECT_EQ(authority.insert(sign(honest, Revocation{peer_})), Insertion::kAdded);
  const RecordPtr kept = sign(root_, KeptRecords{{earlier->hash}});
  authority.insert(kept);
  authority.insert(sign(root_, Removal{public_key(stolen), {kept->hash}, {}}));
  EXPECT_EQ(authority.insert(earlier), Insertion::kAdded);
}

TEST_F(RecordsTest, CheckpointRevealsEachWithheldRestriction) {
  const SigningKey admin = new_key();
  appoint(admin);
  for (const Body& body :
       std::vector<Body>{Revocation{peer_}, Tagging{peer_, {}, {"a"}}, Naming{peer_, "b"},
                         Cancellation{{}, true}, Confirmation{{Hash{1}}}, Policy{}})
    sign(admin, body);
  const Authority complete = receive_in_random_order(peer_);
  EXPECT_TRUE(complete.has_reached(complete.checkpoint()));
  for (const RecordPtr& withheld : signed_) {
    Authority stale = complete;
    stale.retract(withheld->hash);
    stale.insert(sign_record(admin, network_, {2000}, Revocation{any_id(Role::kPeer, 3)}));
    EXPECT_FALSE(stale.has_reached(complete.checkpoint())) << withheld->kind_name();
  }
}

TEST_F(RecordsTest, TombstonesCountInCheckpointsExactlyLikeTheRecordsThatTheyReplace) {
  const SigningKey admin = new_key();
  appoint(admin);
  const auto sign_as = [&](std::uint64_t version, Body body) {
    return sign_record(admin, network_, {version}, std::move(body));
  };
  const Id former = any_id(Role::kPeer, 3);
  const RecordPtr tagging = sign_as(1, Tagging{peer_, {}, {"a"}}),
                  revocation = sign_as(2, Revocation{former}),
                  tombstones = sign_as(3, Tombstones{{former}, {}, {{2, {}}}});
  const auto holding = [&](std::vector<RecordPtr> list) {
    list.push_back(appointments_[public_key(admin)]);
    Authority out(network_, peer_);
    out.load(list);
    return out;
  };
  const Checkpoint before = holding({tagging, revocation}).checkpoint(),
                   after = holding({tagging, revocation, tombstones}).checkpoint();
  for (const Checkpoint& checkpoint : {before, after}) {
    EXPECT_TRUE(holding({tagging, tombstones}).has_reached(checkpoint));
    EXPECT_FALSE(holding({revocation, tombstones}).has_reached(checkpoint));
  }
  EXPECT_TRUE(holding({tombstones}).is_revoked(former));
}

// Whatever a hub delivers, a node that reaches the checkpoint knows that the tag was removed.
TEST_F(RecordsTest, SupersededChangeCountsOnlyWithItsSuccessor) {
  const SigningKey admin = new_key();
  appoint(admin);
  std::vector<RecordPtr> all;
  for (const Body& body :
       std::vector<Body>{Tagging{peer_, {}, {"role"}}, Tagging{peer_, {{"role", "dev"}}},
                         Tombstones{{}, {}, {{1, {2}}}}, Tagging{peer_, {{"role", "qa"}}},
                         Tombstones{{}, {}, {{2, {4}}}}})
    all.push_back(sign_record(admin, network_, {all.size() + 1}, body));
  const Checkpoint checkpoint{{wire::key_hash(public_key(admin)), 1, 1, 0}};
  const NodeTags invited{{"role", "ops"}};
  for (int run = 0; run < 100; ++run) {
    Authority node(network_, peer_);
    node.insert(appointments_[public_key(admin)]);
    bool had_reached = false;
    for (int i = 0; i < 8; ++i) {
      node.insert(pick(all));
      Collector(node).collect(Wall{});
      const bool has_reached = node.has_reached(checkpoint);
      ASSERT_TRUE(has_reached ? node.retag(peer_, invited) != invited : !had_reached) << run;
      had_reached = has_reached;
    }
    for (const RecordPtr& record : all) node.insert(record);
    Collector(node).collect(Wall{});
    ASSERT_EQ(node.all<Tagging>(), std::vector{all[3]}) << run;
    ASSERT_TRUE(node.has_reached(checkpoint)) << run;
  }
}

TEST_F(RecordsTest, ShortAuditLogIsTheEndOfTheFullOne) {
  for (int run = 0; run < 10; ++run) {
    signed_.clear();
    members_.clear();
    sign_random_history();
    Authority authority(network_, hub_);
    authority.load(signed_);
    const std::vector<AuditEntry> full = audit_log(authority, Wall{}, AuditScope::kWithVoid);
    ASSERT_EQ(audit_log(authority, Wall{}, AuditScope::kWithVoid, 20),
              std::vector(full.end() - 20, full.end()));
  }
}

TEST_F(RecordsTest, ReplayedHistoryDoesNotBlockARevocation) {
  const SigningKey admin = new_key();
  appoint(admin);
  Record filler = *sign(admin, Invitation{.expiry = 1});
  for (std::uint32_t i = 0; i < kAdminQuota.count - 2; ++i) {
    filler.hash = hash_of(bytes_of(std::to_string(i)));
    signed_.push_back(std::make_shared<Record>(filler));
  }
  Authority authority(network_, hub_);
  authority.load(signed_);
  EXPECT_EQ(authority.insert(sign(admin, Invitation{.expiry = 2})), Insertion::kOverQuota);
  EXPECT_EQ(authority.insert(sign(admin, Revocation{peer_})), Insertion::kAdded);
}

}  // namespace

}  // namespace ginnel::records

// Records that a later release has written.
#include <gtest/gtest.h>

#include "base/rng.h"
#include "proto/records/audit.h"
#include "proto/records/retention.h"
#include "proto/records/testing/samples.h"

namespace ginnel::records {
namespace {

class NewerRecords : public ::testing::Test {
 protected:
  RecordPtr sign(const SigningKey& key, Body body, std::optional<Hash> previous = {}) {
    return sign_record(key, samples_.network, {++version_, testing::Samples::kTime, previous},
                       std::move(body));
  }
  static Insertion receive(Authority& authority, const RecordPtr& record) {
    return authority.insert(parse_unverified(record->bytes()));
  }
  static Opaque with_one_more_field(const Record& record) {
    Opaque out = parse_envelope(record.bytes())->as<Opaque>();
    out.bytes.push_back(std::byte{1});
    return out;
  }
  RecordPtr remove_admin() {
    return sign(samples_.root, Removal{crypto::derive_public_key(samples_.admin), {}, {}});
  }

  const testing::Samples samples_;
  Authority peer_ = samples_.authority_of(samples_.node_id);
  std::uint64_t version_ = testing::Samples::kTime * 2'000'000;
};

TEST_F(NewerRecords, OnlyTheRootKeyAndCurrentAdminsCanStoreOne) {
  std::vector<Opaque> bodies{{kKnownKinds}, {200}, {UINT32_MAX}};
  for (const RecordPtr& record : samples_.all) {
    if (record->is_administrative()) bodies.push_back(with_one_more_field(*record));
  }
  for (const Opaque& body : bodies) {
    SCOPED_TRACE(body.kind);
    Authority peer = samples_.authority_of(samples_.node_id);
    for (const SigningKey* key : {&samples_.hub, &samples_.node, &samples_.token})
      EXPECT_EQ(receive(peer, sign(*key, body)), Insertion::kUnauthorized);
    const bool is_root_kind = body.kind < kind_of<Invitation>();
    const RecordPtr record = sign(is_root_kind ? samples_.root : samples_.admin, body);
    ByteVector forged = record->bytes();
    forged.back() ^= std::byte{1};
    EXPECT_EQ(peer.insert(parse_unverified(forged)), Insertion::kForged);
    EXPECT_TRUE(peer.unreadable_records().empty());

    EXPECT_EQ(receive(peer, record), Insertion::kAdded);
    EXPECT_EQ(hash_of(peer.unreadable_records().at(0)->bytes()), record->hash);
    receive(peer, remove_admin());
    EXPECT_EQ(peer.unreadable_records().empty(), !is_root_kind);
    EXPECT_EQ(receive(peer, sign(samples_.admin, body)), Insertion::kUnauthorized);

    // There, every member has the root key.
    Authority shared_secret(samples_.network, samples_.node_id, true);
    EXPECT_EQ(receive(shared_secret, sign(samples_.root, body)), Insertion::kUnauthorized);
  }
}

TEST_F(NewerRecords, PolicyFromTheNetworkIsNotParsedOnArrival) {
  const std::vector<RecordPtr> list{sign(samples_.admin, Policy())};
  const RecordPtr received = parse_records(encode_records(list)).at(0);
  EXPECT_TRUE(received->get_if<Opaque>());
  EXPECT_EQ(peer_.insert(received), Insertion::kAdded);
  EXPECT_TRUE(peer_.current<Policy>());
}

TEST_F(NewerRecords, LinkTheirChainAndCannotBeWithheldFromNewNodes) {
  for (const std::size_t kind : {kind_of<Revocation>(), kind_of<Policy>(), kKnownKinds}) {
    Authority hub = samples_.authority_of(samples_.hub_id);
    const Hash first = samples_.all[1]->hash;
    const RecordPtr newer = sign(samples_.admin, Opaque{static_cast<std::uint32_t>(kind)}, first);
    receive(hub, newer);
    EXPECT_TRUE(chain_of(hub.set(), newer->hash).contains(first));
    EXPECT_TRUE(hub.has_reached(hub.checkpoint()));
    EXPECT_FALSE(peer_.has_reached(hub.checkpoint()));
  }
}

TEST_F(NewerRecords, TheirEffectDependsOnNeitherOrderNorRestartsNorCollection) {
  Rng rng = Rng::from_seed(1);
  for (int round = 0; round < 40; ++round) {
    std::vector<RecordPtr> list;
    while (list.size() < 12) {
      const Record& sample = *samples_.all[rng.below(samples_.all.size())];
      if (sample.signer_type() != SignerType::kAdmin) continue;
      list.push_back(
          sign(samples_.admin, rng.chance(0.3) ? Body(with_one_more_field(sample)) : sample.body));
    }
    Authority hub = samples_.authority_of(samples_.hub_id);
    hub.load(list);
    Authority peer = samples_.authority_of(samples_.node_id);
    std::ranges::sort(list, {}, &Record::hash);
    for (const RecordPtr& record : list) receive(peer, record);
    Collector(peer).collect(to_wall(testing::Samples::kTime));
    EXPECT_TRUE(std::ranges::equal(hub.unreadable_records(), peer.unreadable_records(), {},
                                   &Record::hash, &Record::hash))
        << round;
    EXPECT_EQ(hub.set().digest(Audience::kEveryone), peer.set().digest(Audience::kEveryone))
        << round;
    EXPECT_TRUE(peer.has_reached(hub.checkpoint())) << round;
  }
}

// The samples' profile, which has no settings, is pinned by the test vectors.
TEST_F(NewerRecords, ProfileWithTheGatewaysSettingsNeedsLevel3) {
  WgProfile profile{.id = samples_.node_id};
  EXPECT_EQ(required_level(profile), 2u);
  EXPECT_FALSE(sign(samples_.admin, profile)->as<WgProfile>().settings);
  profile.settings = WgGatewaySettings{{}, "hub.example.net:7700", 1392, {"10.66.0.1"}};
  EXPECT_EQ(required_level(profile), 3u);
  const RecordPtr record = sign(samples_.admin, profile);
  EXPECT_EQ(record->as<WgProfile>().settings->endpoint, "hub.example.net:7700");

  Opaque truncated = parse_envelope(record->bytes())->as<Opaque>();
  truncated.bytes.pop_back();
  receive(peer_, sign(samples_.admin, truncated));
  receive(peer_, sign(samples_.admin, with_one_more_field(*record)));
  EXPECT_EQ(peer_.unreadable_records().size(), 2u);
  profile.settings->endpoint = "hub\nPostUp = x:1";
  EXPECT_FALSE(sign(samples_.admin, profile));
}

TEST_F(NewerRecords, LaterLevelIsUnreadable) {
  receive(peer_,
          sign(samples_.admin, Opaque{kind_of<NetworkLevel>(), {std::byte{kNewestLevel + 1}}}));
  EXPECT_EQ(peer_.level(), kBaseLevel);
  EXPECT_EQ(peer_.unreadable_records().size(), 1u);
}

TEST_F(NewerRecords, LevelOutlastsItsKeyWhileThePolicyNeedsIt) {
  Appointment second = samples_.all[0]->as<Appointment>();
  second.admin = crypto::derive_public_key(samples_.token);
  receive(peer_, sign(samples_.root, second));
  receive(peer_, sign(samples_.admin, NetworkLevel()));
  EXPECT_EQ(peer_.level(), kNewestLevel);
  receive(peer_, sign(samples_.token, Policy{{acl::testing::rule("owner:*", "*", "*")}}));
  receive(peer_, remove_admin());
  EXPECT_EQ(peer_.level(), 2u) << "what the policy needs";
  receive(peer_, sign(samples_.token, Policy()));
  EXPECT_EQ(peer_.level(), kBaseLevel);
}

}  // namespace
}  // namespace ginnel::records

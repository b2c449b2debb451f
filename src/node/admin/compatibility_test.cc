// Networks whose nodes run different releases. tests/integration has those with the real previous
// one.
#include <gmock/gmock.h>

#include "base/problem_ids.h"
#include "node/testing/administered_network.h"
#include "proto/acl/testing/rules.h"
#include "proto/wire/ping.h"

namespace ginnel::node {
namespace {

// The highest protocol version of each release. Its lowest is one less.
constexpr std::uint8_t kVersionOf04 = 5;
constexpr std::uint8_t kVersionOf05 = 6;

class MixedReleases : public AdministeredNetwork {
 protected:
  void SetUp() override {
    AdministeredNetwork::SetUp();
    for (const char* name : {"alice", "bob"}) ASSERT_TRUE(add(name, invite({.tenure = {"ann"}})));
    wait(3s);
  }

  records::RecordPtr sign_unreadable(const std::string& by, std::size_t kind) {
    const records::Opaque body{static_cast<std::uint32_t>(kind), to_vector(bytes_of("newer"))};
    const records::RecordPtr record = at(by).admin_signer().sign(now(), body).value();
    wait(3s);
    return record;
  }
  // Connects to the first hub as a release with this protocol version.
  std::shared_ptr<Impostor> connect(const LocalIdentity& identity, std::uint8_t version) {
    const auto out = start_impostor(identity, *hub_, next_endpoint());
    send_hello(*out, identity, version);
    return out;
  }
  void send_hello(Impostor& from, const LocalIdentity& identity, std::uint8_t version) {
    wire::Hello hello;
    hello.version_min = static_cast<std::uint8_t>(version - 1);
    hello.version_max = version;
    hello.certificate_accepted = true;
    hello.epoch = static_cast<std::uint64_t>(wall().ns);
    hello.chain = identity.chain;
    from.send(hello);
    wait(1s);
  }
  // Only members get a response to PING.
  bool is_accepted(Impostor& node) {
    bool has_response = false;
    node.on_frame = [&](const wire::Frame& frame) {
      has_response |= frame.type == wire::FrameType::kPong;
    };
    node.send(wire::Ping{1, 1, 0, {}});
    wait(1s);
    node.on_frame = nullptr;
    return has_response;
  }
  bool has_warned_of_an_old_release(const std::string& start) const {
    return std::ranges::any_of(hub_->events, [&](const Event& event) {
      const auto* notice = std::get_if<Notice>(&event);
      return notice && notice->text.starts_with(start) &&
             notice->text.ends_with("is older than 0.5");
    });
  }
  LocalIdentity enroll_without_starting(const std::string& token) {
    LocalIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    const auto hub = Endpoint::parse(wire::parse_token(token)->hubs[0].endpoints[0]);
    out.chain = join(token, out, "old", hub).value().chain;
    return out;
  }
};

TEST_F(MixedReleases, UnreadableRecordDeniesAllTrafficUntilItsKeyIsRemoved) {
  appoint("bob");
  const std::string token = invite();
  ASSERT_TRUE(reaches("alice", "admin"));
  sign_unreadable("bob", records::kind_of<records::Revocation>());
  for (const char* name : {"hub-b", "alice"}) {
    EXPECT_THAT(remove_invalid_records(machines_[name]->disk), ::testing::IsEmpty());
    restart(name);
  }
  for (const auto& [name, machine] : machines_)
    EXPECT_EQ(at(name).replication().incompleteness().value().code, HealthCode::kUnreadable)
        << name;
  wait(15s);
  EXPECT_FALSE(reaches("alice", "admin"));
  EXPECT_FALSE(add("carol", token, "hub"));

  remove_admin("admin", "bob", {});
  wait(5s);
  for (const auto& [name, machine] : machines_)
    EXPECT_FALSE(at(name).replication().denies_all()) << name;
  EXPECT_TRUE(reaches("alice", "admin"));
  EXPECT_TRUE(add("carol", token, "hub"));
}

TEST_F(MixedReleases, ReadablePolicySupersedesAnUnreadableOne) {
  appoint("bob");
  at("bob").set_wall(now(), wall() + 200s);  // its version stays ahead of the other admin's clock
  sign_unreadable("bob", records::kind_of<records::Policy>());
  EXPECT_FALSE(reaches("alice", "bob"));
  ASSERT_TRUE(admin().apply_policy(now(), {only_from("*")}, 0s));
  wait(3s);
  EXPECT_TRUE(reaches("alice", "bob"));
}

TEST_F(MixedReleases, UnreadableTrialEndsByItself) {
  sign_unreadable("admin", records::kind_of<records::PendingPolicy>());
  EXPECT_FALSE(reaches("alice", "bob"));
  skip_ahead(2h);
  wait(11min);
  EXPECT_TRUE(reaches("alice", "bob"));
}

TEST_F(MixedReleases, OptionalRecordIsOnlyReported) {
  sign_unreadable("admin", records::Opaque::kOptionalBit + 1);
  EXPECT_TRUE(at("alice").replication().ignored_records());
  EXPECT_TRUE(reaches("alice", "bob"));
}

TEST_F(MixedReleases, OperatorCanIgnoreRecordsButNotLaterOnes) {
  sign_unreadable("admin", records::kind_of<records::PendingPolicy>());
  sign_unreadable("admin", 99);
  const std::string text = at("alice").replication().incompleteness().value().text;
  const std::string code = text.substr(text.rfind(' ') + 1, 16);
  for (const char* name : {"alice", "bob"}) at(name).change_settings({.ignore_unreadable = code});
  wait(3s);
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_TRUE(at("bob").replication().ignored_records());
  skip_ahead(2h);  // the trial ends
  at("bob").change_settings({.ignore_unreadable = code});
  EXPECT_FALSE(at("bob").replication().is_blocked());
  sign_unreadable("admin", 99);
  EXPECT_FALSE(reaches("alice", "bob"));
}

TEST_F(MixedReleases, OwnerSelectorsNeedTheLevel) {
  watch_limit_ = 0;
  ASSERT_TRUE(add("carol", invite({.tenure = {"ben"}})));
  ASSERT_TRUE(add("dave", invite({.tenure = {"ben"}})));
  const records::Policy policy{
      {acl::testing::rule("*", "owner:@same", "*"), acl::testing::rule("owner:*", "admin", "*")}};
  const auto head = at("admin").admin_signer().head();
  EXPECT_EQ(admin().apply_policy(now(), policy, 60s).error().code, Errc::kVersion);
  EXPECT_EQ(at("admin").admin_signer().head(), head);
  raise_level();
  ASSERT_TRUE(admin().apply_policy(now(), policy, 0s));
  wait(3s);
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_TRUE(reaches("carol", "dave"));
  EXPECT_TRUE(reaches("carol", "admin"));
  EXPECT_FALSE(reaches("carol", "bob"));
  EXPECT_FALSE(reaches("hub", "admin"));  // neither has an owner
}

TEST_F(MixedReleases, DnsWildcardsNeedTheLevel) {
  watch_limit_ = 0;
  const records::Policy record{.dns = {.records = {{"*.a.example", {Address::v4(10, 1, 0, 8)}}}}};
  const records::Policy alias{.dns = {.aliases = {{"*.a.example", "bob"}}}};
  EXPECT_EQ(admin().apply_policy(now(), record, 0s).error().code, Errc::kVersion);
  EXPECT_EQ(admin().apply_policy(now(), alias, 60s).error().code, Errc::kVersion);
  raise_level();
  ASSERT_TRUE(admin().apply_policy(now(), record, 0s));
  wait(3s);
  EXPECT_EQ(at("alice").dns(), record.dns);
}

TEST_F(MixedReleases, OldNodeIsRefusedAndReturnsByUpgrading) {
  const LocalIdentity identity = enroll_without_starting(invite());
  const auto node = connect(identity, kVersionOf04);
  EXPECT_THAT(node->rejections(), ::testing::Contains(wire::RejectCode::kVersion));
  EXPECT_FALSE(is_accepted(*node));
  // Anyone could have sent this certificate.
  EXPECT_TRUE(has_warned_of_an_old_release("refused a node that claims to be"));
  send_hello(*node, identity, kVersionOf05);
  EXPECT_TRUE(is_accepted(*node));
  // A rollback must not inherit the session.
  send_hello(*node, identity, kVersionOf04);
  EXPECT_FALSE(is_accepted(*node));
}

TEST_F(MixedReleases, ServicesNeedTheLevel) {
  const auto node = connect(enroll_without_starting(invite()), kVersionOf05);
  ASSERT_TRUE(at("admin").admin_signer().sign(now(), records::NetworkLevel{2}));
  wait(3s);
  const records::Policy policy{.dns = {.aliases = {{"api", "role=api"}}}};
  for (const auto confirm_timeout : {0s, 60s})
    EXPECT_EQ(admin().apply_policy(now(), policy, confirm_timeout).error().code, Errc::kVersion);

  ASSERT_TRUE(admin().raise_level(now()));
  wait(3s);
  EXPECT_TRUE(admin().apply_policy(now(), policy, 0s));
  EXPECT_TRUE(is_accepted(*node)) << "the previous release knows this level";
}

// Every release that can connect knows the newest level, so the session's version is forged.
TEST_F(MixedReleases, RaiseEndsTheSessionOfANodeThatIsTooOld) {
  const LocalIdentity identity = enroll_without_starting(invite());
  const auto node = connect(identity, kVersionOf05);
  ASSERT_TRUE(is_accepted(*node));
  const Id id = records::parse_certificate(identity.chain).value().id();
  at("hub").sessions().find(id)->hello.set_negotiated({.version = kVersionOf04});
  ASSERT_TRUE(admin().raise_level(now()));
  wait(3s);
  EXPECT_FALSE(is_accepted(*node));
}

TEST_F(MixedReleases, ServiceKeepsTheLevelWhenTheKeyThatRaisedItIsRemoved) {
  appoint("bob");
  ASSERT_TRUE(at("bob").admin().raise_level(now()));
  wait(3s);
  ASSERT_TRUE(admin().apply_policy(now(), {.dns = {.aliases = {{"api", "role=api"}}}}, 0s));
  remove_admin("admin", "bob", {});
  wait(5s);
  EXPECT_LT(at("hub").authority().signed_level(), 3u);
  EXPECT_EQ(at("hub").authority().level(), 3u);
}

// A node writes JOIN in its lowest version, so only the HELLO before it shows that it is supported.
TEST_F(MixedReleases, OldJoinerIsRefusedWithoutSpendingItsToken) {
  const wire::Token token = *wire::parse_token(invite({.uses = 2}));
  const auto join_as = [&](const char* name, std::uint8_t version) {
    const LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const ByteVector enrollment = records::encode(records::sign_enrollment(
        *records::parse_records(token.records).back(), token.secret, identity.identity, name));
    const auto joiner = start_impostor(identity, *hub_, next_endpoint());
    wire::Hello hello;
    hello.version_min = static_cast<std::uint8_t>(version - 1);
    hello.version_max = version;
    joiner->send(hello);
    joiner->send(wire::Join{token.records, enrollment, hello.version_min});
    wait(2s);
    return joiner->rejections();
  };
  EXPECT_THAT(join_as("old", kVersionOf04), ::testing::ElementsAre(wire::RejectCode::kVersion));
  EXPECT_TRUE(has_warned_of_an_old_release("refused to enroll"));
  const std::size_t members = at("hub").registry().members().size();
  EXPECT_THAT(join_as("previous", kVersionOf05), ::testing::IsEmpty());
  raise_level();
  EXPECT_THAT(join_as("late", kVersionOf05), ::testing::IsEmpty());
  EXPECT_EQ(at("hub").registry().members().size(), members + 2);
}

}  // namespace
}  // namespace ginnel::node

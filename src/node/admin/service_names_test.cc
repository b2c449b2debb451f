// Services: the aliases in the policy whose target is an ACL tag.
#include <gmock/gmock.h>

#include "base/testing/sweep.h"
#include "node/messaging/streams.h"
#include "node/routing/lookups.h"
#include "node/testing/administered_network.h"
#include "proto/acl/testing/rules.h"
#include "proto/wire/port_stream.h"

namespace ginnel::node {
namespace {

class ServiceNames : public AdministeredNetwork {
 protected:
  void SetUp() override {
    AdministeredNetwork::SetUp();
    raise_level();
  }

  Result<void, Error> define(const std::string& tag, acl::Rules rules = {}) {
    auto applied = admin().apply_policy(
        now(), {.rules = std::move(rules), .dns = {.aliases = {{"api", tag}, {"wiki", "admin"}}}},
        0s);
    wait(3s);
    return applied;
  }
  // Every server asks for the name `api`.
  void add_server(const std::string& label, const std::string& role) {
    ASSERT_TRUE(add("api", invite({.tags = {{"role", role}}, .is_ephemeral = true}), "", label));
    at(label).receiver().subscribe("work");
    at(label).streams().subscribe("work");
    wait(3s);
  }

  Result<Id, Error> send_to(const std::string& peer, const std::string& from = "admin") {
    const std::vector<AckCompleted>& acks = machines_.at(from)->acks;
    const std::size_t count = acks.size();
    at(from).messages().send_acked(now(), ++last_call_, peer, "work", bytes_of("x"), 10s);
    EXPECT_TRUE(wire_.run(20s, [&] { return acks.size() > count; }));
    if (acks.back().error) return Fail(*acks.back().error);
    return acks.back().peer;
  }
  Result<Id, Error> open_to(const std::string& peer, const std::string& channel = "work") {
    std::optional<Result<StreamId, Error>> opened;
    at("admin").streams().open(now(), ++last_call_, peer, channel, 10s);
    wire_.run(20s, [&] {
      for (const auto& [label, machine] : machines_) {
        for (const Event& event : std::exchange(machine->events, {})) {
          if (const auto* incoming = std::get_if<StreamIncoming>(&event))
            (void)machine->node->streams().accept(incoming->id);
          if (const auto* result = std::get_if<StreamOpened>(&event)) opened = result->stream;
        }
      }
      return opened.has_value();
    });
    if (!opened.value()) return Fail(opened->error());
    return (*opened)->peer;
  }
  std::set<Id> members_at(const std::string& label) {
    std::set<Id> out;
    for (const PeerRecord* member : at(label).service_members("role=api")) out.insert(member->id);
    return out;
  }

 private:
  std::uint64_t last_call_ = 1000;
};

TEST_F(ServiceNames, NameIsReservedAndCannotBeTakenFromAMember) {
  ASSERT_TRUE(add("api", invite()));
  wait(3s);
  EXPECT_EQ(define("role=api").error().code, Errc::kNameTaken);
  ASSERT_TRUE(admin().rename(now(), "api", "db"));
  wait(3s);
  ASSERT_TRUE(define("role=api"));

  EXPECT_FALSE(add("api", invite(), "", "second"));
  EXPECT_FALSE(add("api", invite({.name = "api"}), "", "second"));
  EXPECT_EQ(admin().rename(now(), "db", "api").error().code, Errc::kNameTaken);
  EXPECT_EQ(add_client("api").error().code, Errc::kNameTaken);
  add_server("replica", "api");
  EXPECT_THAT(at("replica").self().name, ::testing::StartsWith("api-"));
}

TEST_F(ServiceNames, StolenHubCannotGiveTheNameToAMember) {
  ASSERT_TRUE(define("role=api"));
  force_join("hub-b", invite(), "mallory", "api", Address::v4(10, 66, 9, 9));
  at("mallory").receiver().subscribe("work");
  wait(5s);
  EXPECT_FALSE(send_to("api"));
  EXPECT_FALSE(at("admin").resolve("api"));
  EXPECT_TRUE(define("role=web")) << "the policy can still be changed";
}

TEST_F(ServiceNames, OnlyServicesApplyOutsideDns) {
  ASSERT_TRUE(define("role=api"));
  add_server("one", "api");
  at("admin").receiver().subscribe("work");
  for (const char* name : {"api", "API", "api.home.ginnel.internal"})
    EXPECT_EQ(send_to(name).value_or(Id()), id_of("one")) << name;
  EXPECT_EQ(send_to("wiki", "one").error().code, Errc::kUnknownPeer);
  EXPECT_EQ(at("admin").messages().send(now(), "api", "work", bytes_of("x")).error().code,
            Errc::kUnknownPeer);
}

// The member needs the label to recognize a repeated message.
TEST_F(ServiceNames, DurableMessageKeepsItsLabelButFollowsNoOther) {
  ASSERT_TRUE(define("role=api"));
  add_server("one", "api");
  ASSERT_TRUE(send_to("api", "one"));
  at("one").messages().submit(now(), {.kind = Outgoing::Kind::kAcked,
                                      .peer_text = "api",
                                      .channel = "work",
                                      .payload = std::make_shared<ByteVector>(1),
                                      .deadline = now() + 10s,
                                      .durable = {.id = "id", .label = 8, .after = 7}});
  const auto parcel = at("one").receiver().take(now(), id_of("one"), "work");
  ASSERT_TRUE(parcel);
  EXPECT_EQ(parcel->durable.label, 8u);
  EXPECT_EQ(parcel->durable.after, 0u);
}

TEST_F(ServiceNames, AccessRulesApply) {
  EXPECT_EQ(define("role=api", {acl::testing::rule("*", "api", "*")}).error().code,
            Errc::kConfigValue);
  ASSERT_TRUE(define("role=api", {acl::testing::rule("hub", "role=api", "*")}));
  add_server("one", "api");
  EXPECT_TRUE(send_to("api", "hub"));
  EXPECT_EQ(send_to("api").error().code, Errc::kDenied);
  EXPECT_EQ(open_to("api").error().code, Errc::kDenied);
}

TEST_F(ServiceNames, LargeNetworkWatchesTheMembersWithoutAQuery) {
  watch_limit_ = 3;
  ASSERT_TRUE(add("client", invite()));
  ASSERT_TRUE(define("role=api"));
  add_server("one", "api");
  add_server("other", "web");
  EXPECT_EQ(at("client").service_members("role=api").size(), 1u);
  EXPECT_FALSE(at("client").directory().find(id_of("other")));
}

TEST_F(ServiceNames, HungHubDelaysALookupOnlyIfNoMemberIsKnown) {
  watch_limit_ = 0;
  ASSERT_TRUE(add("client", invite()));
  ASSERT_TRUE(define("role=old"));
  add_server("one", "api");
  ASSERT_TRUE(reaches("client", "one"));
  stop("hub-c");
  ASSERT_TRUE(define("role=api"));
  ASSERT_EQ(members_at("client"), std::set{id_of("one")});
  EXPECT_FALSE(at("client").lookups().start(now(), {{"api"}}));
  ASSERT_TRUE(define("role=web"));
  EXPECT_TRUE(at("client").lookups().start(now(), {{"api"}}));
}

TEST_F(ServiceNames, MemberListsOfflineOnesOnlyWhileTheHubsAreDown) {
  ASSERT_TRUE(define("role=api"));
  add_server("one", "api");
  add_server("two", "api");
  ASSERT_TRUE(reaches("one", "two"));
  const auto hubs = {"hub", "hub-b", "hub-c"};
  for (const char* hub : hubs) stop(hub);
  wait(2min);
  EXPECT_EQ(members_at("one"), (std::set{id_of("one"), id_of("two")}));
  stop("two");
  for (const char* hub : hubs) restart(hub);
  wait(2min);
  EXPECT_EQ(members_at("one"), std::set{id_of("one")});
}

TEST_F(ServiceNames, HostThatIsGoneIsNoCandidateAndItsAddressesComeLast) {
  ASSERT_TRUE(define("role=api"));
  for (const char* label : {"one", "two", "three"}) add_server(label, "api");
  auto& selector = const_cast<Subscriptions&>(at("admin").subscriptions()).selector();
  const auto kill = [&](const std::string& label) {
    stop(label);
    wait(1s);
    selector.set_liveness(now(), id_of(label), Liveness::kGone);
  };
  kill("one");
  for (int turn = 0; turn < 3; ++turn) {
    EXPECT_EQ(at("admin").streams().service_addresses(now(), "role=api").at(2),
              at("one").self().addresses.front());
  }
  kill("two");
  kill("three");
  EXPECT_EQ(open_to("api", wire::port_channel(80)).error().code, Errc::kNotServed);
}

// With odd seeds, the network counts as large, so that nodes learn of each other on demand.
class ServiceChurn : public ServiceNames, public ::testing::WithParamInterface<int> {
 protected:
  ServiceChurn() {
    if (GetParam() % 2 == 1) watch_limit_ = 0;
  }

  void change_something(int step) {
    const std::string role = choices_.below(3) == 0 ? "web" : "api";
    if (roles_.size() < 2 || choices_.below(4) == 0) {
      const std::string label = "server-" + std::to_string(step);
      roles_[label] = role;
      return add_server(label, role);
    }
    const auto server = std::next(roles_.begin(), static_cast<long>(choices_.below(roles_.size())));
    switch (choices_.below(4)) {
      case 0:
        ASSERT_TRUE(define("role=" + role));
        wanted_ = role;
        return;
      case 1:
        ASSERT_TRUE(admin().tag(now(), id_of(server->first).text(), {{"role", role}}, {}));
        server->second = role;
        return wait(3s);
      case 2:
        at(server->first).leave(now());
        wait(1s);
        stop(server->first);
        break;
      default: stop(server->first); wait(2min);
    }
    roles_.erase(server);
  }

  Rng choices_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  std::map<std::string, std::string> roles_;  // of the running servers
  std::string wanted_ = "api";
};

TEST_P(ServiceChurn, NameStandsForExactlyTheRunningNodesWithTheTag) {
  ASSERT_TRUE(define("role=api"));
  for (int step = 0; step < 16; ++step) {
    SCOPED_TRACE(step);
    ASSERT_NO_FATAL_FAILURE(change_something(step));
    std::set<Id> expected, listed, by_message, by_stream;
    for (const auto& [label, role] : roles_) {
      if (role == wanted_) expected.insert(id_of(label));
    }
    (void)at("admin").lookups().start(now(), {{"api"}});  // as a DNS query does
    wait(1s);
    for (const PeerRecord* member : at("admin").service_members("role=" + wanted_))
      listed.insert(member->id);
    if (!expected.empty()) {
      EXPECT_EQ(listed, expected);
    }
    for (std::size_t call = 0; call <= expected.size(); ++call) {
      const auto sent = send_to("api"), opened = open_to("api");
      ASSERT_EQ(sent.has_value(), !expected.empty());
      ASSERT_EQ(opened.has_value(), !expected.empty());
      if (sent) by_message.insert(*sent);
      if (opened) by_stream.insert(*opened);
    }
    EXPECT_EQ(by_message, expected);
    EXPECT_EQ(by_stream, expected);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ServiceChurn, ::testing::Range(0, sweep_size(4, 40)));

}  // namespace
}  // namespace ginnel::node

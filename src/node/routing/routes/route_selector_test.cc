#include "dataplane/testing/packets.h"
#include "node/admin/administration.h"
#include "node/testing/network.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

Prefix range(std::string_view text) { return Prefix::parse(text).value(); }
AcceptRule rule(std::string_view text) { return AcceptRule::parse(text).value(); }

const Prefix kOffice = range("192.168.7.0/24");
const Address kPrinter = Address::v4(192, 168, 7, 9);
const Address kClientAddress = Address::v4(10, 66, 9, 9);

TEST(RouteRules, OnlyUnicastSubnetsAndExitsAreRoutes) {
  for (const char* good : {"10.0.0.0/8", "0.0.0.0/0", "::/0", "fd00::/8 no-masquerade"}) {
    EXPECT_EQ(AdvertisedRoute::parse(good).value().text(), good);
  }
  for (const char* bad :
       {"128.0.0.0/1", "127.0.0.0/8", "224.0.0.0/24", "169.254.0.0/16", "::/64", ""}) {
    EXPECT_FALSE(AdvertisedRoute::parse(bad)) << bad;
  }
  EXPECT_FALSE(AcceptRule::parse("10.0.0.0/8"));
}

TEST(RouteRules, MostSpecificRuleWinsAndExitsAreSeparate) {
  const RoutePolicy policy{.accept = {rule("any via role=router"), rule("192.168.7.0/24 via gw"),
                                      rule("0.0.0.0/0 via exit")}};
  const auto selected_by = [](const char* selector) {
    return [=](const AcceptRule& accept) { return accept.via == selector; };
  };
  EXPECT_TRUE(policy.accepts(range("10.1.0.0/16"), selected_by("role=router")));
  EXPECT_FALSE(policy.accepts(range("192.168.7.0/25"), selected_by("role=router")));
  EXPECT_TRUE(policy.accepts(range("192.168.7.0/25"), selected_by("gw")));
  EXPECT_FALSE(policy.accepts(range("192.168.0.0/16"), selected_by("gw")));
  EXPECT_FALSE(policy.accepts(kAllIpv4, selected_by("role=router")));
  EXPECT_TRUE(policy.accepts(kAllIpv6, selected_by("exit")));
  EXPECT_FALSE(policy.accepts(range("10.1.0.0/16"), selected_by("exit")));
}

class Routing : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    gw_ = join_and_start("gw");
    run_for(2s);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  void set(TestNode& node, RoutePolicy policy) {
    node.node->routes().set_policy(wire_.now(), std::move(policy));
    run_for(2s);
  }
  static Id id(const TestNode& node) { return node.node->self().id; }
  static Address address(const TestNode& node) { return node.node->self().addresses[0]; }
  bool delivers(TestNode& from, const Address& source, const Address& destination, TestNode& at,
                Nanoseconds time = 2s) {
    at.events.clear();
    from.node->handle_tun_packet(wire_.now(), dataplane::testing::make_packet(
                                                  {.source = source, .destination = destination}));
    return wire_.run(time, [&] {
      return std::ranges::any_of(
          at.events, [](const Event& e) { return std::holds_alternative<TunPacket>(e); });
    });
  }
  void add_wg_client() {
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    ASSERT_TRUE(hub_->node->admin().add_wg_client(wire_.now(), {"phone", key, id(*gw_)}));
    run_for(2s);
  }
  std::shared_ptr<Impostor> connect_impostor(const LocalIdentity& identity,
                                             const TestNode& target) {
    auto out = start_impostor(identity, target, next_endpoint());
    out->send_hello(identity.chain, 7);
    EXPECT_TRUE(wire_.run(5s, [&] { return out->has_streams(); }));
    return out;
  }
  static records::RecordPtr signed_by(const LocalIdentity& identity, std::uint64_t version) {
    return forgery::sign(identity, {version}, records::Routes{identity.chain, {}});
  }

  std::shared_ptr<TestNode> alice_, gw_;
};

TEST_F(Routing, OnlyAcceptedRouterCarriesTraffic) {
  const auto mallory = join_and_start("mallory");
  set(*gw_, {.advertised = {kOffice}});
  set(*mallory, {.advertised = {kOffice, Prefix::host(kPrinter), kAllIpv4}});
  EXPECT_FALSE(delivers(*alice_, address(*alice_), kPrinter, *gw_));
  set(*alice_, {.accept = {rule("192.168.7.0/24 via " + id(*gw_).text())}});
  EXPECT_TRUE(delivers(*alice_, address(*alice_), kPrinter, *gw_));
  EXPECT_TRUE(delivers(*gw_, kPrinter, address(*alice_), *alice_));
  EXPECT_FALSE(delivers(*mallory, kPrinter, address(*alice_), *alice_));
}

TEST_F(Routing, ExitNodeCannotSpoofOverlayOrLocalSubnet) {
  set(*gw_, {.advertised = {kAllIpv4, range("10.0.0.0/8"), Prefix::host(kClientAddress), kOffice}});
  set(*alice_,
      {.accept = {rule("0.0.0.0/0 via gw"), rule("any via gw")}, .local = {{kOffice, ""}}});
  const Address web = Address::v4(192, 0, 2, 1);
  EXPECT_TRUE(delivers(*gw_, web, address(*alice_), *alice_));
  const dataplane::ForwardingTable table(alice_->node->forwarding_table());
  ASSERT_TRUE(table.route(web));
  for (const Address& source : {kPrinter, kClientAddress, address(*hub_)}) {
    EXPECT_FALSE(delivers(*gw_, source, address(*alice_), *alice_)) << source.text();
    EXPECT_TRUE(!table.route(source) || table.route(source)->peer != table.route(web)->peer);
  }
}

TEST_F(Routing, FailsOverWithinThreeSecondsWithoutFailback) {
  auto other = join_and_start("other");
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via gw"), rule("any via other")}});
  set(*other, {.advertised = {kOffice}});
  ASSERT_TRUE(delivers(*alice_, address(*alice_), kPrinter, *gw_));
  gw_->host->down = true;
  const Instant failed_at = wire_.now();
  while (!delivers(*alice_, address(*alice_), kPrinter, *other, 200ms))
    ASSERT_LT(wire_.now() - failed_at, 2800ms);
  gw_->host->down = false;
  run_for(5s);
  EXPECT_TRUE(delivers(*alice_, address(*alice_), kPrinter, *other));
}

TEST_F(Routing, TagOverrideRemovesRoute) {
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via role=router")}});
  ASSERT_TRUE(hub_->node->admin().tag(wire_.now(), "gw", {{"role", "router"}}, {}));
  run_for(2s);
  EXPECT_TRUE(alice_->node->routes().has_route(kPrinter));
  gw_->host->down = true;
  ASSERT_TRUE(hub_->node->admin().tag(wire_.now(), "gw", {}, {"role"}));
  run_for(1s);
  EXPECT_FALSE(alice_->node->routes().has_route(kPrinter));
}

TEST_F(Routing, EnrollmentRejectsWgClientName) {
  add_wg_client();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(hub_->node->admin().invite(wire_.now(), {}).value(), identity, "phone");
  ASSERT_FALSE(joined);
  EXPECT_EQ(joined.error().code, wire::RejectCode::kNameTaken);
}

TEST_F(Routing, RejectsForgedAndReplayedAdvertisements) {
  set(*gw_, {.advertised = {kOffice}});
  const auto attacker = connect_impostor(enroll("evil", Role::kHub).second, *alice_);
  const records::RecordPtr genuine = signed_by(gw_->identity, UINT64_MAX - 1);
  attacker->send_records(
      {forgery::tamper(*genuine, records::Routes{gw_->identity.chain, {{kAllIpv4}}})});
  attacker->send_records({signed_by(gw_->identity, 1)});
  run_for(2s);
  ASSERT_FALSE(alice_->node->routes().entries().empty());
  EXPECT_EQ(alice_->node->routes().entries().begin()->range, kOffice);
  gw_->host->down = true;  // or it would supersede the record
  attacker->send_records({genuine});
  run_for(2s);
  EXPECT_TRUE(alice_->node->routes().entries().empty());
}

TEST_F(Routing, RevocationRemovesRoutesAndWgClients) {
  add_wg_client();
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via gw")}});
  ASSERT_EQ(alice_->node->routes().ranges().size(), 3u);
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "gw"));
  run_for(2s);
  EXPECT_TRUE(alice_->node->routes().ranges().empty());
}

TEST_F(Routing, RoutesEndWithTheRouterAndReturnWhenItIsExtended) {
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via gw")}});
  const auto set_end = [&](std::uint64_t end) {
    ASSERT_TRUE(hub_->node->admin().set_ownership(wire_.now(), {id(*gw_), {}, end}));
  };
  set_end(records::to_seconds(wall() + 1min));
  run_for(11min);
  for (const auto& host : {alice_, hub_})
    EXPECT_TRUE(host->node->authority().set().select(records::kind_of<records::Routes>()).empty());
  set_end(0);
  EXPECT_TRUE(wire_.run(15min, [&] { return alice_->node->routes().has_route(kPrinter); }));
}

TEST_F(Routing, SupersedesOwnAdvertisementAfterStateLoss) {
  set(*gw_, {.advertised = {kOffice}});
  gw_->host->down = true;
  const auto restarted = start(gw_->config, gw_->identity.clone(), gw_->host->endpoint, 6);
  run_for(10s);
  EXPECT_TRUE(alice_->node->routes().entries().empty());
}

TEST_F(Routing, HubRestoresOfflineNodesWgClients) {
  add_wg_client();
  run_for(10s);
  gw_->host->down = hub_->host->down = true;
  const auto restarted = start_hub(identity_, 2, PersistentState::from_records(hub_->disk));
  EXPECT_EQ(restarted->node->clients().all().at("phone").gateway, id(*gw_));
}

}  // namespace
}  // namespace ginnel::node

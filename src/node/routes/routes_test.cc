#include "node/forward/testing/packets.h"
#include "node/testing/network.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

Prefix range(std::string_view text) { return Prefix::parse(text).value(); }
AcceptRule rule(std::string_view text) { return AcceptRule::parse(text).value(); }

const Prefix kOffice = range("192.168.7.0/24");
const Address kPrinter = Address::v4(192, 168, 7, 9);
const Address kClientAddress = Address::v4(10, 66, 9, 9);

TEST(RouteRules, OnlyUnicastSubnetsAndExitsAreRoutes) {
  for (const char* good : {"10.0.0.0/8", "0.0.0.0/0", "::/0", "fd00::/8 no-masquerade"}) {
    EXPECT_EQ(OwnRoute::parse(good).value().text(), good);
  }
  for (const char* bad :
       {"128.0.0.0/1", "127.0.0.0/8", "224.0.0.0/24", "169.254.0.0/16", "::/64", ""}) {
    EXPECT_FALSE(OwnRoute::parse(bad)) << bad;
  }
  EXPECT_FALSE(AcceptRule::parse("10.0.0.0/8"));
}

TEST(RouteRules, TheNarrowestRuleDecidesAndNoneMixesExitsWithSubnets) {
  const RoutePolicy policy{.accept = {rule("any via role=router"), rule("192.168.7.0/24 via gw"),
                                      rule("0.0.0.0/0 via exit")}};
  const NodeTags tags{{"role", "router"}};
  EXPECT_TRUE(policy.accepts(range("10.1.0.0/16"), "other", tags));
  EXPECT_FALSE(policy.accepts(range("192.168.7.0/25"), "other", tags));
  EXPECT_TRUE(policy.accepts(range("192.168.7.0/25"), "gw", {}));
  EXPECT_FALSE(policy.accepts(range("192.168.0.0/16"), "gw", {}));
  EXPECT_FALSE(policy.accepts(kAllIpv4, "other", tags));
  EXPECT_TRUE(policy.accepts(kAllIpv6, "exit", {}));
  EXPECT_FALSE(policy.accepts(range("10.1.0.0/16"), "exit", {}));
}

class Routing : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    gw_ = join_and_start("gw");
    pass(2s);
  }
  void pass(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  void set(Running& who, RoutePolicy policy) {
    who.node->routes().set_policy(wire_.now(), std::move(policy));
    pass(2s);
  }
  static Id id(const Running& who) { return who.node->self().id; }
  static Address address(const Running& who) { return who.node->self().addresses[0]; }
  bool arrives(Running& from, const Address& source, const Address& destination, Running& at,
               Nanoseconds time = 2s) {
    at.events.clear();
    from.node->handle_tun_packet(
        wire_.now(), forward::testing::make_packet({.source = source, .destination = destination}));
    return wire_.run(time, [&] {
      return std::ranges::any_of(
          at.events, [](const Event& e) { return std::holds_alternative<TunPacket>(e); });
    });
  }
  void let_phone_in() {
    const auto key = crypto::public_of(crypto::SessionSecret::generate(rng_));
    ASSERT_TRUE(
        gw_->node->stock_peers().add(wire_.now(), {.name = "phone",
                                                   .key = key,
                                                   .allowed = {Prefix::host(kClientAddress)},
                                                   .is_guest = true,
                                                   .tags = {{"role", "ops"}}}));
    gw_->node->routes().review_soon(wire_.now());
    pass(2s);
  }
  std::shared_ptr<Impostor> speaker(const OwnIdentity& who, const Running& target) {
    auto out = impose(who, target, next_place());
    out->present(who.chain, 7);
    EXPECT_TRUE(wire_.run(5s, [&] { return out->has_lanes(); }));
    return out;
  }
  static control::Offer signed_by(const OwnIdentity& who, control::Offer offer) {
    offer.granted = UINT64_MAX;
    control::sign_offer(offer, who.identity, who.network);
    return offer;
  }

  std::shared_ptr<Running> alice_, gw_;
};

TEST_F(Routing, OnlyTheAcceptedRouterGetsPacketsAndMaySendThem) {
  const auto mallory = join_and_start("mallory");
  set(*gw_, {.advertised = {kOffice}});
  set(*mallory, {.advertised = {kOffice, Prefix::host(kPrinter), kAllIpv4}});
  EXPECT_FALSE(arrives(*alice_, address(*alice_), kPrinter, *gw_));
  set(*alice_, {.accept = {rule("192.168.7.0/24 via " + id(*gw_).text())}});
  EXPECT_TRUE(arrives(*alice_, address(*alice_), kPrinter, *gw_));
  EXPECT_TRUE(arrives(*gw_, kPrinter, address(*alice_), *alice_));
  EXPECT_FALSE(arrives(*mallory, kPrinter, address(*alice_), *alice_));
}

TEST_F(Routing, AnExitSpeaksNeitherForTheOverlayNorForTheLocalSubnet) {
  set(*gw_, {.advertised = {kAllIpv4, range("10.0.0.0/8"), Prefix::host(kClientAddress), kOffice}});
  set(*alice_,
      {.accept = {rule("0.0.0.0/0 via gw"), rule("any via gw")}, .local = {{kOffice, ""}}});
  const Address web = Address::v4(192, 0, 2, 1);
  EXPECT_TRUE(arrives(*gw_, web, address(*alice_), *alice_));
  const forward::ForwardingTable table(alice_->node->forwarding_table());
  ASSERT_TRUE(table.route(web));
  for (const Address& source : {kPrinter, kClientAddress, address(*hub_)}) {
    EXPECT_FALSE(arrives(*gw_, source, address(*alice_), *alice_)) << source.text();
    EXPECT_TRUE(!table.route(source) || table.route(source)->peer != table.route(web)->peer);
  }
}

TEST_F(Routing, TheLivingRouterWinsWithinThreeSecondsAndStays) {
  auto other = join_and_start("other");
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via gw"), rule("any via other")}});
  set(*other, {.advertised = {kOffice}});
  ASSERT_TRUE(arrives(*alice_, address(*alice_), kPrinter, *gw_));
  gw_->station->down = true;
  const Instant death = wire_.now();
  while (!arrives(*alice_, address(*alice_), kPrinter, *other, 200ms))
    ASSERT_LT(wire_.now() - death, 2800ms);
  gw_->station->down = false;
  pass(5s);
  EXPECT_TRUE(arrives(*alice_, address(*alice_), kPrinter, *other));
}

TEST_F(Routing, AMemberTakesNoNameOrAddressByItsGuests) {
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = speaker(mallory, *hub_);
  mouth->say(signed_by(mallory, {.serial = 1}));
  let_phone_in();
  mouth->say(signed_by(mallory, {.serial = 2,
                                 .guests = {{"phone", {Address::v4(10, 66, 9, 1)}},
                                            {"gw", {Address::v4(10, 66, 9, 2)}},
                                            {"a", {kClientAddress}},
                                            {"b", {address(*gw_)}},
                                            {"c", {kPrinter}},
                                            {"honest", {Address::v4(10, 66, 9, 3)}}}}));
  pass(2s);
  set(*gw_, {.advertised = {kOffice}});  // so a newcomer gets this offer after Mallory's
  const auto late = join_and_start("late");
  pass(3s);
  EXPECT_TRUE(hub_->node->guests().find("honest"));
  for (const auto& who : {hub_, alice_, late}) {
    const GuestList& guests = who->node->guests();
    EXPECT_EQ(guests.via(kClientAddress), id(*gw_));
    for (const auto& [name, guest] : guests.all())
      EXPECT_TRUE(name == "honest" || guest.via == id(*gw_));
  }
  EXPECT_EQ(late->node->routes().next_hop(wire_.now(), kClientAddress), id(*gw_));
}

TEST_F(Routing, AGuestInheritsNothingFromARevokedNode) {
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = speaker(mallory, *hub_);
  const std::vector<Address> old = gw_->node->self().addresses;
  mouth->say(signed_by(mallory, {.serial = 1,
                                 .guests = {{"gw", {kClientAddress}},
                                            {"a", {old[0]}},
                                            {"b", {old[1]}},
                                            {"honest", {Address::v4(10, 66, 9, 3)}}}}));
  pass(1s);
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "gw", false));
  pass(2s);
  EXPECT_EQ(hub_->node->guests().all().size(), 1u);
}

TEST_F(Routing, AMemberCannotWaitForAPhoneToBeRevoked) {
  let_phone_in();
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = speaker(mallory, *hub_);
  const std::vector<control::Guest> claims{{"phone", {Address::v4(10, 66, 9, 1)}},
                                           {"a", {kClientAddress}}};
  mouth->say(signed_by(mallory, {.serial = 1, .guests = claims}));
  pass(1s);
  gw_->node->stock_peers().remove("phone");
  pass(2s);
  mouth->say(signed_by(mallory, {.serial = 2, .guests = claims}));
  pass(1s);
  EXPECT_TRUE(hub_->node->guests().all().empty());
  let_phone_in();
  EXPECT_EQ(alice_->node->guests().via(kClientAddress), id(*gw_));
}

TEST_F(Routing, APeerGainsNoRightsByItsGuest) {
  let_phone_in();
  const auto matches = [&](const char* who) {
    return access::Who::parse(who)->matches(alice_->node->access().find_party("phone").value());
  };
  EXPECT_FALSE(matches("phone") || matches("role=ops"));
  ASSERT_TRUE(hub_->node->access().amender().tag(wire_.now(), "gw", {{"role", "ops"}}, {}));
  pass(2s);
  EXPECT_TRUE(matches("role=ops"));
}

TEST_F(Routing, ARouteGoesWithTheTagAlsoIfItsRouterKeepsItsCertificate) {
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via role=router")}});
  ASSERT_TRUE(hub_->node->access().amender().tag(wire_.now(), "gw", {{"role", "router"}}, {}));
  pass(2s);
  EXPECT_TRUE(alice_->node->routes().leads_to(kPrinter));
  gw_->station->down = true;
  ASSERT_TRUE(hub_->node->access().amender().tag(wire_.now(), "gw", {}, {"role"}));
  pass(1s);
  EXPECT_FALSE(alice_->node->routes().leads_to(kPrinter));
}

TEST_F(Routing, ANewcomerDoesNotGetTheNameOfAGuest) {
  let_phone_in();
  OwnIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(hub_->node->hub().invite(wire_.now(), {}).value(), identity, "phone");
  ASSERT_FALSE(joined);
  EXPECT_EQ(joined.error().code, control::RefusedCode::kNameTaken);
}

TEST_F(Routing, AHubCanNeitherForgeAnOfferNorBringBackAnOldOne) {
  set(*gw_, {.advertised = {kOffice}});
  const auto mouth = speaker(enrol("evil", Role::kHub).second, *alice_);
  control::Offer forged = signed_by(gw_->identity, {.serial = UINT64_MAX});
  const control::Offer genuine = forged;
  forged.routes = {kAllIpv4};
  mouth->say(forged);
  mouth->say(signed_by(gw_->identity, {.serial = 1}));
  pass(2s);
  EXPECT_EQ(alice_->node->routes().rows().at(0).range, kOffice);
  mouth->say(genuine);
  pass(2s);
  EXPECT_TRUE(alice_->node->routes().rows().empty());
}

TEST_F(Routing, RoutesAndGuestsGoWithTheirRevokedNode) {
  let_phone_in();
  set(*gw_, {.advertised = {kOffice}});
  set(*alice_, {.accept = {rule("any via gw")}});
  ASSERT_EQ(alice_->node->routes().ranges().size(), 2u);
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "gw", false));
  pass(2s);
  EXPECT_TRUE(alice_->node->routes().ranges().empty());
}

TEST_F(Routing, ANodeWithoutItsDiskReplacesItsLaterOffer) {
  set(*gw_, {.advertised = {kOffice}});
  gw_->station->down = true;
  const auto again = start(gw_->config, gw_->identity.clone(), gw_->station->at, 6);
  pass(10s);
  EXPECT_TRUE(alice_->node->routes().rows().empty());
}

TEST_F(Routing, AHubKnowsTheGuestsOfAnAbsentNodeAfterItsRestart) {
  let_phone_in();
  pass(10s);
  gw_->station->down = hub_->station->down = true;
  const auto again =
      start_hub(identity_, 2, {.pins = hub_->disk["pins"], .offers = hub_->disk["offers"]});
  EXPECT_EQ(again->node->guests().via(kClientAddress), id(*gw_));
}

}  // namespace
}  // namespace ginnel::node

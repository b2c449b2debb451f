#include "node/paths/endpoints/source_selector.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

class SourceSelectorTest : public ComponentTest {
 protected:
  static constexpr Address kFirst = Address::v4(203, 0, 113, 2);
  static constexpr Address kSecond = Address::v4(203, 0, 113, 3);
  static constexpr Endpoint kRemote{Address::v4(198, 51, 100, 1), 4000};
  using Type = wireguard::MessageType;

  SourceSelectorTest() {
    set_addresses({kFirst, kSecond});
    session_.route = wireguard::Route{kSocket, kRemote};
    selector_.handle_authenticated(start_, session_, {kSocket, kRemote}, kSecond);
  }
  void set_addresses(std::vector<Address> addresses) {
    const auto before = endpoints_.addresses();
    endpoints_.set_interfaces({}, std::move(addresses), 7700);
    selector_.handle_addresses_changed(before);
  }
  static std::array<std::byte, 4> message(Type type) { return {static_cast<std::byte>(type)}; }

  const Instant start_{};
  LocalEndpoints endpoints_{context(), own, 1, Rng::from_seed(1)};
  SourceSelector selector_{context(), endpoints_};
  Session& session_ = *fake.create_session(start_, {});
};

TEST_F(SourceSelectorTest, UsesContactedAddressWhileEndpointIsTheRoute) {
  EXPECT_EQ(selector_.select(start_ + 1h, kRemote), kSecond);
  session_.route.reset();
  EXPECT_EQ(selector_.select(start_ + 1s, kRemote), kSecond);
  EXPECT_EQ(selector_.select(start_ + 1h, kRemote), Address{});
}

TEST_F(SourceSelectorTest, SpoofedHandshakeAffectsOnlyItsOwnReply) {
  selector_.handle_unauthenticated({kSocket, kRemote}, kFirst, message(Type::kInitiation));
  EXPECT_EQ(selector_.select(start_, kRemote, message(Type::kResponse)), kFirst);
  EXPECT_EQ(selector_.select(start_, kRemote, message(Type::kCookieReply)), kFirst);
  EXPECT_EQ(selector_.select(start_, kRemote), kSecond);
}

TEST_F(SourceSelectorTest, FloodIsBoundedAndKeepsRoutes) {
  for (std::uint16_t port = 1; port < 1000; ++port)
    selector_.handle_authenticated(start_, session_, {kSocket, {kRemote.address, port}}, kFirst);
  EXPECT_LT(selector_.contacts().size(), 100u);
  EXPECT_EQ(selector_.for_relayed(kRemote), kSecond);
}

TEST_F(SourceSelectorTest, LeavesChoiceToKernelWithOneAddress) {
  set_addresses({kSecond, *Address::parse("2001:db8::1")});
  EXPECT_EQ(selector_.select(start_, kRemote), Address{});
}

TEST_F(SourceSelectorTest, ForgetsRemovedAddress) {
  set_addresses({kFirst});
  EXPECT_EQ(selector_.select(start_, kRemote), Address{});
}

TEST_F(SourceSelectorTest, InitiationAfterSilenceIgnoresContact) {
  EXPECT_EQ(selector_.select(start_ + 10s, kRemote, message(Type::kInitiation)), kSecond);
  EXPECT_EQ(selector_.select(start_ + 60s, kRemote, message(Type::kInitiation)), Address{});
}

TEST_F(SourceSelectorTest, SelectedUplinkOverridesContactOnStandby) {
  const Endpoint hub{Address::v4(192, 0, 2, 1), 7700};
  endpoints_.set_uplinks({{"eth0", {kFirst}}, {"eth1", {kSecond}}}, 0);
  EXPECT_EQ(selector_.select(start_, kRemote), Address{});
  endpoints_.set_uplinks({{"eth1", {kSecond}}, {"eth0", {kFirst}}}, 1);
  for (const Endpoint& to : {kRemote, hub}) {
    EXPECT_EQ(selector_.select(start_, to), kFirst);
    EXPECT_EQ(selector_.for_data(to), kFirst);
  }
  endpoints_.set_tunnels(path::TunnelRanges({}, {PrefixSet({Prefix::host(kRemote.address)})}));
  EXPECT_EQ(selector_.select(start_, kRemote), kSecond);
}

TEST_F(SourceSelectorTest, HubMakesFirstContactFromAdvertisedAddress) {
  config.hub = HubConfig{.public_endpoint = Endpoint{kSecond, 7700}};
  EXPECT_EQ(selector_.select(start_, {kRemote.address, 1}), kSecond);
  EXPECT_EQ(selector_.select(start_, {Address::v4(192, 168, 1, 2), 1}), Address{});
}

}  // namespace
}  // namespace ginnel::node

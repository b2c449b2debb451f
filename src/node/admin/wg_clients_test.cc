// WireGuard clients, and who holds a name, on three hubs in virtual time.
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

class NamesTest : public AdministeredNetwork {
 protected:
  // What DNS and the hosts file publish.
  std::vector<Address> addresses_at(const std::string& node, std::string_view name) {
    return at(node).holder_of(name).value_or(NameHolder()).addresses;
  }
  // Does all that a node without an admin key can do to obtain a client with this name.
  void forge_client(const std::string& gateway, const std::string& name) {
    EXPECT_EQ(add_client(name, gateway, gateway).error().code, Errc::kDenied);
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    inject(gateway, sign(machines_[gateway]->identity.identity,
                         records::WgClient{key, id_of(gateway), name, Address::v4(10, 66, 9, 9)}));
    wait(3s);
  }
};

TEST_F(NamesTest, MemberCannotTakeAVacantNameThroughAClient) {
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = only_from("db")}, 0s));
  ASSERT_TRUE(add("job", invite({.is_ephemeral = true})) && add("staff", invite()));
  wait(3s);
  forge_client("job", "db");
  for (const char* node : {"staff", "hub", "job"}) EXPECT_FALSE(at(node).holder_of("db")) << node;
}

TEST_F(NamesTest, OnlyABoundTokenGetsAPromisedOrSpecialName) {
  const std::string bound = invite({.name = "nas"}), canceled = invite({.name = "web"}),
                    jobs = invite({.uses = 9, .is_ephemeral = true});
  ASSERT_TRUE(admin().cancel_invite(now(), invitation_id(canceled)));
  wait(1s);
  for (const char* name : {"nas", "wpad"}) {
    EXPECT_FALSE(add(name, invite())) << name;
    ASSERT_TRUE(add(name, jobs, "", "job"));
    EXPECT_EQ(at("job").self().name, records::with_suffix(name, id_of("job")));
  }
  EXPECT_TRUE(add("nas", bound));
  EXPECT_TRUE(add("wpad", invite({.name = "wpad"})));
  EXPECT_TRUE(add("web", invite()));
}

TEST_F(NamesTest, HubCannotImpersonateANodeThroughAClient) {
  ASSERT_TRUE(add("db", invite({.name = "db"})));
  ASSERT_TRUE(add("newcomer", invite(), "hub-b"));
  forge_client("hub-b", "db");
  EXPECT_TRUE(at("newcomer").clients().all().empty());
  EXPECT_EQ(addresses_at("newcomer", "db"), at("db").self().addresses);
}

TEST_F(NamesTest, ClientOutlivesTheNodeThatAddedIt) {
  ASSERT_TRUE(add("laptop", invite()));
  wait(3s);
  appoint("laptop");
  const auto phone = add_client("phone", "hub", "laptop");
  ASSERT_TRUE(phone);
  ASSERT_TRUE(add("laptop", invite({.replace = "laptop"}), "", "successor"));
  wait(3s);
  remove_admin("admin", "laptop", {.keep_all = true});
  wait(5s);
  EXPECT_TRUE(at("hub").wg_clients().has("phone"));
  EXPECT_EQ(addresses_at("successor", "phone"), phone->addresses);
  EXPECT_EQ(at("successor").routes().next_hop(now(), phone->addresses[0]), id_of("hub"));
}

TEST_F(NamesTest, UnapprovedNodeHoldsNoNameThatThePolicyReliesOn) {
  const std::string spent = invite();
  ASSERT_TRUE(add("staff", spent));
  ASSERT_TRUE(admin().apply_policy(now(), {.dns = {.aliases = {{"wiki", "db"}}}}, 0s));
  force_join("hub", spent, "rogue", "db", Address::v4(10, 66, 9, 9));
  const Prefix office = *Prefix::parse("192.168.7.0/24");
  at("rogue").routes().set_policy(now(), {.advertised = {office}});
  at("staff").routes().set_policy(now(), {.accept = {*AcceptRule::parse("any via db")}});
  wait(10s);
  ASSERT_TRUE(at("staff").directory().find(id_of("rogue")));
  EXPECT_FALSE(at("staff").holder_of("db"));
  EXPECT_EQ(at("staff").resolve("db").error().code, Errc::kDenied);
  EXPECT_FALSE(at("staff").access().find_principal("db").value().holds_name);
  EXPECT_FALSE(at("staff").routes().has_route(office.address));

  ASSERT_TRUE(admin().rename(now(), id_of("rogue").text(), "db"));
  wait(3s);
  EXPECT_EQ(at("staff").resolve("db").value(), id_of("rogue"));
  EXPECT_TRUE(at("staff").routes().has_route(office.address));
}

TEST_F(NamesTest, StolenHubCannotGiveAwayAClientsNameOrAddress) {
  const std::string spent = invite();
  ASSERT_TRUE(add("staff", spent));
  const auto phone = add_client("phone", "hub-b").value();
  force_join("hub", spent, "by-name", "phone", Address::v4(10, 66, 9, 9));
  force_join("hub", spent, "by-address", "other", phone.addresses[0]);
  wait(10s);
  for (const char* node : {"staff", "hub-b"}) {
    EXPECT_EQ(addresses_at(node, "phone"), phone.addresses) << node;
    EXPECT_EQ(at(node).access().find_principal("phone").value().addresses, phone.addresses);
    EXPECT_FALSE(at(node).directory().find_address(phone.addresses[0])) << node;
  }
  EXPECT_FALSE(at("staff").access().find_principal(id_of("by-name").text()).value().holds_name);
}

TEST_F(NamesTest, OlderOfTwoConcurrentClientsHoldsTheName) {
  appoint("hub-c");
  for (const char* other : {"hub", "hub-b", "admin"}) cut("hub-c", other);
  const auto first = add_client("phone").value();
  const auto second = add_client("phone", "hub-c", "hub-c").value();
  cuts_.clear();
  wait(90s);
  EXPECT_EQ(addresses_at("hub-c", "phone"), first.addresses);
  EXPECT_FALSE(at("hub-c").wg_clients().has("phone"));
  ASSERT_TRUE(admin().revoke(now(), first.id.text()));
  wait(3s);
  EXPECT_EQ(addresses_at("hub", "phone"), second.addresses);
}

TEST_F(NamesTest, ClientKeepsEverythingButItsKeyWhenItsGatewayIsGone) {
  ASSERT_TRUE(add("gw", invite()));
  const auto phone = add_client("phone", "gw", "admin", {"ann"}).value();
  ASSERT_TRUE(admin().tag(now(), "phone", {{"role", "ops"}}, {}));
  EXPECT_EQ(add_client("gw").error().code, Errc::kNameTaken);
  const auto expect_rebinding = [&](const std::string& gateway) {
    wait(3s);
    EXPECT_FALSE(at("hub").routes().has_route(phone.addresses[0]));
    EXPECT_FALSE(add("phone", invite()));
    EXPECT_EQ(add_client("phone").error().code, Errc::kNameTaken);
    EXPECT_FALSE(admin().invite(now(), {.ipv4 = phone.addresses[0]}));

    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    const auto moved = admin().rebind_wg_client(now(), {"phone", key, id_of(gateway)}).value();
    wait(3s);
    EXPECT_EQ(moved.tags, (NodeTags{{"role", "ops"}}));
    EXPECT_EQ(moved.tenure.owner.name, "ann");
    EXPECT_EQ(addresses_at("hub", "phone"), phone.addresses);
    EXPECT_EQ(at("hub").routes().next_hop(now(), phone.addresses[0]), id_of(gateway));
    ASSERT_TRUE(at(gateway).wg_clients().has("phone"));
    EXPECT_EQ(at(gateway).wg_clients().find_name("phone")->wg_client->key, key);
  };
  ASSERT_TRUE(add("gw", invite({.replace = "gw"}), "", "successor"));
  expect_rebinding("successor");
  ASSERT_TRUE(admin().revoke(now(), "gw"));
  expect_rebinding("hub-b");
}

TEST_F(NamesTest, RebindingClosesTheOldTunnelAndRevivesNoClient) {
  const auto phone = add_client("phone").value(), tablet = add_client("tablet").value();
  const auto rebind = [&](const crypto::SessionPublic& key) {
    return admin().rebind_wg_client(now(), {"phone", key, id_of("hub")}).has_value();
  };
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  EXPECT_FALSE(rebind(tablet.key));
  ASSERT_TRUE(rebind(key));
  wait(3s);
  EXPECT_EQ(at("hub").wg_clients().find_name("phone")->wg_client->key, key);
  EXPECT_FALSE(admin().add_wg_client(now(), {"other", phone.key, id_of("hub")}));

  inject("hub", sign(machines_["hub"]->identity.identity,
                     records::Rebinding{tablet.id, phone.key, id_of("hub-b")}));
  ASSERT_TRUE(admin().revoke(now(), "phone"));
  EXPECT_FALSE(rebind(phone.key));
  wait(3s);
  EXPECT_TRUE(at("hub").wg_clients().has("tablet") && !at("hub").wg_clients().has("phone"));
}

}  // namespace
}  // namespace ginnel::node

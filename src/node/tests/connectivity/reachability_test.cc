// The policy's routes for nodes and WireGuard clients, and check_reachability(), against the fate
// of real packets.
#include "node/reachability.h"

#include <gmock/gmock.h>

#include "base/internet.h"
#include "base/testing/sweep.h"
#include "dataplane/testing/packets.h"
#include "node/admin/administration.h"
#include "node/client_dns.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/network.h"
#include "node/wg_exports.h"

namespace ginnel::node {
namespace {

Prefix subnet(std::string_view text) { return Prefix::parse(text).value(); }
Address host_at(std::string_view text) { return Address::parse(text).value(); }

acl::Selectors selectors_of(const std::vector<std::string>& texts) {
  acl::Selectors out;
  for (const std::string& text : texts) out.push_back(acl::PrincipalSelector::parse(text).value());
  return out;
}

const Prefix kParis = subnet("192.168.7.0/24"), kRome = subnet("192.168.8.0/24");
const acl::Service kHttps = acl::Service::ip(acl::kTcp, 443);

// A standard WireGuard client whose AllowedIPs cover everything.
struct SimulatedPhone {
  std::unique_ptr<wireguard::Device> device;
  wireguard::PeerHandle gateway;
  std::vector<ByteVector> received;
  Endpoint endpoint, gateway_endpoint;
};

class PolicyRoutes : public NodeTest {
 protected:
  // A TCP segment of the connection from `client` to port 443 of `server`.
  struct Probe {
    Address client, server;
    std::uint16_t port = 0;

    ByteVector packet(bool is_reply) const {
      using namespace dataplane::testing;
      ByteVector out = make_packet({.source = is_reply ? server : client,
                                    .destination = is_reply ? client : server,
                                    .flags = std::uint8_t(is_reply ? 0x12 : 0x02)});
      put_u16(out, is_reply ? 22 : 20, port);
      put_u16(out, is_reply ? 20 : 22, 443);
      return out;
    }
  };

  void SetUp() override {
    NodeTest::SetUp();
    nodes_["hub"] = hub_;
    for (const char* name : {"paris", "rome", "laptop"}) nodes_[name] = join_and_start(name);
    pass(3s);
    add_phone("phone", "hub");
    add_phone("tablet", "hub");
    add_phone("pc", "rome");
    for (const char* name : {"paris", "rome"}) tag(name, "router");
    for (const char* name : {"laptop", "phone"}) tag(name, "staff");
    pass(3s);
  }
  void pass(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Node& at(const std::string& name) { return *nodes_.at(name)->node; }
  void tag(const std::string& name, const std::string& role) {
    ASSERT_TRUE(at("hub").admin().tag(wire_.now(), name, {{"role", role}}, {}));
  }
  acl::Principal principal(const std::string& text, const std::string& observer = "hub") {
    return at(observer).access().find_principal(text).value();
  }
  Address address_of(const std::string& text) { return principal(text).addresses.front(); }
  TrafficVerdict verdict(const std::string& from, const std::string& to,
                         const std::string& observer = "hub") {
    return check_reachability(at(observer), principal(from, observer), principal(to, observer),
                              kHttps);
  }

  void add_phone(const std::string& name, const std::string& gateway) {
    SimulatedPhone* phone = &phones_[name];
    phone->device = std::make_unique<wireguard::Device>(wireguard::Config(),
                                                        crypto::SessionSecret::generate(rng_),
                                                        rng_.fork("phone"), wire_.now(), wall());
    phone->endpoint = next_endpoint();
    phone->gateway_endpoint = nodes_.at(gateway)->host->endpoint;
    ASSERT_TRUE(at("hub").admin().add_wg_client(
        wire_.now(), {name, phone->device->public_key(), at(gateway).self().id}));
    pass(1s);
    wireguard::PeerConfig config;
    config.persistent_keepalive = 25s;
    phone->gateway =
        phone->device->add_peer(wire_.now(), at(gateway).self().session_key, std::move(config))
            .value();
    phone->device->set_endpoint(wire_.now(), phone->gateway, kSocket, phone->gateway_endpoint);
    phone->device->start_handshake(wire_.now(), phone->gateway);
    const auto host = std::make_shared<TestHost>();
    host->endpoint = phone->endpoint;
    host->receive = [phone](Instant now, const Endpoint& from, Bytes bytes) {
      const auto opened = phone->device->open(now, kSocket, from, bytes);
      if (opened) phone->received.push_back(to_vector(opened->plaintext));
    };
    host->timeout = [phone](Instant now) { phone->device->handle_timeout(now); };
    host->pump = [this, phone](Instant now) {
      Wire::Slot sink{wire_, phone->endpoint};
      return drain(*phone->device, now, sink, [](const auto&) {});
    };
    wire_.add(host);
  }

  // Like the daemon, each node accepts the routes that the policy assigns to it.
  void apply(const acl::NetworkPolicy& policy) {
    const auto applied = at("hub").admin().apply_policy(wire_.now(), policy, 0s);
    ASSERT_TRUE(applied) << applied.error().text;
    pass(2s);
    for (const auto& [name, node] : nodes_) {
      at(name).routes().set_policy(
          wire_.now(), {.advertised = advertised_[name],
                        .accept = without_advertised(at(name).access().network().assigned_routes(),
                                                     advertised_[name])});
    }
    pass(3s);
  }

  // --- Packets

  void send(const std::string& sender, const ByteVector& packet) {
    if (nodes_.contains(sender)) return at(sender).handle_tun_packet(wire_.now(), packet);
    SimulatedPhone& phone = phones_.at(sender);
    std::array<std::byte, 2048> sealed;
    const auto size = phone.device->seal(wire_.now(), phone.gateway, packet, sealed);
    ASSERT_TRUE(size) << sender;
    wire_.send(phone.endpoint, phone.gateway_endpoint, ConstBytes(sealed).first(*size));
  }
  bool has_subnet(const std::string& node, const Address& host) {
    return std::ranges::any_of(advertised_[node], [&](const Prefix& range) {
      return !is_exit(range) && range.contains(host);
    });
  }
  bool is_exit_node(const std::string& node) {
    return std::ranges::any_of(advertised_[node], is_exit);
  }
  // What the daemon's firewall does with a packet from the tunnel.
  bool host_accepts(const std::string& node, const Address& to) {
    if (to == at(node).self().addresses.front() || has_subnet(node, to)) return true;
    return is_exit_node(node) && is_public(to) && !at(node).routes().has_route(to);
  }
  // Waits for the packets in flight, and returns where each has left the tunnel.
  std::map<ByteVector, std::string> collect() {
    pass(2s);
    std::map<ByteVector, std::string> out;
    for (const auto& [name, node] : nodes_) {
      for (const Event& event : std::exchange(node->events, {})) {
        const auto* packet = std::get_if<TunPacket>(&event);
        if (packet && host_accepts(name, dataplane::IpPacket::parse(packet->bytes)->destination))
          out[packet->bytes] = name;
      }
    }
    for (auto& [name, phone] : phones_) {
      for (const ByteVector& padded : std::exchange(phone.received, {})) {
        if (const auto ip = dataplane::IpPacket::parse(padded))
          out[to_vector(ConstBytes(padded).first(ip->size))] = name;
      }
    }
    return out;
  }
  // `from` is a member, or a host that sends through each router of its subnet.
  Probe start_probe(const std::string& from, const std::string& to) {
    const Probe probe{address_of(from), address_of(to), ++last_port_};
    if (!Address::parse(from)) send(from, probe.packet(false));
    for (const auto& [name, node] : nodes_) {
      if (has_subnet(name, probe.client)) send(name, probe.packet(false));
    }
    return probe;
  }
  // For each probe, where it left the tunnel. Empty unless the reply also came back.
  std::vector<std::string> finish(const std::vector<Probe>& probes) {
    auto requests = collect();
    for (const Probe& probe : probes) {
      if (requests.contains(probe.packet(false)))
        send(requests.at(probe.packet(false)), probe.packet(true));
    }
    const auto replies = collect();
    std::vector<std::string> out;
    for (const Probe& probe : probes)
      out.push_back(replies.contains(probe.packet(true)) ? requests[probe.packet(false)] : "");
    return out;
  }
  std::string connects_at(const std::string& from, const std::string& to) {
    return finish({start_probe(from, to)}).front();
  }

  std::map<std::string, std::shared_ptr<TestNode>> nodes_;
  std::map<std::string, SimulatedPhone> phones_;
  std::map<std::string, std::vector<Prefix>> advertised_;
  std::uint16_t last_port_ = 1024;
};

TEST_F(PolicyRoutes, ClientsRouteServesNeitherItsGatewayNorOtherClients) {
  advertised_ = {{"paris", {kParis}}};
  apply({.routes = {{selectors_of({"phone"}), {kParis}, selectors_of({"paris"})}}});
  EXPECT_EQ(connects_at("phone", "192.168.7.9"), "paris");
  EXPECT_EQ(connects_at("192.168.7.9", "phone"), "phone");
  for (const char* other : {"hub", "tablet"}) {
    const Probe outbound = start_probe(other, "192.168.7.9");
    const Probe inbound = start_probe("192.168.7.9", other);
    const auto arrived = collect();
    EXPECT_FALSE(arrived.contains(outbound.packet(false))) << other;
    EXPECT_FALSE(arrived.contains(inbound.packet(false))) << other;
  }
  const ByteVector forged = Probe{address_of("phone"), host_at("192.168.7.9"), 1}.packet(false);
  for (const char* forger : {"hub", "tablet"}) send(forger, forged);
  EXPECT_FALSE(collect().contains(forged));

  tag("tablet", "staff");
  apply({.routes = {{selectors_of({"role=staff"}), {kParis}, selectors_of({"paris"})}}});
  tag("phone", "guest");
  pass(2s);
  EXPECT_EQ(connects_at("tablet", "192.168.7.9"), "paris");
  EXPECT_EQ(connects_at("phone", "192.168.7.9"), "");
}

TEST_F(PolicyRoutes, ClientIsNotOnItsGatewaysLan) {
  advertised_ = {{"paris", {kParis}}};
  apply({.rules = {{selectors_of({"phone"}), selectors_of({kParis.text()}), {kHttps}}},
         .routes = {{selectors_of({"phone"}), {kParis}, selectors_of({"paris"})}}});
  at("hub").routes().set_policy(wire_.now(), {.local = {{kParis, "on eth0"}}});
  EXPECT_EQ(connects_at("phone", "192.168.7.9"), "paris");
}

TEST_F(PolicyRoutes, AssignedExitNodeHasNoFallbackToTheGateway) {
  const acl::NetworkPolicy policy{
      .routes = {{selectors_of({"phone"}), {kAllIpv4}, selectors_of({"paris"})}}};
  advertised_ = {{"paris", {kAllIpv4}}, {"hub", {kAllIpv4}}};
  apply(policy);
  EXPECT_EQ(connects_at("phone", "192.0.2.1"), "paris");
  EXPECT_EQ(connects_at("tablet", "192.0.2.1"), "hub");
  advertised_.erase("paris");
  apply(policy);
  EXPECT_EQ(connects_at("phone", "192.0.2.1"), "");
  EXPECT_EQ(connects_at("phone", "hub"), "hub");

  start_probe("phone", "192.0.2.1");
  const auto arrived = collect();
  ASSERT_EQ(arrived.size(), 1U);
  EXPECT_EQ(arrived.begin()->second, "phone");
  EXPECT_EQ(dataplane::IpPacket::parse(arrived.begin()->first)->protocol, 1) << "an ICMP error";
}

TEST_F(PolicyRoutes, GatewayFailsOverForItsClient) {
  advertised_ = {{"paris", {kParis}}, {"rome", {kParis}}};
  apply({.routes = {{selectors_of({"phone"}), {kParis}, selectors_of({"role=router"})}}});
  const std::string first = connects_at("phone", "192.168.7.9");
  ASSERT_NE(first, "");
  nodes_.at(first)->host->down = true;
  connects_at("phone", "192.168.7.9");
  EXPECT_EQ(connects_at("phone", "192.168.7.9"), first == "paris" ? "rome" : "paris");
}

TEST_F(PolicyRoutes, GatewaysOwnSubnetStaysOnTheForwardingThreads) {
  advertised_ = {{"hub", {kRome}}, {"paris", {kParis}}};
  apply({.routes = {
             {selectors_of({"*"}), {subnet("192.168.0.0/16")}, selectors_of({"hub", "paris"})}}});
  const dataplane::ForwardingTable table = at("hub").forwarding_table();
  EXPECT_FALSE(table.may_use_client_route(address_of("phone"), host_at("192.168.8.9")));
  EXPECT_TRUE(table.may_use_client_route(address_of("phone"), host_at("192.168.7.9")));
  EXPECT_TRUE(table.may_use_client_route(host_at("192.168.7.9"), address_of("phone")));
}

TEST_F(PolicyRoutes, GatewayFailsOverForItsClientsQueries) {
  advertised_ = {{"paris", {kParis}}, {"rome", {kParis}}};
  apply({.routes = {{selectors_of({"phone"}), {kParis}, selectors_of({"role=router"})}}});
  const auto router = [&] {
    return at("hub").routes().find_route(kParis.address, address_of("phone"))->second.current;
  };
  const Id first = router();
  nodes_.at(principal(first.text()).name)->host->down = true;
  at("hub").routes().record_use(wire_.now(), first);
  pass(5s);
  EXPECT_NE(router(), first);
}

TEST_F(PolicyRoutes, RouterRelaysOnlyTheQueriesThatTheClientCouldSend) {
  const Endpoint office{host_at("192.168.7.53"), 53}, other_host{host_at("192.168.7.9"), 53};
  const Endpoint elsewhere{host_at("192.168.8.53"), 53};
  const auto relays = [&](const std::string& gateway, const std::string& client,
                          const Endpoint& resolver, const std::vector<Endpoint>& split,
                          bool uses_tcp = false) {
    return may_relay_query(at("paris"), at(gateway).self().id,
                           {address_of(client), resolver, uses_tcp}, split);
  };
  advertised_ = {{"paris", {kParis, kAllIpv4}}, {"rome", {kRome}}};
  apply({.rules = {{selectors_of({"phone", "laptop"}),
                    selectors_of({kParis.text(), kRome.text()}),
                    {acl::Service::ip(acl::kUdp, 53)}},
                   {selectors_of({"tablet"}), selectors_of({"internet"}), {kHttps}}}});
  EXPECT_TRUE(relays("hub", "phone", office, {office}));
  EXPECT_FALSE(relays("rome", "phone", office, {office})) << "another node's client";
  EXPECT_FALSE(relays("laptop", "laptop", office, {office})) << "not a client";
  EXPECT_FALSE(relays("hub", "tablet", office, {office})) << "no rule";
  EXPECT_FALSE(relays("hub", "phone", office, {office}, true)) << "no rule for TCP";
  EXPECT_FALSE(relays("hub", "phone", other_host, {office})) << "not the name's resolver";
  EXPECT_FALSE(relays("hub", "phone", office, {})) << "not in a split domain";
  EXPECT_FALSE(relays("hub", "phone", elsewhere, {elsewhere})) << "another router's subnet";

  const Endpoint exit{address_of("paris"), kOverlayDnsPort};
  EXPECT_TRUE(relays("hub", "tablet", exit, {}));
  EXPECT_FALSE(relays("hub", "tablet", exit, {office})) << "would leak a split domain's name";
  EXPECT_FALSE(relays("hub", "phone", exit, {})) << "no rule for the internet";
  advertised_["paris"] = {kParis};
  apply({});
  EXPECT_TRUE(relays("hub", "tablet", office, {office}));
  EXPECT_FALSE(relays("hub", "tablet", exit, {})) << "not an exit node";
}

TEST_F(PolicyRoutes, VerdictNamesARangeThatARoutersOwnOneHides) {
  const Prefix wide = subnet("192.168.0.0/16");
  advertised_ = {{"paris", {wide}}, {"rome", {kRome}}};
  apply({.routes = {{selectors_of({"*"}), {wide}, selectors_of({"role=router"})}}});
  EXPECT_EQ(connects_at("192.168.7.9", "192.168.8.9"), "");
  for (const TrafficVerdict& answer :
       {verdict("192.168.7.9", "192.168.8.9"), verdict("192.168.8.9", "192.168.7.9"),
        verdict("paris", "192.168.8.9")}) {
    EXPECT_THAT(answer.route_problem, ::testing::HasSubstr("it ignores 192.168.8.0/24"));
  }
  EXPECT_TRUE(verdict("paris", "192.168.7.9").is_reachable());
}

TEST(ClientRoutes, SubnetOfAnUnknownRouterDoesNotGoToAnExitNode) {
  const Id exit, office;
  RouteTable gateway;
  gateway.set_entries(exit, {{kAllIpv4, exit, true, {}}});
  gateway.commit([](const Id&) { return true; });
  ClientRoutes own;
  own.configure({.policy = {.accept = {{kParis, "paris"}}}, .via_gateway = {}});
  own.table().set_pending_subnets(office, {kParis});
  EXPECT_TRUE(own.find(gateway, host_at("192.168.7.9"))->second.all.empty());
  EXPECT_FALSE(own.find(gateway, host_at("192.0.2.1"))->second.all.empty());
}

TEST_F(PolicyRoutes, OneRouteConnectsTwoOffices) {
  advertised_ = {{"paris", {kParis}}, {"rome", {kRome}}};
  for (const auto& via : {selectors_of({"paris", "rome"}), selectors_of({"role=router"})}) {
    apply({.routes = {{selectors_of({"*"}), {kParis, kRome}, via}}});
    EXPECT_EQ(connects_at("192.168.7.9", "192.168.8.9"), "rome");
    EXPECT_EQ(connects_at("192.168.8.9", "192.168.7.9"), "paris");
  }
}

TEST_F(PolicyRoutes, ListsTheClientsWhoseExportDoesNotMatch) {
  using ::testing::ElementsAre;
  using ::testing::IsEmpty;
  const auto phone_must = [](std::vector<Prefix> add, std::vector<Prefix> remove) {
    using ::testing::Field;
    return ElementsAre(AllOf(Field(&StaleExport::name, "phone"), Field(&StaleExport::missing, add),
                             Field(&StaleExport::obsolete, remove)));
  };
  advertised_ = {{"paris", {kParis}}};
  const Prefix offices = subnet("192.168.0.0/16");
  const acl::NetworkPolicy none,
      policy{.routes = {{selectors_of({"role=staff"}), {offices}, selectors_of({"paris"})}}};
  apply(policy);
  EXPECT_THAT(stale_exports(at("hub"), none, policy), phone_must({offices}, {}));
  EXPECT_THAT(stale_exports(at("hub"), policy, policy), IsEmpty()) << "its export is unknown";

  EXPECT_TRUE(verdict("phone", "192.168.7.9").may_need_export);

  ASSERT_TRUE(at("hub").admin().raise_level(wire_.now()));
  const auto record_export = [&](std::vector<Prefix> ranges) {
    const WgClientList::Client& phone = *at("hub").clients().find("phone");
    std::ranges::copy(at("hub").local_endpoints().overlay(), std::back_inserter(ranges));
    ASSERT_TRUE(at("hub").admin().set_wg_profile(
        wire_.now(), {phone.id, phone.key, phone.gateway, {}, std::move(ranges)}));
    pass(1s);
  };
  record_export({});
  EXPECT_THAT(stale_exports(at("hub"), policy, policy), phone_must({offices}, {}));
  EXPECT_TRUE(verdict("phone", "192.168.7.9").needs_export);

  record_export({kParis});  // as 0.4 did
  EXPECT_THAT(stale_exports(at("hub"), policy, policy), IsEmpty());
  EXPECT_TRUE(verdict("phone", "192.168.7.9").is_reachable());
  EXPECT_THAT(stale_exports(at("hub"), policy, none), phone_must({}, {kParis}));
  advertised_["paris"].push_back(kRome);
  apply(policy);
  EXPECT_THAT(stale_exports(at("hub"), policy, policy), phone_must({offices}, {kParis}));
}

// A client that makes the listed changes has the ranges of a new export. That is never stale, and
// has no subnet that a wider range could replace.
TEST_F(PolicyRoutes, ListedChangesLeadToTheRangesOfAFreshExport) {
  ASSERT_TRUE(at("hub").admin().raise_level(wire_.now()));
  Rng random = Rng::from_seed(99);
  const auto some_ranges = [&](double chance) {
    std::vector<Prefix> out;
    for (const char* text : {"192.168.7.0/24", "192.168.8.0/24", "192.168.0.0/16", "192.168.8.0/21",
                             "10.0.0.0/8", "10.1.0.0/16", "fd07::/64"}) {
      if (random.chance(chance)) out.push_back(subnet(text));
    }
    return out;
  };
  const std::vector<Prefix> overlay = at("hub").local_endpoints().overlay();
  std::set<Prefix> file(overlay.begin(), overlay.end());
  const auto record_file = [&] {
    const WgClientList::Client& phone = *at("hub").clients().find("phone");
    ASSERT_TRUE(at("hub").admin().set_wg_profile(
        wire_.now(), {phone.id,
                      phone.key,
                      phone.gateway,
                      {},
                      {file.begin(), file.end()},
                      false,
                      records::WgGatewaySettings{.key = at("hub").self().session_key}}));
  };
  record_file();
  for (int step = 0; step < 300; ++step) {
    std::vector<Prefix> assigned = some_ranges(0.3);
    if (random.chance(0.1)) assigned.push_back(kAllIpv4);
    const acl::NetworkPolicy policy{
        .routes = {{selectors_of({"phone"}), assigned, selectors_of({"paris"})}}};
    OwnExport own{.ranges = some_ranges(0.2), .dns = {}};
    own.ranges.insert(own.ranges.end(), overlay.begin(), overlay.end());
    const auto changes = [&] {
      std::vector<StaleExport> all = stale_exports(at("hub"), policy, policy, &own);
      std::erase_if(all, [](const StaleExport& stale) { return stale.name != "phone"; });
      return all;
    };
    for (const StaleExport& stale : changes()) {
      for (const Prefix& range : stale.obsolete) ASSERT_EQ(file.erase(range), 1u) << step;
      file.insert(stale.missing.begin(), stale.missing.end());
    }
    const std::vector<Prefix> fresh =
        allowed_ips(at("hub"), own.ranges, assigned_ranges(at("hub"), policy, principal("phone")));
    ASSERT_EQ(file, std::set(fresh.begin(), fresh.end())) << step;
    for (const auto* ranges : {&assigned, &own.ranges}) {
      for (const Prefix& range : *ranges) ASSERT_TRUE(any_covers(fresh, range)) << step;
    }
    const auto has_paris = [](const Prefix& range) { return covers(range, kParis); };
    ASSERT_LE(std::ranges::count_if(fresh, has_paris), 1) << step;
    record_file();
    ASSERT_TRUE(changes().empty()) << step;
  }
}

class RandomPolicies : public PolicyRoutes {
 protected:
  template <class T>
  std::vector<T> some_of(const std::vector<T>& all, std::size_t count_max) {
    std::set<T> out;
    for (std::size_t n = 1 + random_.index(count_max); n > 0; --n)
      out.insert(all[random_.index(all.size())]);
    return {out.begin(), out.end()};
  }

  void advertise_at_random() {
    advertised_.clear();
    for (const char* router : {"hub", "paris", "rome"}) {
      if (random_.chance(0.8)) advertised_[router] = some_of(subnets_, 2);
      if (random_.chance(0.4)) advertised_[router].push_back(kAllIpv4);
    }
  }

  acl::NetworkPolicy random_policy() {
    std::vector<std::string> users = members_, routers{"hub", "paris", "rome"};
    users.insert(users.end(), {"*", "*", "role=staff", "role=router"});
    acl::NetworkPolicy out;
    // Only one exit node, since two with different subnets would make the outcome a matter of
    // chance.
    if (random_.chance(0.5)) {
      out.routes.push_back(
          {selectors_of(some_of(users, 3)), {kAllIpv4}, selectors_of(some_of(routers, 1))});
    }
    routers.emplace_back("role=router");
    for (std::size_t n = 1 + random_.index(3); n > 0; --n) {
      out.routes.push_back({selectors_of(some_of(users, 3)), some_of(subnets_, 3),
                            selectors_of(some_of(routers, 2))});
    }
    std::vector<std::string> ends = users;
    ends.insert(ends.end(), {"internet", "0.0.0.0/0"});
    for (const Prefix& range : subnets_) ends.push_back(range.text());
    for (std::size_t n = random_.index(5); n > 0; --n) {
      out.rules.push_back({selectors_of(some_of(ends, 4)),
                           selectors_of(some_of(ends, 4)),
                           {random_.chance(0.8) ? kHttps : acl::Service::ip(acl::kTcp, 22)}});
    }
    return out;
  }

  // Packets that stay on one router never reach a node. Between two subnets with several routers,
  // the outcome depends on which ones happen to be chosen.
  bool can_probe(const std::string& from, const std::string& to) {
    const auto source = Address::parse(from), target = Address::parse(to);
    int source_routers = 0, target_routers = 0;
    for (const auto& [name, node] : nodes_) {
      const bool has_source = source && has_subnet(name, *source);
      const bool has_target = target && has_subnet(name, *target);
      if (has_source && (to == name || has_target || (target && is_exit_node(name)))) return false;
      if (from == name && target && (has_target || is_exit_node(name))) return false;
      source_routers += has_source;
      target_routers += has_target;
    }
    return from != to && (!source || !target || std::max(source_routers, target_routers) <= 1);
  }

  // The probes pass only the control thread. The forwarding threads have the gateway's own routes,
  // so they must pass on every packet for which a client's route differs.
  void check_forwarding_threads(const std::string& gateway, const std::string& client) {
    const dataplane::ForwardingTable table = at(gateway).forwarding_table();
    const RouteSelector& routes = at(gateway).routes();
    const Address own = address_of(client);
    for (const std::string& text : hosts_) {
      const Address host = host_at(text);
      if (routes.find_route(host, own) == routes.find_route(host)) continue;
      EXPECT_TRUE(table.may_use_client_route(own, host)) << client << " to " << text;
      EXPECT_TRUE(table.may_use_client_route(host, own)) << text << " to " << client;
    }
  }

  Rng random_ = Rng::from_seed(85);
  const std::vector<std::string> members_{"hub",   "paris",  "rome", "laptop",
                                          "phone", "tablet", "pc"};
  const std::vector<std::string> hosts_{"192.168.7.9", "192.168.8.9", "192.168.9.9", "198.18.0.9",
                                        "192.0.2.1"};
  const std::vector<Prefix> subnets_{kParis, kRome, subnet("192.168.0.0/16"),
                                     subnet("198.18.0.0/24")};
};

TEST_F(RandomPolicies, VerdictsMatchThePackets) {
  std::vector<std::string> ends = members_;
  ends.insert(ends.end(), hosts_.begin(), hosts_.end());
  std::map<std::string, int> seen;
  for (int round = 0; round < sweep_size(12, 60); ++round) {
    advertise_at_random();
    const acl::NetworkPolicy policy = random_policy();
    apply(policy);
    std::string setup = acl::policy_diff({}, policy);
    for (const auto& [router, ranges] : advertised_) {
      for (const Prefix& range : ranges) setup += router + " advertises " + range.text() + "\n";
    }
    SCOPED_TRACE("round " + std::to_string(round) + "\n" + setup);
    check_forwarding_threads("hub", "phone");
    check_forwarding_threads("rome", "pc");

    std::vector<std::pair<std::string, std::string>> pairs;
    std::vector<Probe> probes;
    for (const std::string& from : ends) {
      for (const std::string& to : ends) {
        if (!can_probe(from, to)) continue;
        pairs.emplace_back(from, to);
        probes.push_back(start_probe(from, to));
      }
    }
    const std::vector<std::string> outcomes = finish(probes);
    for (std::size_t i = 0; i < pairs.size(); ++i) {
      const auto& [from, to] = pairs[i];
      for (const char* observer : {"hub", "laptop"}) {
        const TrafficVerdict answer = verdict(from, to, observer);
        ASSERT_EQ(answer.is_reachable(), !outcomes[i].empty())
            << from << " to " << to << ", according to " << observer << ": " << answer.route_problem
            << "; " << answer.denial;
        ++seen[!answer.denial.empty() ? "denied" : answer.is_reachable() ? "reached" : "no route"];
        if (!answer.is_reachable() || !Address::parse(to)) continue;
        ASSERT_THAT(answer.routers, ::testing::Contains(at(outcomes[i]).self().id))
            << from << " to " << to;
        if (answer.gateway && answer.routers.front() != answer.gateway) ++seen["routed client"];
      }
    }
  }
  for (const char* outcome : {"denied", "reached", "no route", "routed client"})
    EXPECT_GT(seen[outcome], 10) << outcome;
}

}  // namespace
}  // namespace ginnel::node

// What a network's routers cost a node when it joins, and when one of them changes. The tests count
// operations; the benchmarks also print the CPU time:
//
//   node_routers_test --gtest_also_run_disabled_tests --gtest_filter='*.DISABLED_*'
#include <cstdio>
#include <ctime>

#include "base/internet.h"
#include "base/testing/sweep.h"
#include "crypto/testing/allocations.h"
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/forgery.h"
#include "node/testing/network.h"
#include "proto/acl/testing/rules.h"

namespace {
std::uint64_t verifications = 0;
}  // namespace

extern "C" {
int __real_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key);
int __wrap_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key) {
  ++verifications;
  return __real_crypto_sign_ed25519_verify_detached(signature, message, size, key);
}
}

namespace ginnel::node {
namespace {

struct Cost {
  std::uint64_t signatures = 0;
  std::uint64_t allocations = 0;  // a measure of all other work
  std::clock_t cpu = 0;
  std::size_t records = 0, ranges = 0;  // that the node ends up with
};

// Adds the work that is done during its lifetime to a Cost.
class CostMeter {
 public:
  explicit CostMeter(Cost& total) : total_(total) {}
  ~CostMeter() {
    total_.signatures += verifications - start_.signatures;
    total_.allocations += ginnel::testing::allocations() - start_.allocations;
    total_.cpu += std::clock() - start_.cpu;
  }

 private:
  Cost& total_;
  const Cost start_{verifications, ginnel::testing::allocations(), std::clock()};
};

template <class Function>
void meter(Function& function, Cost& total) {
  function = [inner = function, &total](auto... arguments) {
    const CostMeter running(total);
    return inner(arguments...);
  };
}

class ManyRouters : public NodeTest {
 protected:
  ManyRouters() { watch_limit_ = 8; }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }

  // Gives the hub the records and directory entries of routers that share a new token.
  void add_routers(std::uint32_t count) {
    Node& hub = *hub_->node;
    const InviteOptions options{.uses = count, .tags = {{"role", "router"}}};
    const wire::Token token = *wire::parse_token(hub.admin().invite(wire_.now(), options).value());
    const std::vector<records::RecordPtr> chain = records::parse_records(token.records);
    last_token_ = records::short_id(chain[1]->hash);
    const records::Header header = forgery::header_at(wall());
    while (count-- > 0) {
      const std::string name = "r" + std::to_string(++routers_);
      LocalIdentity router = make_identity(Role::kPeer, identity_.network, rng_);
      const records::Lease lease{
          .enrollment = records::sign_enrollment(*chain[1], token.secret, router.identity, name),
          .ipv4 = Address::v4(kOverlay.address.v4_value() + routers_),
          .expiry = records::kSecondsMax};
      const records::Certificate certificate{
          {chain[0], chain[1], forgery::sign(identity_, header, lease)},
          crypto::derive_public_key(router.session),
          1,
          name};
      router.chain = records::sign_certificate(certificate, router.identity);
      const Prefix range = subnet(routers_);
      hub.replication().merge(
          std::array{certificate.lease,
                     forgery::sign(router, header, records::Routes{router.chain, {{range}}})});
      const PeerRecord record =
          TrustStore(router.network).describe(certificate, SharedBytes(router.chain));
      directory::Server& server = hub.registrar()->directory();
      server.publish(wire_.now(), record.id, {record.chain, {}, 1000 + routers_, keys_of(record)});
      server.handle_profile(wire_.now(), record.id, encode(directory::Profile{.is_global = true}));
      last_router_ = std::move(router);
    }
  }
  static Prefix subnet(std::uint32_t number) {
    return Prefix::make(Address::v4(Address::v4(172, 16, 0, 0).v4_value() + (number << 8)),
                        96 + 24);
  }

  // Starts a node that maintains a forwarding table, as a daemon does.
  std::shared_ptr<TestNode> start_with_table(const std::string& name) {
    auto [config, identity] = enroll(name);
    config.forwarding_threads = true;
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }

  // What it costs a node that accepts all routers when one of them moves to another subnet.
  Cost change_one_router() {
    const auto host = start_with_table("n" + std::to_string(last_host_));
    Node& node = *host->node;
    node.access().set_local_rules({acl::testing::rule("*", "*", "*")});
    node.routes().set_policy(wire_.now(), {.accept = {{std::nullopt, "role=router"}}});
    run_for(20s);
    wire_.remove(host->host->endpoint.address);
    node.handle_timeout(wire_.now());
    (void)node.update_forwarding_table();

    const Prefix moved = subnet(4000);
    const records::RecordPtr record =
        forgery::sign(last_router_, {UINT64_MAX - 1, records::to_seconds(wall())},
                      records::Routes{last_router_.chain, {{moved}}});
    Cost out{.ranges = node.routes().ranges().size()};
    {
      const CostMeter running(out);
      node.replication().merge(std::array{record});
      node.handle_timeout(wire_.now());
      const dataplane::ForwardingTable table = node.update_forwarding_table();
      EXPECT_TRUE(table.route(moved.address));
      EXPECT_FALSE(table.route(subnet(routers_).address));
    }
    return out;
  }

  Cost join_accepting(const std::string& via) {
    const auto host = join_and_start("n" + std::to_string(last_host_));
    host->node->routes().set_policy(wire_.now(), {.accept = {{std::nullopt, via}}});
    Cost out;
    meter(host->host->receive, out);
    meter(host->host->timeout, out);
    meter(host->host->pump, out);
    run_for(20s);
    wire_.remove(host->host->endpoint.address);
    out.records = host->node->authority().set().select(records::kind_of<records::Routes>()).size();
    out.ranges = host->node->routes().ranges().size();
    return out;
  }

  void print_cost(const char* via) {
    const Cost cost = join_accepting(via);
    std::printf("via %s: %zu records, %zu routes, %s signatures, %s allocations, %.3f s of CPU\n",
                via, cost.records, cost.ranges, std::to_string(cost.signatures).c_str(),
                std::to_string(cost.allocations).c_str(),
                static_cast<double>(cost.cpu) / CLOCKS_PER_SEC);
  }

  std::uint32_t routers_ = 0;
  std::string last_token_;
  LocalIdentity last_router_;
};

TEST_F(ManyRouters, EachCostsThreeSignaturesAndConstantWork) {
  const Cost none = join_accepting("r1");
  add_routers(50);
  const Cost few = join_accepting("r1");
  add_routers(150);
  const Cost many = join_accepting("r1");
  ASSERT_EQ(many.records, 200u);
  ASSERT_EQ(many.ranges, 1u);
  EXPECT_LE(many.signatures - few.signatures, 3u * 150 + 1) << "and one for the token";
  EXPECT_LE((many.allocations - few.allocations) / 150,
            (few.allocations - none.allocations) / 50 * 5 / 4);
  EXPECT_EQ(join_accepting("role=router").ranges, 200u) << "although they exceed the watch limit";
}

TEST_F(ManyRouters, ChangeOfOneCostsTheSameAmongFewAndMany) {
  add_routers(20);
  const Cost few = change_one_router();
  add_routers(180);
  const Cost many = change_one_router();
  ASSERT_EQ(few.ranges, 20u);
  ASSERT_EQ(many.ranges, 200u);
  EXPECT_EQ(many.signatures, few.signatures);
  EXPECT_LE(many.allocations, few.allocations + 30) << "trees and arrays grow logarithmically";
}

TEST_F(ManyRouters, FormerMembersCostNothing) {
  add_routers(20);
  ASSERT_TRUE(hub_->node->admin().cancel_invite(wire_.now(), last_token_, true));
  EXPECT_EQ(join_accepting("r1").records, 0u);
}

TEST_F(ManyRouters, DISABLED_BenchmarkWithOneToken) {
  add_routers(1000);
  print_cost("r1");
  print_cost("role=router");
  ASSERT_TRUE(hub_->node->admin().cancel_invite(wire_.now(), last_token_, true));
  print_cost("r1");
}

TEST_F(ManyRouters, DISABLED_BenchmarkWithATokenEach) {
  for (int i = 0; i < 1000; ++i) add_routers(1);
  print_cost("r1");
  print_cost("role=router");
}

TEST_F(ManyRouters, DISABLED_BenchmarkOfOneChange) {
  for (const std::uint32_t count : {100u, 900u}) {
    add_routers(count);
    const Cost cost = change_one_router();
    std::printf("among %zu routers: %s allocations, %.2f ms of CPU\n", cost.ranges,
                std::to_string(cost.allocations).c_str(),
                1000 * static_cast<double>(cost.cpu) / CLOCKS_PER_SEC);
  }
}

// --- Incremental updates against a full computation

class RandomRoutes : public ManyRouters, public ::testing::WithParamInterface<int> {
 protected:
  static constexpr std::array kRanges{
      "10.0.0.0/8",    "10.1.0.0/16", "10.1.2.0/24", "10.1.2.3/32", "192.168.7.0/24",
      "198.41.0.0/24", "0.0.0.0/0",   "::/0",        "fd00::/8",    "fd00:1::/32"};
  static constexpr std::array kNames{"a", "b", "c", "d", "e"};

  void SetUp() override {
    watch_limit_ = GetParam() % 2 == 0 ? 0 : 256;
    NodeTest::SetUp();
    alice_ = start_with_table("alice");
    alice_->node->access().set_local_rules({acl::testing::rule("*", "*", "*")});
    for (const char* name : {"a", "b", "c", "d"}) hosts_.push_back(join_and_start(name));
  }
  Node& alice() const { return *alice_->node; }
  auto pick(const auto& list) { return list[random_.index(list.size())]; }
  Prefix any_range() { return *Prefix::parse(pick(kRanges)); }

  RoutePolicy any_policy() {
    RoutePolicy out;
    for (auto count = 1 + random_.below(5); count > 0; --count) {
      const std::array<std::string, 3> selectors{pick(kNames), "role=router",
                                                 pick(hosts_)->identity.id().text()};
      out.accept.push_back(
          {random_.chance(0.4) ? std::nullopt : std::optional(any_range()), pick(selectors)});
    }
    return out;
  }

  // An admin's command may fail, as when the name is taken.
  void change_something() {
    const Instant now = wire_.now();
    Administration& admin = hub_->node->admin();
    const std::shared_ptr<TestNode> host = pick(hosts_);
    const Id id = host->identity.id();
    RoutePolicy policy = alice().routes().policy();
    switch (random_.below(16)) {
      case 0: policy.accept = any_policy().accept; break;
      case 1: policy.local = {{any_range(), "on eth0"}}; break;
      case 2: return void(admin.tag(now, id.text(), {{"role", "router"}}, {}));
      case 3: return void(admin.tag(now, id.text(), {}, {"role"}));
      case 4: return void(admin.rename(now, id.text(), pick(kNames)));
      case 5: host->host->down = !host->host->down; break;
      case 6:
        allow_ = random_.chance(0.7) ? std::nullopt : std::optional(std::vector{id});
        return alice().set_allowed(now, allow_);
      case 7: {
        const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
        return void(admin.add_wg_client(now, {"phone" + std::to_string(++serial_), key, id}));
      }
      case 8:
        ASSERT_TRUE(admin.revoke(now, id.text()));
        host->host->down = true;
        std::erase(hosts_, host);
        return hosts_.push_back(join_and_start("new" + std::to_string(++serial_)));
      case 9: return void(alice().resolve(id.text()));  // starts a lookup
      case 10: return run_for(70s);                     // evicts the routers that are not watched
      default:
        const std::set<Prefix> ranges{any_range(), any_range(), any_range()};
        return host->node->routes().set_policy(
            now, {.advertised = {std::next(ranges.begin(), random_.chance(0.3)), ranges.end()}});
    }
    alice().routes().set_policy(now, std::move(policy));
  }

  std::vector<RouteEntry> compute_entries() const {
    const RouteSelector& routes = alice().routes();
    std::vector<RouteEntry> out;
    for (const auto& entry : alice().directory().peers()) {
      const Id& id = entry.first;
      const records::RecordPtr record = alice().authority().current<records::Routes>(id);
      if (!record || (allow_ && std::ranges::count(*allow_, id) == 0)) continue;
      const auto selects = [&](const AcceptRule& rule) { return routes.selects(rule, id); };
      for (const Prefix& range : record->as<records::Routes>().advertisement.routes)
        out.push_back(
            {range, id, routes.policy().accepts(range, selects), routes.find_conflict(range)});
    }
    return out;
  }

  std::map<Prefix, std::vector<Id>> compute_ranges(const std::vector<RouteEntry>& entries) const {
    std::map<Prefix, std::vector<Id>> out;
    std::vector<Prefix> routed;
    for (const RouteEntry& entry : entries) {
      if (!entry.is_accepted || entry.conflict) continue;
      out[entry.range].push_back(entry.router);
      routed.push_back(entry.range);
    }
    std::vector<Prefix> local{kOverlay, Prefix::make(alice().self().addresses.back(), 48)};
    for (const LocalRange& entry : alice().routes().policy().local) local.push_back(entry.range);
    for (const Prefix& range : local) {
      if (any_covers(routed, range)) out[range] = {};
    }
    for (const auto& [name, client] : alice().clients().all()) {
      for (const Address& address : client.addresses) out[Prefix::host(address)] = {client.gateway};
    }
    return out;
  }

  void expect_same_routes() const {
    const RouteSelector& routes = alice().routes();
    const std::vector<RouteEntry> entries = compute_entries();
    ASSERT_TRUE(std::ranges::equal(routes.entries(), entries));
    std::map<Prefix, std::vector<Id>> ranges;
    for (const auto& [range, routers] : routes.ranges()) {
      ranges[range] = routers.all;
      ASSERT_TRUE(routers.all.empty() || std::ranges::count(routers.all, routers.current) == 1);
    }
    ASSERT_TRUE(ranges == compute_ranges(entries));
  }

  void expect_same_table() const {
    const dataplane::ForwardingTable table = alice().update_forwarding_table();
    const dataplane::ForwardingTable rebuilt = alice().forwarding_table();
    ASSERT_TRUE(table == rebuilt);
    for (const char* text : {"10.9.9.9", "10.1.9.9", "10.1.2.9", "10.1.2.3", "192.168.7.9",
                             "198.41.0.9", "9.9.9.9", "2600::1", "fd00:2::1", "fd00:1::1"}) {
      SCOPED_TRACE(text);
      const Address address = *Address::parse(text);
      ASSERT_EQ(table.route(address) != nullptr, rebuilt.route(address) != nullptr);
      ASSERT_EQ(table.route(address) != nullptr, alice().routes().has_route(address));
      const bool is_in_subnet = std::ranges::any_of(compute_entries(), [&](const RouteEntry& x) {
        return x.is_accepted && !is_exit(x.range) && x.range.contains(address);
      });
      ASSERT_EQ(table.gate()->filter.host().is_internet(address),
                is_public(address) && !is_in_subnet);
    }
  }

  Rng random_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  std::shared_ptr<TestNode> alice_;
  std::vector<std::shared_ptr<TestNode>> hosts_;
  std::optional<std::vector<Id>> allow_;
  int serial_ = 0;
};

TEST_P(RandomRoutes, IncrementalUpdatesEqualAFullComputation) {
  alice().routes().set_policy(wire_.now(), any_policy());
  int steps_with_routes = 0;
  for (int step = 0; step < 100; ++step) {
    SCOPED_TRACE(step);
    for (auto count = 1 + random_.below(3); count > 0; --count) change_something();
    run_for(2s);
    ASSERT_NO_FATAL_FAILURE(expect_same_routes());
    ASSERT_NO_FATAL_FAILURE(expect_same_table());
    steps_with_routes += std::ranges::any_of(compute_entries(), &RouteEntry::is_accepted);
  }
  EXPECT_GT(steps_with_routes, 0);
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomRoutes, ::testing::Range(0, sweep_size(2, 10)));

}  // namespace
}  // namespace ginnel::node

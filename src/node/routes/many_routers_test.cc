// What a network's routers cost a node that joins it. The tests count operations; the benchmark
// also prints the CPU time:
//
//   node_routers_test --gtest_also_run_disabled_tests --gtest_filter='*.DISABLED_*'
#include <cstdio>
#include <ctime>

#include "crypto/testing/allocations.h"
#include "node/testing/forgery.h"
#include "node/testing/network.h"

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
      const Prefix range =
          Prefix::host(Address::v4(Address::v4(172, 16, 0, 0).v4_value() + routers_));
      hub.replication().merge(
          std::array{certificate.lease,
                     forgery::sign(router, header, records::Routes{router.chain, {{range}}})});
      const PeerRecord record =
          TrustStore(router.network).describe(certificate, SharedBytes(router.chain));
      directory::Server& server = hub.hub().directory();
      server.publish(wire_.now(), record.id, {record.chain, {}, 1000 + routers_, keys_of(record)});
      server.handle_profile(wire_.now(), record.id, encode(directory::Profile{.is_global = true}));
    }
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

}  // namespace
}  // namespace ginnel::node

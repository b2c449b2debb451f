#include "proto/port_search/plan.h"

#include <gtest/gtest.h>

#include <set>

namespace ginnel::port_search {
namespace {

using enum wire::PortPattern::Allocation;

Endpoint at_port(int port) { return {Address::v4(192, 0, 2, 1), static_cast<std::uint16_t>(port)}; }

std::vector<Flow> flows_for(const PlanInput& input) {
  Rng rng = Rng::from_seed(1);
  return plan_flows(input, rng);
}

TEST(PortPlan, InfersStepDespiteOtherFlows) {
  const auto infer = [](int a, int b, int c) {
    return infer_pattern(std::array{at_port(a), at_port(b), at_port(c)});
  };
  EXPECT_EQ(infer(5000, 5001, 5002), (wire::PortPattern{kSequential, 1, at_port(5002)}));
  EXPECT_EQ(infer(5000, 5004, 5010).step, 2);
  EXPECT_EQ(infer(5000, 4999, 4990).step, -1);
  EXPECT_EQ(infer(5000, 5002, 5001).allocation, kRandom);
  EXPECT_EQ(infer(5000, 5000, 5000).allocation, kRandom);
  EXPECT_EQ(infer(5000, 15'000, 25'000).allocation, kRandom);
}

TEST(PortPlan, ScansDistinctUnprivilegedPorts) {
  for (const wire::PortPattern& remote : {wire::PortPattern{kRandom, 0, at_port(5000)},
                                          {kSequential, 1, at_port(65'530)},
                                          {kSequential, -1, at_port(1030)}}) {
    const auto flows = flows_for({Side::kScanner, {}, remote});
    std::set<int> ports;
    for (const Flow& flow : flows) ports.insert(flow.remote.port);
    ASSERT_GE(ports.size(), 512u);
    EXPECT_EQ(ports.size(), flows.size());
    EXPECT_GE(*ports.begin(), 1024);
  }
}

TEST(PortPlan, SparesLocalNetworksAndWellKnownPorts) {
  const wire::PortPattern random{kRandom, 0, at_port(5000)};
  for (const char* text : {"192.168.1.1:5000", "100.64.0.1:5000", "127.0.0.1:5000",
                           "169.254.169.254:5000", "[2001:db8::1]:5000", "192.0.2.1:53"}) {
    const Endpoint target = Endpoint::parse(text).value();
    EXPECT_TRUE(flows_for({Side::kScanner, {}, {kRandom, 0, target}}).empty()) << text;
    EXPECT_TRUE(flows_for({Side::kOpener, random, {kFixed, 0, target}}).empty()) << text;
  }
}

TEST(PortPlan, SequentialNatsMeetDespiteDrift) {
  const wire::PortPattern one{kSequential, 2, at_port(5000)}, other{kSequential, -1, at_port(9000)};
  const auto opened = flows_for({Side::kOpener, one, other});
  const auto scanned = flows_for({Side::kScanner, other, one});
  for (int a = 0; a < 32; ++a) {
    for (int b = 0; b < 32; ++b) {
      std::set<std::pair<int, int>> holes;
      int port = 5000 + 2 * a;
      for (const Flow& flow : opened) holes.emplace(port += 2, flow.remote.port);
      port = 9000 - b;
      std::size_t hits = 0;
      for (const Flow& flow : scanned) hits += holes.count({flow.remote.port, --port});
      EXPECT_EQ(hits, 1u) << a << " " << b;
    }
  }
}

TEST(PortPlan, RandomPortsNeedAFixedPeer) {
  const wire::PortPattern random{kRandom, 0, at_port(5000)};
  const wire::PortPattern sequential{kSequential, 1, at_port(5000)};
  for (const Side side : {Side::kOpener, Side::kScanner}) {
    EXPECT_TRUE(flows_for({side, random, random}).empty());
    EXPECT_TRUE(flows_for({side, random, sequential}).empty());
    EXPECT_TRUE(flows_for({side, sequential, random}).empty());
  }
}

}  // namespace
}  // namespace ginnel::port_search

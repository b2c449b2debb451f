#include "proto/repair/coded_flows.h"

#include <gtest/gtest.h>

namespace ginnel::repair {
namespace {

// Each code has a window of its own. Flows in turn that took it from each other would never have
// one, and all the time would go into making them.
TEST(CodedFlows, ManyFlowsDoNotTakeTheCodeFromEachOther) {
  CodedFlows flows;
  const ByteVector packet(1000);
  for (std::uint32_t place = 1; place < 200; ++place) {
    for (std::uint16_t flow = 1; flow <= 3 * CodedFlows::kFlows; ++flow) {
      flows.add(Instant{}, Frame{0, flow, 0, Order::kPatient, place, packet}, Slot(0), true);
    }
    for (std::uint16_t flow = 1; flow <= CodedFlows::kFlows; ++flow) EXPECT_TRUE(flows.has(flow));
  }
}

TEST(CodedFlows, AFlowThatIsOverLeavesItsCodeToOthers) {
  CodedFlows flows;
  const ByteVector packet(1000);
  std::uint16_t flow = 1;
  for (; flow <= CodedFlows::kFlows; ++flow) {
    flows.add(Instant{}, Frame{0, flow, 0, Order::kPatient, 1, packet}, Slot(0), true);
  }
  for (std::uint32_t place = 1; place < 2 * FlowSlots<Decoder, 1>::kHeldUses; ++place) {
    flows.add(Instant{}, Frame{0, flow, 0, Order::kPatient, place, packet}, Slot(0), true);
  }
  EXPECT_TRUE(flows.has(flow));
}

int codes_of(double loss, double burst) {
  CodedFlows flows;
  flows.set_path(loss, burst, 100ms);
  const ByteVector packet(1000);
  ByteVector out(1500);
  int codes = 0;
  for (std::uint32_t place = 1; place <= 1000; ++place) {
    flows.add(Instant{}, Frame{0, 1, 0, Order::kPatient, place, packet}, Slot(0), true);
    codes += flows.write(Instant{}, place, 0, out) > 0;
  }
  return codes;
}

TEST(CodedFlows, MoreLossAndLongerBurstsGetMoreCodedPackets) {
  EXPECT_EQ(codes_of(0.02, 1), 50);
  EXPECT_GT(codes_of(0.05, 1), 80);
  EXPECT_GT(codes_of(0.02, 5), 70);
}

}  // namespace
}  // namespace ginnel::repair

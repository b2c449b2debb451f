#include "proto/kcp/ack_list.h"

#include <gtest/gtest.h>

namespace ginnel::kcp {
namespace {

using Numbers = std::vector<std::uint32_t>;

AckList make_ack_list(const Numbers& numbers) {
  AckList acks(1000);
  for (const std::uint32_t sn : numbers) acks.push({Sn(sn), Timestamp(7)});
  return acks;
}

Numbers pop_all(AckList& acks) {
  Numbers out;
  while (acks.has_ready()) out.push_back(acks.pop().sn.value());
  return out;
}

TEST(KcpAckList, CoalescesAndSortsDescendingAcrossWraparound) {
  AckList acks = make_ack_list({0xfffffffe, 5, 6, 0xffffffff, 0, 1, 3});
  EXPECT_FALSE(acks.has_ready());
  acks.flush_coalesced(Sn(0));
  EXPECT_EQ(pop_all(acks), (Numbers{6, 5, 3, 1, 0, 0xfffffffe}));
  EXPECT_TRUE(acks.empty());
}

// The segment that filled the gap gives the freshest RTT sample; una covers the rest.
TEST(KcpAckList, KeepsNewestAckBelowUna) {
  AckList acks(10);
  acks.push({Sn(1), Timestamp(900)});
  acks.push({Sn(0), Timestamp(950)});
  acks.push({Sn(2), Timestamp(901)});
  acks.flush_coalesced(Sn(3));
  EXPECT_EQ(pop_all(acks), Numbers{0});
}

TEST(KcpAckList, ContiguousAckAfterFlushWaitsForNextFlush) {
  AckList acks = make_ack_list({5, 1, 2});
  acks.flush_all();
  acks.push({Sn(3), Timestamp(7)});
  EXPECT_EQ(pop_all(acks), (Numbers{5, 1, 2}));
  acks.flush_all();
  EXPECT_EQ(pop_all(acks), Numbers{3});
}

TEST(KcpAckList, BoundsMemoryUnderDuplicateFlood) {
  AckList acks(2 * 65535);
  for (int i = 0; i < 10'000; ++i) acks.push({Sn(1), {}});
  EXPECT_LE(acks.memory_bytes(), 48u << 10);
}

}  // namespace
}  // namespace ginnel::kcp

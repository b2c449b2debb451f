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

TEST(KcpAckList, ContiguousAckAfterFlushWaitsForNextFlush) {
  AckList acks = make_ack_list({5, 1, 2});
  acks.flush();
  acks.push({Sn(3), Timestamp(7)});
  EXPECT_EQ(pop_all(acks), (Numbers{5, 1, 2}));
  acks.flush();
  EXPECT_EQ(pop_all(acks), Numbers{3});
}

}  // namespace
}  // namespace ginnel::kcp

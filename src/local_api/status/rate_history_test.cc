#include "local_api/status/rate_history.h"

#include <gmock/gmock.h>

namespace ginnel {
namespace {

const RateHistory::Peer kWgClientPeer{Id(), "phone"};
const Instant kBegin = Instant{} + 1000s;

TEST(RateHistory, AveragesStepsAndZeroFillsGaps) {
  RateHistory history;
  history.add(kBegin, kWgClientPeer, 100'000, 0);
  history.add(kBegin + 4s, kWgClientPeer, 400'000, 0);
  history.add(kBegin + 15s, kWgClientPeer, 50'000, 500);
  history.add(kBegin + 20s, kWgClientPeer, 999'999, 0);  // incomplete step
  EXPECT_THAT(history.document(kBegin + 21s), testing::HasSubstr("0,0,100000,0,0,10000],\"tx\""));
  EXPECT_THAT(history.document(kBegin + 21s), testing::HasSubstr("0,0,100]}"));
}

TEST(RateHistory, ExpiresIdlePeers) {
  RateHistory history;
  history.add(kBegin, kWgClientPeer, 50'000, 0);
  history.add(kBegin + 200s, kWgClientPeer, 500, 500);
  history.expire(kBegin + 300s);
  EXPECT_THAT(history.document(kBegin + 300s), testing::HasSubstr("\"rx\":[10000,0,"));
  history.expire(kBegin + 305s);
  EXPECT_THAT(history.document(kBegin + 305s), testing::HasSubstr("\"peers\":{}"));
}

}  // namespace
}  // namespace ginnel

#include "proto/wg/key_pairs.h"

#include <gtest/gtest.h>

namespace ginnel::wg {
namespace {

struct KeyPairsTest : ::testing::Test {
  static std::unique_ptr<KeyPair> make(Instant created, bool was_heard) {
    Rng rng = Rng::from_seed(1);
    const auto key = crypto::SymmetricKey::generate(rng);
    auto out = std::make_unique<KeyPair>(TransportKeys{key.clone(), key.clone()},
                                         KeyPair::Init{.peer = PeerHandle(1),
                                                       .local_index = ReceiverIndex(1),
                                                       .remote_index = ReceiverIndex(1),
                                                       .is_initiator = true,
                                                       .created = created,
                                                       .reject_after_time = 180s,
                                                       .reject_after_messages = 1000,
                                                       .activity = std::make_shared<Activity>()});
    if (was_heard) hear(*out);
    return out;
  }
  static void hear(KeyPair& pair) {
    ByteVector packet(kDataOverheadBytes);
    pair.seal(Sender::kControl, *pair.reserve(1), {}, packet);
    ASSERT_TRUE(pair.open(pair.created(), packet));
  }
  std::size_t forgotten(Instant now) {
    KeyPairs::Retired out;
    pairs.forget_old(now, out);
    return out.size();
  }

  const Instant start{7'000'000'000};
  KeyPairs pairs;
  KeyPairs::Retired retired;
};

TEST_F(KeyPairsTest, ForgetsThePairBeforeOnceThePeerHasUsedTheNewOne) {
  const Instant renewed = start + 120s;
  pairs.add_as_initiator(make(start, true), retired);
  pairs.add_as_initiator(make(renewed, false), retired);
  EXPECT_EQ(forgotten(renewed + 60s), 0u) << "the peer may not have it";
  hear(*pairs.current());
  EXPECT_EQ(forgotten(renewed + kLateTime - 1ns), 0u) << "packets may be under way";
  EXPECT_EQ(forgotten(renewed + kLateTime), 1u);
  EXPECT_EQ(pairs.previous(), nullptr);
  EXPECT_EQ(pairs.current()->created(), renewed);
}

TEST_F(KeyPairsTest, ForgetsWhatFellOutEarlierToo) {
  const Instant renewed = start + 240s;
  pairs.add_as_initiator(make(start, true), retired);
  pairs.add_as_initiator(make(start + 120s, true), retired);
  pairs.add_as_responder(make(renewed, false), retired);
  hear(*pairs.next());
  pairs.confirm_next();
  EXPECT_EQ(forgotten(renewed + kLateTime), 2u);
  EXPECT_TRUE(retired.empty());
}

// Both sides initiated, and the peer went from the younger pair to the older one, since messages
// overtook each other.
TEST_F(KeyPairsTest, KeepsBothPairsOfAttemptsThatCrossed) {
  pairs.add_as_responder(make(start, false), retired);
  pairs.add_as_initiator(make(start + 20ms, true), retired);
  EXPECT_EQ(forgotten(start + 170s), 0u);
  EXPECT_EQ(pairs.previous()->created(), start);
}

}  // namespace
}  // namespace ginnel::wg

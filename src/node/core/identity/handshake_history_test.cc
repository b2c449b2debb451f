#include "node/core/identity/handshake_history.h"

#include <gtest/gtest.h>

#include "base/rng.h"
#include "base/writer.h"

namespace ginnel::node {
namespace {

constexpr Instant kNow{1'000'000'000};

crypto::SessionPublic key_of(std::uint32_t number) {
  crypto::SessionPublic out;
  Writer(out.writable()).u32be(number);
  return out;
}
wireguard::Timestamp at(std::int64_t seconds) {
  return wireguard::Timestamp::from_wall({seconds * 1'000'000'000});
}

TEST(HandshakeHistory, RoundTrips) {
  HandshakeHistory history;
  history.record_sent(kNow, at(100));
  history.record_accepted(kNow, key_of(1), at(50));
  history.record_accepted(kNow, key_of(2), at(60));
  const HandshakeHistory parsed(history.take_unsaved());
  EXPECT_EQ(parsed.last_sent(), at(100));
  EXPECT_EQ(parsed.max_accepted(key_of(1)), at(50));
  EXPECT_EQ(parsed.max_accepted(key_of(2)), at(60));
  EXPECT_EQ(parsed.max_accepted(key_of(3)), wireguard::Timestamp{});
}

TEST(HandshakeHistory, LastSentIsMonotonic) {
  HandshakeHistory history;
  history.record_sent(kNow, at(100));
  history.record_sent(kNow, at(99));
  EXPECT_EQ(history.last_sent(), at(100));
}

// wireguard::Device accepts a lower timestamp if the previous one came from a fast clock.
TEST(HandshakeHistory, AcceptedTimestampMayDecrease) {
  HandshakeHistory history;
  history.record_accepted(kNow, key_of(1), at(5000));
  history.record_accepted(kNow, key_of(1), at(49));
  EXPECT_EQ(history.max_accepted(key_of(1)), at(49));
}

TEST(HandshakeHistory, ThrottlesWritesAfterFirst) {
  HandshakeHistory history;
  EXPECT_FALSE(history.take_due(kNow));
  history.record_sent(kNow, at(100));
  EXPECT_TRUE(history.take_due(kNow));
  history.record_sent(kNow + 1s, at(101));
  EXPECT_FALSE(history.take_due(kNow + 1s));
  EXPECT_EQ(history.next_timeout(), kNow + HandshakeHistory::kStoreInterval);
  EXPECT_TRUE(history.take_due(kNow + HandshakeHistory::kStoreInterval));
  EXPECT_FALSE(history.take_dirty());
  history.record_sent(kNow + 11s, at(111));
  EXPECT_TRUE(history.take_dirty());
}

TEST(HandshakeHistory, EvictsOldestWhenFull) {
  HandshakeHistory history;
  for (std::uint32_t i = 0; i < kHandshakeHistoryMax + 10; ++i) {
    history.record_accepted(kNow, key_of(i), at(1000 + i));
  }
  EXPECT_EQ(history.max_accepted(key_of(9)), wireguard::Timestamp{});
  EXPECT_EQ(history.max_accepted(key_of(10)), at(1010));
  EXPECT_EQ(HandshakeHistory(history.take_unsaved()).max_accepted(key_of(10)), at(1010));
}

// Changes one of `peers` entries per write, restarts now and then, and returns the bytes per write.
double run_history(std::uint32_t peers) {
  constexpr int kWrites = 1000;
  Rng rng = Rng::from_seed(1);
  HandshakeHistory history;
  for (std::uint32_t i = 0; i < peers; ++i) history.record_accepted(kNow, key_of(i), at(1));
  HandshakeHistory::Rows disk = history.take_unsaved();
  double written = 0;
  for (int step = 1; step <= kWrites; ++step) {
    const auto key = key_of(static_cast<std::uint32_t>(rng.below(peers)));
    history.record_accepted(kNow, key, at(static_cast<std::int64_t>(1 + rng.below(1000))));
    if (rng.chance(0.05)) history.forget(kNow, key);
    history.record_sent(kNow, at(step));
    for (const auto& [name, bytes] : history.take_unsaved()) {
      written += static_cast<double>(bytes.size());
      disk[name] = bytes;
      if (bytes.empty()) disk.erase(name);
    }
    EXPECT_LE(disk.size(), 1 + peers / 16);
    if (step % 70 != 0) continue;
    const HandshakeHistory loaded(disk);
    EXPECT_EQ(loaded.last_sent(), at(step));
    for (std::uint32_t i = 0; i < peers; ++i)
      EXPECT_EQ(loaded.max_accepted(key_of(i)), history.max_accepted(key_of(i)));
    if (step == 490) history = loaded;
  }
  return written / kWrites;
}

TEST(HandshakeHistory, JournalKeepsEveryChangeAtTheSameCostForAnySize) {
  EXPECT_LE(run_history(3000), 1.25 * run_history(100));
}

TEST(HandshakeHistory, RejectsMalformedData) {
  HandshakeHistory history;
  history.record_accepted(kNow, key_of(1), at(50));
  ByteVector bytes = history.take_unsaved().at(kHandshakeRowPrefix);
  EXPECT_TRUE(HandshakeHistory().read(bytes));
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(HandshakeHistory().read(ConstBytes(bytes).first(size)));
  bytes.push_back(std::byte{0});
  EXPECT_FALSE(HandshakeHistory().read(bytes));
}

}  // namespace
}  // namespace ginnel::node

// Runs two endpoints over impaired links in virtual time, in two configurations.
#include <gtest/gtest.h>

#include "proto/kcp/clock.h"
#include "proto/kcp/testing/pair.h"

namespace ginnel::kcp {
namespace {

using testing::Link;
using testing::Pair;

constexpr Conv kConv{0xfeed};

Config default_config() { return {.conv = kConv}; }
Config compatible_config() {
  Config config = Config::compatible(kConv).nodelay(1, 10, 2, 1);
  config.framing = Framing::kStream;
  config.send_window_segments = 128;
  return config;
}

std::byte byte_at(std::uint64_t offset) {
  return static_cast<std::byte>((offset * 2654435761u) >> 13);
}

// Writes a deterministic byte pattern in one direction and verifies it at the reader.
class StreamVerifier {
 public:
  StreamVerifier(Kcp& from, Kcp& to, std::uint64_t total) : from_(from), to_(to), total_(total) {}

  void step() {
    write();
    if (reading) read();
    check_bounds(from_);
    check_bounds(to_);
  }
  bool done() const { return read_ == total_; }
  std::uint64_t read_bytes() const { return read_; }
  std::uint64_t written_bytes() const { return written_; }
  void extend(std::uint64_t bytes) { total_ += bytes; }

  bool reading = true;

 private:
  void write() {
    std::array<std::byte, 3000> chunk;
    while (written_ < total_) {
      const std::size_t size = std::min<std::uint64_t>(chunk.size(), total_ - written_);
      for (std::size_t i = 0; i < size; ++i) chunk[i] = byte_at(written_ + i);
      const std::size_t accepted = from_.send(Bytes(chunk).first(size)).value();
      written_ += accepted;
      if (accepted < size) break;
    }
  }
  void read() {
    std::array<std::byte, 777> out;
    while (const auto size = to_.read(out)) {
      ASSERT_GT(*size, 0u);
      for (std::size_t i = 0; i < *size; ++i) ASSERT_EQ(out[i], byte_at(read_ + i)) << read_ + i;
      read_ += *size;
    }
    ASSERT_LE(read_, written_);
  }
  static void check_bounds(const Kcp& kcp) {
    const Sender& sender = kcp.sender();
    ASSERT_LE(sender.nxt() - sender.una(), 1024);
    ASSERT_LE(sender.bytes(), std::size_t{1} << 20);
    ASSERT_LE(kcp.receiver().readable_segments(), 1024u);
    ASSERT_LE(kcp.receiver().buffered_bytes(), (std::size_t{2} << 20) + kMtuMax);
  }

  Kcp& from_;
  Kcp& to_;
  std::uint64_t total_;
  std::uint64_t written_ = 0;
  std::uint64_t read_ = 0;
};

struct ConfigPair {
  const char* name;
  Config (*a)();
  Config (*b)();
};
std::ostream& operator<<(std::ostream& out, const ConfigPair& configs) {
  return out << configs.name;
}

class KcpPair : public ::testing::TestWithParam<ConfigPair> {
 protected:
  Config a() const { return GetParam().a(); }
  Config b() const { return GetParam().b(); }
};

TEST_P(KcpPair, DeliversStreamsDespiteLossDuplicationAndReordering) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    const Link link{
        .delay = 15ms, .jitter = 10ms, .loss = 0.02 * static_cast<double>(seed), .duplicate = 0.1};
    Pair pair(a(), b(), link, link, seed);
    StreamVerifier forward(pair.a, pair.b, 60000);
    StreamVerifier reverse(pair.b, pair.a, 20000);
    pair.on_step = [&] {
      forward.step();
      reverse.step();
    };
    EXPECT_TRUE(pair.run(600s, [&] { return forward.done() && reverse.done(); }))
        << "seed " << seed << ": " << forward.read_bytes() << " and " << reverse.read_bytes();
  }
}

TEST_P(KcpPair, ToleratesHeavyAckLoss) {
  Pair pair(a(), b(), {}, {.loss = 0.5}, 3);
  StreamVerifier forward(pair.a, pair.b, 200000);
  pair.on_step = [&] { forward.step(); };
  EXPECT_TRUE(pair.run(120s, [&] { return forward.done(); })) << forward.read_bytes();
}

TEST_P(KcpPair, HandlesSequenceAndTimestampWraparound) {
  Config config_a = a();
  Config config_b = b();
  config_a.initial_state.snd_nxt = config_a.initial_state.rcv_nxt = Sn(0xffffffff - 40);
  config_b.initial_state = config_a.initial_state;
  const Link link{.jitter = 5ms, .loss = 0.1};
  Pair pair(config_a, config_b, link, link, 4);
  pair.now = Instant{(std::int64_t{1} << 32) * kNanosecondsPerMillisecond} - 100ms;
  const Instant start = pair.now;
  StreamVerifier forward(pair.a, pair.b, 300000);
  pair.on_step = [&] { forward.step(); };
  EXPECT_TRUE(pair.run(120s, [&] { return forward.done(); })) << forward.read_bytes();
  EXPECT_LT(pair.a.sender().nxt().value(), 1000u);
  EXPECT_LT(to_timestamp(pair.now).value(), to_timestamp(start).value());
  EXPECT_LT(pair.a.sender().rtt().srtt(), 200ms);
}

TEST_P(KcpPair, ZeroWindowReopensDespiteLostUpdateAndProbes) {
  Pair pair(a(), b(), {}, {}, 5);
  StreamVerifier forward(pair.a, pair.b, 3'000'000);
  forward.reading = false;
  pair.on_step = [&] { forward.step(); };
  EXPECT_FALSE(pair.run(3s, [&] { return forward.done(); }));
  EXPECT_EQ(pair.a.sender().remote_window(), 0u);
  EXPECT_EQ(pair.b.receiver().window(), 0u);

  int lost = 0;
  pair.should_drop = [&](const Kcp&, ConstBytes bytes) {
    const bool probe = bytes.size() == kHeaderBytes && std::to_integer<int>(bytes[4]) >= 83;
    return probe && lost++ < 4;
  };
  forward.reading = true;
  EXPECT_TRUE(pair.run(120s, [&] { return forward.done(); })) << forward.read_bytes();
  EXPECT_GE(lost, 4);
}

TEST_P(KcpPair, IdleConversationArmsNoTimerAndResumes) {
  Pair pair(a(), b(), {}, {}, 6);
  StreamVerifier forward(pair.a, pair.b, 5000);
  pair.on_step = [&] { forward.step(); };
  EXPECT_TRUE(pair.run(10s, [&] { return forward.done(); }));
  EXPECT_FALSE(pair.run(10s, [&] { return false; }));
  const std::uint64_t datagrams = pair.datagrams;
  EXPECT_EQ(pair.a.next_timeout(), std::nullopt);
  EXPECT_EQ(pair.b.next_timeout(), std::nullopt);
  EXPECT_FALSE(pair.run(24h * 60, [&] { return false; }));  // the timestamp wraps
  EXPECT_EQ(pair.datagrams, datagrams);
  forward.extend(5000);
  EXPECT_TRUE(pair.run(1s, [&] { return forward.done(); })) << forward.read_bytes();
}

TEST_P(KcpPair, HandlesMtuChangeWithSegmentsInFlight) {
  const Link link{.jitter = 3ms, .loss = 0.1};
  Pair pair(a(), b(), link, link, 7);
  StreamVerifier forward(pair.a, pair.b, 3'000'000);
  Rng rng = Rng::from_seed(7);
  std::size_t largest = 0;
  pair.should_drop = [&](const Kcp&, ConstBytes bytes) {
    largest = std::max(largest, bytes.size());
    return false;
  };
  pair.on_step = [&] {
    if (rng.chance(0.05)) pair.a.set_mtu(rng.chance(0.5) ? 200 : 1700);
    forward.step();
  };
  EXPECT_TRUE(pair.run(300s, [&] { return forward.done(); })) << forward.read_bytes();
  EXPECT_LE(largest, 1700u);
  EXPECT_GT(largest, 1400u);
}

TEST_P(KcpPair, DeliversMessagesInOrderExactlyOnce) {
  Config config_a = a();
  Config config_b = b();
  config_a.framing = config_b.framing = Framing::kMessage;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const Link link{.jitter = 10ms, .loss = 0.1, .duplicate = 0.1};
    Pair pair(config_a, config_b, link, link, seed);
    Rng rng = Rng::from_seed(seed);
    std::vector<ByteVector> sent;
    std::size_t received = 0;
    pair.on_step = [&] {
      while (sent.size() < 200) {
        ByteVector message(rng.below(rng.chance(0.1) ? 20000 : 300));
        rng.fill(message);
        if (!pair.a.send(message)) break;
        sent.push_back(message);
      }
      while (const auto size = pair.b.next_size()) {
        ByteVector out(*size);
        ASSERT_EQ(pair.b.read(out), *size);
        ASSERT_EQ(out, sent.at(received++));
      }
    };
    EXPECT_TRUE(pair.run(300s, [&] { return received == 200; })) << received;
  }
}

INSTANTIATE_TEST_SUITE_P(
    Configs, KcpPair,
    ::testing::Values(ConfigPair{"DefaultToDefault", default_config, default_config},
                      ConfigPair{"DefaultToCompatible", default_config, compatible_config},
                      ConfigPair{"CompatibleToDefault", compatible_config, default_config},
                      ConfigPair{"CompatibleToCompatible", compatible_config, compatible_config}),
    [](const auto& test) { return std::string(test.param.name); });

TEST(KcpStream, EmitsWritableOnceWhenBufferDrains) {
  Config config = default_config();
  config.send_bytes_max = 100'000;
  Pair pair(config, default_config(), {}, {});
  const ByteVector bytes(200'000);
  EXPECT_EQ(pair.a.send(bytes).value(), 100'000u);
  EXPECT_EQ(pair.a.send(bytes).value(), 0u);
  int writable = 0;
  pair.on_event = [&](const Kcp& endpoint, Kcp::Event event) {
    if (&endpoint == &pair.a && event == Kcp::Event::kWritable) ++writable;
  };
  EXPECT_FALSE(pair.run(1s, [&] { return false; }));
  EXPECT_EQ(writable, 1);
  EXPECT_EQ(pair.a.sender().free_space(), 100'000u);
}

TEST(KcpStream, DeliversStreamWithCongestionWindow) {
  Config config = default_config();
  config.congestion_window = true;
  Pair pair(config, config, {.loss = 0.05}, {.loss = 0.05}, 9);
  StreamVerifier forward(pair.a, pair.b, 200'000);
  std::uint32_t zero_cwnd_steps = 0;
  pair.on_step = [&] {
    forward.step();
    if (pair.a.sender().congestion().cwnd() == 0) ++zero_cwnd_steps;
  };
  EXPECT_TRUE(pair.run(300s, [&] { return forward.done(); })) << forward.read_bytes();
  EXPECT_LE(zero_cwnd_steps, 1u);  // before the first flush
}

}  // namespace
}  // namespace ginnel::kcp

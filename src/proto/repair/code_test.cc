#include "proto/repair/code.h"

#include <gtest/gtest.h>

#include <map>

#include "base/rng.h"
#include "proto/repair/testing/packets.h"

namespace ginnel::repair {
namespace {

struct Code {
  Encoder encoder{};
  Decoder decoder{};
  std::uint32_t number = 0;
  std::map<std::uint32_t, ByteVector> lost{};
  std::size_t recovered = 0;

  void send(std::uint32_t place, bool arrives) {
    const ByteVector packet = testing::tcp(1, static_cast<std::uint8_t>(place), 100 + place % 1000);
    encoder.add(place, packet);
    if (arrives) {
      decoder.add(place, packet);
    } else {
      lost[place] = packet;
    }
    take();
  }
  void send_coded() {
    std::array<std::byte, 1600> out{};
    const std::size_t size = encoder.write(++number, 5, 0, out);
    const auto frame = Frame::parse(ConstBytes(out).first(size));
    ASSERT_TRUE(frame);
    ASSERT_EQ(frame->order, Order::kCoded);
    decoder.add_coded(*frame);
    take();
  }
  void take() {
    while (const auto source = decoder.poll()) {
      ASSERT_TRUE(lost.contains(source->place));
      EXPECT_TRUE(equal(source->packet, lost[source->place]));
      ++recovered;
    }
  }
};

TEST(RepairCode, AsManyCodedPacketsAsWereLostBringThemBack) {
  Code code;
  for (std::uint32_t place = 0; place < 30; ++place) code.send(place, place % 10 != 3);
  code.send_coded();
  code.send_coded();
  EXPECT_EQ(code.recovered, 0u);
  code.send_coded();
  EXPECT_EQ(code.recovered, 3u);
}

TEST(RepairCode, APacketThatArrivesAfterAllHelpsToo) {
  Code code;
  for (std::uint32_t place = 0; place < 30; ++place) code.send(place, place % 10 != 3);
  code.send_coded();
  code.send_coded();
  code.decoder.add(13, code.lost[13]);
  code.take();
  EXPECT_EQ(code.recovered, 2u);
}

TEST(RepairCode, OneInElevenRepairsALossOfFivePercent) {
  Code code;
  Rng rng = Rng::from_seed(1);
  const std::uint32_t first = Frame::kPlaces - 5000;  // places begin anew in the middle
  for (std::uint32_t i = 0; i < 10'000; ++i) {
    code.send((first + i) % Frame::kPlaces, !rng.chance(0.05));
    if (i % 10 == 9 && !rng.chance(0.05)) code.send_coded();
  }
  EXPECT_GT(code.recovered, code.lost.size() * 98 / 100);
}

TEST(RepairCode, WorksAfterAPauseOfMostOfThePlaces) {
  Code code;
  for (const std::uint32_t first : {0u, Frame::kPlaces / 4 * 3}) {
    for (std::uint32_t i = 0; i < 10; ++i) code.send(first + i, i != 3);
    code.send_coded();
  }
  EXPECT_EQ(code.recovered, 2u);
}

TEST(RepairCode, PacketsThatHadTheSamePlacesLongAgoAreInNoSum) {
  Code code;
  for (std::uint32_t place = 0; place < 10; ++place) code.encoder.add(place, testing::tcp(2, 99));
  for (std::uint32_t place = 0; place < 10; ++place) code.send(place, place != 3);
  code.send_coded();
  EXPECT_EQ(code.recovered, 1u);
}

TEST(RepairCode, IgnoresWhatIsMalformed) {
  Code code;
  code.send(0, true);
  for (const char* body : {"00", "0100", "f1000000", "ff45", "0245"}) {
    const ByteVector packet = *from_hex(body);
    code.decoder.add_coded({.order = Order::kCoded, .place = 7, .packet = packet});
  }
  EXPECT_FALSE(code.decoder.poll());
}

TEST(RepairCode, TinyCodedPacketsCostNoMoreThanTheirBytesPayFor) {
  Decoder decoder;
  const std::array body{std::byte{48}, std::byte{1}};  // the sum of 48 packets that never came
  constexpr std::uint32_t kPackets = 10'000;
  for (std::uint32_t i = 0; i < kPackets; ++i)
    decoder.add_coded({i, 5, 0, Order::kCoded, 100 + i * 7 % 200, body});
  EXPECT_LE(decoder.work(), Decoder::kWorkAhead + Decoder::kWorkPerByte * 2 * kPackets);
}

TEST(RepairCode, AChainOfSumsThatOverlapDoesNotCostMoreAndMore) {
  Decoder decoder;
  const ByteVector payment(1200), tiny(1), sum{std::byte{47}, std::byte{1}};
  for (std::uint32_t i = 0, place = 1'000'000; i < 200; ++i, place -= 46) {
    for (int k = 0; k < 50; ++k) decoder.add_coded({.order = Order::kCoded, .packet = payment});
    // Once round all places, so that a lower one is the newest.
    decoder.add(place + Frame::kPlaces / 3, tiny);
    decoder.add(place + Frame::kPlaces / 3 * 2, tiny);
    const std::int64_t before = decoder.work();
    decoder.add_coded({i, 5, 0, Order::kCoded, place, sum});
    ASSERT_LT(decoder.work() - before, 10'000) << i;
  }
}

}  // namespace
}  // namespace ginnel::repair

#include "proto/kcp/payloads.h"

#include <gtest/gtest.h>

#include <deque>
#include <random>

namespace ginnel::kcp {
namespace {

constexpr std::size_t kSpare = 100'000;

TEST(KcpPayloads, EachKeepsItsBytesWhileOthersComeAndGo) {
  Payloads payloads;
  std::vector<std::pair<Payloads::Payload, ByteVector>> held;
  std::minstd_rand dice(1);
  for (const std::size_t wanted : {50u, 3u, 4000u, 100u, 500u, 0u}) {
    while (held.size() != wanted) {
      if (held.empty() || (held.size() < wanted) == (dice() % 4 > 0)) {
        const ByteVector bytes(dice() % 8 == 0 ? 0 : dice() % 1500, static_cast<std::byte>(dice()));
        held.emplace_back(payloads.add(bytes), bytes);
        continue;
      }
      std::swap(held[dice() % held.size()], held.back());
      ASSERT_TRUE(equal(held.back().first.bytes, held.back().second));
      payloads.remove(held.back().first, kSpare);
      held.pop_back();
    }
  }
  EXPECT_EQ(payloads.bytes(), 0u);
  EXPECT_LE(payloads.memory_bytes(), kSpare);
}

TEST(KcpPayloads, SmallOnesThatStayCannotKeepManyBlocks) {
  constexpr std::size_t kHeld = 500;
  const ByteVector large(1400);
  for (const std::size_t size : {0u, 1u}) {
    Payloads payloads;
    std::deque<Payloads::Payload> passing;
    for (int i = 0; i < 4000; ++i) {
      passing.push_back(payloads.add(large));
      payloads.add(ByteVector(size));
      if (passing.size() <= kHeld) continue;
      payloads.remove(passing.front(), kSpare);
      passing.pop_front();
    }
    EXPECT_LE(payloads.memory_bytes(), 3 * kHeld * large.size());
  }
}

}  // namespace
}  // namespace ginnel::kcp

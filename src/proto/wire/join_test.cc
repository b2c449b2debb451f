#include "proto/wire/join.h"

#include <gtest/gtest.h>

#include "proto/wire/hello.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

TEST(Join, RoundTripsAndRejectsOtherSizesAndLaterVersions) {
  ByteVector bytes = encoded(Join{bytes_of("records"), bytes_of("enrollment")});
  expect_round_trip(bytes, parse_join);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(parse_join(ConstBytes(bytes).first(size))) << size;
  bytes[0] = std::byte{kWireVersionMin - 1};
  expect_round_trip(bytes, parse_join);
  bytes[0] = std::byte{kWireVersion + 1};
  EXPECT_EQ(parse_join(bytes).error(), Drop::kBadVersion);
}

TEST(Joined, RoundTrips) {
  const ByteVector bytes = encoded(Joined{bytes_of("records")});
  expect_exact_size(bytes, parse<Joined>);
  expect_round_trip(bytes, parse<Joined>);
}

// External input can exceed a field's limit. Encoding must fail without aborting.
TEST(Encoding, OversizedFieldFailsEncoding) {
  std::array<std::byte, 4096> buffer{};
  const std::string long_text(300, 'a');
  EXPECT_EQ(write_frame(Rejected{FrameType::kHello, RejectCode::kBusy, long_text}, buffer), 0u);
  NetworkInfo info = node_info();
  info.candidates.assign(kCandidatesMax + 1, info.candidates[0]);
  EXPECT_EQ(write(info, buffer), 0u);
}

}  // namespace
}  // namespace ginnel::wire

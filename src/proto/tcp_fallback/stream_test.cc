#include "proto/tcp_fallback/stream.h"

#include <gtest/gtest.h>

#include "proto/tcp_fallback/frames.h"

namespace ginnel::tcp_fallback {
namespace {

using namespace std::string_view_literals;

TEST(TransportWire, MatchesSpecification) {
  ByteVector bytes = write_preface({ConnectionRole::kExpress, {7}});
  write_record(bytes_of("hello"sv), 3, bytes);
  EXPECT_EQ(as_string_view(bytes), "\x89ginnel\1\1\7\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\5\0\3\0hello"sv);
  bytes.resize(wire::write_frame(Check{9, Mode::kTcpPreferred, 1}, bytes));
  EXPECT_EQ(as_string_view(bytes), "\x23\x10\0\x09\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"sv);
}

TEST(TransportWire, ConsumesOnlyCompleteRecords) {
  ByteVector bytes;
  write_record(ByteVector(65 * 20), 20, bytes);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    Bytes part = Bytes(bytes).first(size);
    EXPECT_FALSE(take_record(part));
    EXPECT_EQ(part.size(), size);
  }
  Bytes complete = bytes;
  EXPECT_FALSE(take_record(complete)->is_valid());  // 65 datagrams
  EXPECT_TRUE(complete.empty());
  for (const std::size_t segment_size : {0, 1})
    EXPECT_FALSE((Record{Bytes(bytes).first(64), segment_size}.is_valid()));
}

}  // namespace
}  // namespace ginnel::tcp_fallback

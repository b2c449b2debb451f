#include "proto/wire/kcp_stream.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

const KcpStreamOpen kChat{KcpStreamOpen::Kind::kMessages, 3, "chat"};

void append(ByteVector& to, ConstBytes bytes) { to.insert(to.end(), bytes.begin(), bytes.end()); }

ByteVector message(std::string_view data, std::uint64_t id = 0) {
  ByteVector out = encoded(MessageHeader{static_cast<std::uint32_t>(data.size()), id});
  append(out, bytes_of(data));
  return out;
}

TEST(KcpStreamOpen, RoundTrips) {
  expect_exact_size(encoded(kChat), parse<KcpStreamOpen>);
  EXPECT_EQ(*parse<KcpStreamOpen>(encoded(kChat)), kChat);
  const KcpStreamOpen longest{KcpStreamOpen::Kind::kStreamReverse, kPriorityMax,
                              std::string(64, 'c'), 7};
  expect_exact_size(encoded(longest), parse<KcpStreamOpen>);
  EXPECT_EQ(encoded(longest).size(), KcpStreamOpen::kBytesMax);
  EXPECT_EQ(*parse<KcpStreamOpen>(encoded(longest)), longest);
}

TEST(KcpStreamOpen, RejectsInvalidFields) {
  EXPECT_EQ(parse<KcpStreamOpen>(*from_hex("05000163")).error(), Drop::kBadField);
  EXPECT_EQ(parse<KcpStreamOpen>(*from_hex("00080163")).error(), Drop::kBadField);
  EXPECT_EQ(parse<KcpStreamOpen>(*from_hex("000000")).error(), Drop::kBadField);
  EXPECT_EQ(parse<KcpStreamOpen>(*from_hex("030001630000000000000000")).error(), Drop::kBadField);
  ByteVector too_long = *from_hex("000041");
  too_long.resize(3 + 65, std::byte{'c'});
  EXPECT_EQ(parse<KcpStreamOpen>(too_long).error(), Drop::kTooLong);
}

TEST(KcpStreamReader, HandlesAnyChunkSize) {
  ByteVector stream = encoded(kChat);
  append(stream, message("hello", 7));
  append(stream, message(""));
  append(stream, message("world"));
  for (std::size_t step = 1; step <= stream.size(); ++step) {
    KcpStreamReader reader;
    std::vector<std::string> data;
    std::vector<std::uint64_t> ids;
    for (ConstBytes rest = stream; !rest.empty();) {
      rest = rest.subspan(reader.feed(rest.first(std::min(step, rest.size()))));
      if (!reader.ready()) continue;
      const auto received = reader.take();
      data.emplace_back(as_string_view(received.body));
      ids.push_back(received.header.message_id);
    }
    EXPECT_EQ(reader.take_open(), kChat);
    EXPECT_EQ(reader.take_open(), std::nullopt);
    EXPECT_EQ(data, (std::vector<std::string>{"hello", "", "world"})) << step;
    EXPECT_EQ(ids, (std::vector<std::uint64_t>{7, 0, 0}));
  }
}

TEST(KcpStreamReader, BuffersOnlyOneMessage) {
  ByteVector stream = encoded(kChat);
  append(stream, message("a"));
  const std::size_t first_message_end = stream.size();
  append(stream, message("b"));
  KcpStreamReader reader;
  EXPECT_EQ(reader.feed(stream), first_message_end);
  EXPECT_EQ(reader.feed(ConstBytes(stream).subspan(first_message_end)), 0u);
  reader.take();
  EXPECT_EQ(reader.feed(ConstBytes(stream).subspan(first_message_end)),
            stream.size() - first_message_end);
}

TEST(KcpStreamReader, FailsPermanentlyOnBadOpenOrLength) {
  KcpStreamReader bad_open;
  EXPECT_GT(bad_open.feed(*from_hex("050001631234")), 0u);
  EXPECT_EQ(bad_open.drop(), Drop::kBadField);
  EXPECT_EQ(bad_open.feed(encoded(kChat)), 0u);
  ByteVector stream = encoded(kChat);
  append(stream, *from_hex("010100010000000000000000"));  // kParcelBytesMax + 1
  KcpStreamReader too_long;
  too_long.feed(stream);
  EXPECT_EQ(too_long.drop(), Drop::kTooLong);
  EXPECT_FALSE(too_long.ready());
}

TEST(MessageReader, AcceptsMaxSizeMessage) {
  ByteVector stream = encoded(MessageHeader{kParcelBytesMax, 1});
  MessageReader reader;
  reader.feed(stream);
  const ByteVector chunk(kParcelBytesMax / 16, std::byte{7});
  for (int i = 0; i < 16; ++i) {
    EXPECT_FALSE(reader.ready());
    EXPECT_EQ(reader.feed(chunk), chunk.size());
  }
  ASSERT_TRUE(reader.ready());
  EXPECT_EQ(reader.take().body.size(), kParcelBytesMax);
}

TEST(MessageHeader, RoundTrips) {
  const ByteVector bytes = encoded(MessageHeader{5, 6});
  EXPECT_EQ(bytes.size(), kMessageHeaderBytes);
  expect_exact_size(bytes, MessageHeader::parse);
  expect_round_trip(bytes, MessageHeader::parse);
}

}  // namespace
}  // namespace ginnel::wire

#include "proto/wire/record.h"

#include <gtest/gtest.h>

#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

TEST(Record, CallRoundTripsAndRejectsTruncation) {
  ByteVector body = to_bytes(RecordHeader{true, 0x01020304, {"id", 5, 6, 7, true}});
  EXPECT_EQ(to_hex(body),
            "0304030201026964"
            "05000000"
            "0600000000000000"
            "0700000000000000"
            "01");
  for (std::size_t size = 0; size < body.size(); ++size)
    EXPECT_FALSE(parse_record(ConstBytes(body).first(size)));
  body.push_back(std::byte{'x'});
  const Record record = parse_record(body).value();
  EXPECT_TRUE(record.header.is_transient);
  EXPECT_EQ(record.header.deadline_ms, 0x01020304u);
  EXPECT_EQ(record.header.durable.id, "id");
  EXPECT_EQ(to_hex(to_bytes(record.header)) + "78", to_hex(body));
  EXPECT_EQ(as_string_view(record.payload), "x");
}

TEST(Record, BatchMustBeNonemptyCompleteAndSmall) {
  ByteVector body = to_bytes(RecordHeader{});
  EXPECT_FALSE(parse_record(body));
  append_message(body, ByteVector(kBatchBytesMax));
  EXPECT_TRUE(parse_record(body));
  EXPECT_FALSE(parse_record(ConstBytes(body).first(body.size() - 1)));
  append_message(body, {});
  EXPECT_FALSE(parse_record(body));
}

TEST(Record, NamesWithControlCharactersAreRejected) {
  const std::string disguised("admin\0x", 7);
  EXPECT_FALSE(parse_record(to_bytes(RecordHeader{false, 1, {disguised}})));
  EXPECT_FALSE(parse<KcpStreamOpen>(to_bytes(KcpStreamOpen{.channel = disguised})));
}

TEST(Record, FailedReplyHasACodeAndABoundedText) {
  const ByteVector body = encode_reply({ReplyCode::kFailed, ByteVector(5000), 404});
  EXPECT_EQ(parse_reply(body).application_code, 404u);
  EXPECT_EQ(parse_reply(body).data.size(), kErrorTextBytesMax);
}

TEST(Record, InvalidReplyIsAFailure) {
  EXPECT_EQ(parse_reply({}).code, ReplyCode::kFailed);
  EXPECT_EQ(parse_reply(bytes_of("\x09")).code, ReplyCode::kFailed);
}

}  // namespace
}  // namespace ginnel::wire

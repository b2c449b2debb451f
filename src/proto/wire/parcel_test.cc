#include "proto/wire/parcel.h"

#include <gtest/gtest.h>

#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

TEST(Parcel, CallRoundTripsAndRejectsTruncation) {
  ByteVector body = to_bytes(ParcelHeader{true, 0x01020304, {"id", 5, 6, 7, true}});
  EXPECT_EQ(to_hex(body),
            "0304030201026964"
            "05000000"
            "0600000000000000"
            "0700000000000000"
            "01");
  for (std::size_t size = 0; size < body.size(); ++size)
    EXPECT_FALSE(parse_parcel(ConstBytes(body).first(size)));
  body.push_back(std::byte{'x'});
  const Parcel parcel = parse_parcel(body).value();
  EXPECT_TRUE(parcel.header.is_transient);
  EXPECT_EQ(parcel.header.deadline_ms, 0x01020304u);
  EXPECT_EQ(parcel.header.durable.id, "id");
  EXPECT_EQ(to_hex(to_bytes(parcel.header)) + "78", to_hex(body));
  EXPECT_EQ(as_string_view(parcel.payload), "x");
}

TEST(Parcel, BatchMustBeNonemptyCompleteAndSmall) {
  ByteVector body = to_bytes(ParcelHeader{});
  EXPECT_FALSE(parse_parcel(body));
  append_message(body, ByteVector(kBatchBytesMax));
  EXPECT_TRUE(parse_parcel(body));
  EXPECT_FALSE(parse_parcel(ConstBytes(body).first(body.size() - 1)));
  append_message(body, {});
  EXPECT_FALSE(parse_parcel(body));
}

TEST(Parcel, NamesWithControlCharactersAreRejected) {
  const std::string disguised("admin\0x", 7);
  EXPECT_FALSE(parse_parcel(to_bytes(ParcelHeader{false, 1, {disguised}})));
  EXPECT_FALSE(parse<KcpStreamOpen>(to_bytes(KcpStreamOpen{.channel = disguised})));
}

TEST(Parcel, FailedReplyHasACodeAndABoundedText) {
  const ByteVector body = encode_reply({ReplyCode::kFailed, ByteVector(5000), 404});
  EXPECT_EQ(parse_reply(body).application_code, 404u);
  EXPECT_EQ(parse_reply(body).data.size(), kErrorTextBytesMax);
}

TEST(Parcel, InvalidReplyIsAFailure) {
  EXPECT_EQ(parse_reply({}).code, ReplyCode::kFailed);
  EXPECT_EQ(parse_reply(bytes_of("\x09")).code, ReplyCode::kFailed);
}

TEST(Parcel, HeadersHaveOneEncodingInBatchesCallsAndReplies) {
  const std::string block = encode_headers({{"b", ""}, {"a", "1"}});
  ByteVector batch;
  append_message(batch, bytes_of("x"));
  append_message(batch, bytes_of("y"), block);
  EXPECT_EQ(to_hex(batch),
            "0100000078"
            "01000080"
            "0700"
            "61003100620000"
            "79");
  EXPECT_TRUE(is_valid_batch(batch));
  EXPECT_EQ(first_headers(skip_messages(batch, 1)), block);

  ByteVector call = to_bytes(ParcelHeader{.deadline_ms = 1, .has_headers = true});
  append_headers(call, block);
  EXPECT_EQ(to_hex(call),
            "050100000000"
            "0700"
            "61003100620000");
  EXPECT_EQ(decode_headers(parse_parcel(call).value().headers), (Headers{{"a", "1"}, {"b", ""}}));

  const ByteVector reply = encode_reply({.data = bytes_of("y"), .headers = block});
  EXPECT_EQ(to_hex(reply),
            "80"
            "0700"
            "61003100620000"
            "79");
  EXPECT_EQ(parse_reply(reply).code, ReplyCode::kOk);
  EXPECT_EQ(find_header(parse_reply(reply).headers, "a"), "1");
}

TEST(Parcel, InvalidHeadersInvalidateTheirParcel) {
  using namespace std::string_literals;
  Headers many;
  for (std::size_t i = 0; i <= kHeadersMax; ++i) many[std::to_string(i)];
  for (const std::string& block :
       {"a"s, "a\0x"s, "\0x\0"s, "a b\0x\0"s, "a:\0x\0"s, "a\0x\r\n\0"s, "b\0\0a\0\0"s,
        "a\0\0a\0\0"s, encode_headers(many),
        encode_headers({{"a", std::string(kHeaderBlockBytesMax - 2, 'x')}})}) {
    ByteVector batch;
    append_message(batch, {}, block);
    EXPECT_FALSE(is_valid_batch(batch));
    ByteVector call = to_bytes(ParcelHeader{.deadline_ms = 1, .has_headers = true});
    append_headers(call, block);
    EXPECT_FALSE(parse_parcel(call));
    EXPECT_EQ(parse_reply(encode_reply({.headers = block})).code, ReplyCode::kFailed);
  }
}

}  // namespace
}  // namespace ginnel::wire

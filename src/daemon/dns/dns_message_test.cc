#include "daemon/dns/dns_message.h"

#include <gtest/gtest.h>

namespace ginnel::dns {
namespace {

// The bytes that `dig +noedns Bob.Home.ginnel.internal` sends: id 0x1234, recursion desired, one
// question.
const char* const kQuestion =
    "123401000001000000000000"
    "03426f6204486f6d650667696e6e656c08696e7465726e616c00"
    "00010001";

ByteVector bytes(std::string_view hex) { return from_hex(hex).value(); }

std::string response_hex(const Query& query, const Response& response) {
  return to_hex(write_response(query, response, Transport::kUdp));
}

TEST(DnsMessage, ParsesQueryAndLowercasesName) {
  const auto query = parse_query(bytes(kQuestion));
  ASSERT_TRUE(query);
  EXPECT_EQ(query->id, 0x1234);
  EXPECT_TRUE(query->recursion_desired);
  EXPECT_EQ(query->name, "bob.home.ginnel.internal");
  EXPECT_EQ(query->type, 1);
  EXPECT_EQ(query->error, Rcode::kNoError);
}

// RFC 1035 section 4.1.1: echo ID, RD and the question; set QR, AA and RA.
TEST(DnsMessage, ResponseEchoesQuestionAndFiltersByType) {
  const auto query = parse_query(bytes(kQuestion));
  const Response response{.addresses = {Address::v4(10, 66, 0, 3), *Address::parse("fd3a::3")}};
  EXPECT_EQ(response_hex(*query, response), "123485800001000100000000" +
                                                std::string(kQuestion).substr(24) +
                                                "c00c00010001000000050004" + "0a420003");
}

TEST(DnsMessage, EncodesAaaaRecord) {
  ByteVector question = bytes(kQuestion);
  question[question.size() - 3] = std::byte{28};
  const auto query = parse_query(question);
  const std::string hex = response_hex(*query, {.addresses = {*Address::parse("fd3a::3")}});
  EXPECT_EQ(hex.substr(hex.size() - 56),
            "c00c001c0001000000050010fd3a0000000000000000000000000003");
}

TEST(DnsMessage, OtherRecordTypeYieldsNoData) {
  ByteVector question = bytes(kQuestion);
  question[question.size() - 3] = std::byte{15};  // MX
  const auto query = parse_query(question);
  const std::string hex = response_hex(*query, {.addresses = {Address::v4(10, 66, 0, 3)}});
  EXPECT_EQ(hex.substr(0, 24), "123485800001000000000000");
}

TEST(DnsMessage, TruncatedQueryIsDroppedOrFormErr) {
  const ByteVector whole = bytes(kQuestion);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    const auto query = parse_query(ConstBytes(whole).first(size));
    if (size < 12) {
      ASSERT_FALSE(query);
      EXPECT_EQ(query.error(), Drop::kTooShort);
    } else {
      ASSERT_TRUE(query);
      EXPECT_EQ(query->error, Rcode::kFormatError) << size;
      EXPECT_EQ(response_hex(*query, {}).substr(0, 8), "12348181");
    }
  }
}

TEST(DnsMessage, DropsResponses) {
  ByteVector response = bytes(kQuestion);
  response[2] |= std::byte{0x80};
  const auto query = parse_query(response);
  ASSERT_FALSE(query);
  EXPECT_EQ(query.error(), Drop::kNotAQuery);
}

TEST(DnsMessage, RejectsUnsupportedOpcodeAndClass) {
  ByteVector update = bytes(kQuestion);
  update[2] = std::byte{5 << 3};
  EXPECT_EQ(parse_query(update)->error, Rcode::kNotImplemented);
  ByteVector chaos = bytes(kQuestion);
  chaos.back() = std::byte{3};
  EXPECT_EQ(parse_query(chaos)->error, Rcode::kRefused);
}

TEST(DnsMessage, OverlongOrCompressedNameIsFormErr) {
  std::string longest = std::string(kQuestion).substr(0, 24);
  for (int i = 0; i < 5; ++i) longest += "3f" + to_hex(bytes_of(std::string(63, 'a')));
  EXPECT_EQ(parse_query(bytes(longest + "0000010001"))->error, Rcode::kFormatError);
  const std::string pointer = std::string(kQuestion).substr(0, 24) + "c00c00010001";
  EXPECT_EQ(parse_query(bytes(pointer))->error, Rcode::kFormatError);
}

TEST(DnsMessage, DotInLabelIsNotSeparator) {
  const std::string hex = std::string(kQuestion).substr(0, 24) + "05612e622e6300" + "00010001";
  EXPECT_EQ(parse_query(bytes(hex))->name, "a\\?b\\?c");
}

TEST(DnsMessage, SetsTcBitOnOverflow) {
  const auto query = parse_query(bytes(kQuestion));
  const Response response{.addresses = std::vector(40, Address::v4(10, 66, 0, 3))};
  EXPECT_EQ(response_hex(*query, response), "12348780" + std::string(kQuestion).substr(8));
  EXPECT_EQ(to_hex(write_response(*query, response, Transport::kTcp)).substr(4, 12),
            "858000010028");
  ByteVector edns = bytes(std::string(kQuestion) + "0000291000000000000000");
  edns[11] = std::byte{1};
  EXPECT_EQ(response_hex(*parse_query(edns), response).substr(4, 20), "85800001002800000001");
}

TEST(DnsMessage, AcceptsNamesOfUpTo255Bytes) {
  for (std::size_t last = 60; last <= 63; ++last) {
    std::string hex = std::string(kQuestion).substr(0, 24);
    for (int i = 0; i < 3; ++i) hex += "3f" + std::string(126, 'f');
    hex += to_hex(ByteVector(last + 1, static_cast<std::byte>(last))) + "0000010001";
    EXPECT_EQ(response_hex(*parse_query(bytes(hex)), {}).substr(4, 4),
              last <= 61 ? "8580" : "8181");
  }
}

}  // namespace
}  // namespace ginnel::dns

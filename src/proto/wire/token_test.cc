#include "proto/wire/token.h"

#include <gtest/gtest.h>

#include "crypto/base64.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

Token token() {
  Token out;
  out.role = Role::kPeer;
  out.network = network();
  out.secret = make_secret<TokenSecret>(0x44);
  out.expiry_seconds = kIssued + 3600;
  out.hubs = {{hub_session(), {"hub-a.example.net:7700", "203.0.113.9:7700"}}};
  out.records = to_vector(bytes_of("records"));
  return out;
}

TEST(Token, RoundTrips) {
  const auto parsed = parse_token(encode_token(token()));
  ASSERT_TRUE(parsed);
  EXPECT_EQ(*parsed, token());
}

TEST(Token, IgnoresWhatIsOutsideItsAlphabet) {
  const std::string text = encode_token(token());
  EXPECT_TRUE(parse_token("\xef\xbb\xbfYour token: \"" + text + "\"\r\n"));
  for (std::size_t at = 0; at <= text.size(); ++at)
    EXPECT_TRUE(parse_token(std::string(text).insert(at, std::string("\r\n> \0", 5)))) << at;
}

TEST(Token, DetectsTruncation) {
  const std::string text = encode_token(token());
  for (std::size_t size = 0; size < text.size(); ++size) {
    const auto parsed = parse_token(text.substr(0, size));
    ASSERT_FALSE(parsed) << size;
    const bool any_content = size >= kTokenPrefix.size();
    EXPECT_EQ(parsed.error(), any_content ? TokenError::kChecksum : TokenError::kMalformed) << size;
  }
}

TEST(Token, DetectsTypos) {
  const std::string text = encode_token(token());
  for (std::size_t i = kTokenPrefix.size() + 2; i < text.size(); ++i) {
    std::string typo = text;
    typo[i] = typo[i] == 'A' ? 'B' : 'A';
    const auto parsed = parse_token(typo);
    ASSERT_FALSE(parsed) << i;
    EXPECT_EQ(parsed.error(), TokenError::kChecksum) << i;
  }
}

TEST(Token, RejectsNonTokenText) {
  for (const char* text : {"", "ginnel", "ginnel2-AAAA", "hello world"}) {
    EXPECT_EQ(parse_token(text).error(), TokenError::kMalformed) << text;
  }
  EXPECT_EQ(parse_token("ginnel1-" + std::string(kTokenTextBytesMax, 'A')).error(),
            TokenError::kMalformed);
}

TEST(Token, ReportsNewerVersion) {
  EXPECT_EQ(parse_token("ginnel1-BAAA").error(), TokenError::kVersion);
}

TEST(Token, ValidChecksumWithInvalidBodyIsMalformed) {
  const auto with_checksum = [](ByteVector body) {
    const auto sum = crypto::blake2s_256({bytes_of("ginnel token v1"), body});
    body.insert(body.end(), sum.begin(), sum.begin() + 4);
    return std::string(kTokenPrefix) + crypto::to_base64(body, crypto::Base64::kUrlSafe);
  };
  ByteVector body = *crypto::from_base64(encode_token(token()).substr(8), crypto::Base64::kUrlSafe);
  body = to_vector(ConstBytes(body).first(body.size() - 4));
  ASSERT_TRUE(parse_token(with_checksum(body)));
  for (std::size_t size = 1; size < body.size(); ++size) {
    ByteVector shorter(body.begin(), body.begin() + static_cast<std::ptrdiff_t>(size));
    EXPECT_EQ(parse_token(with_checksum(shorter)).error(), TokenError::kMalformed) << size;
  }
  body.push_back(std::byte{0});
  EXPECT_EQ(parse_token(with_checksum(body)).error(), TokenError::kMalformed);
}

TEST(Token, EnforcesSizeLimits) {
  Token big = token();
  big.hubs.clear();
  for (std::size_t i = 0; i < kTokenHubsMax; ++i) {
    big.hubs.push_back({hub_session(), std::vector<std::string>(4, std::string(80, 'h'))});
  }
  const auto parsed = parse_token(encode_token(big));
  ASSERT_TRUE(parsed);
  EXPECT_EQ(*parsed, big);
  big.hubs.push_back(big.hubs[0]);
  EXPECT_EQ(encode_token(big), "");
  big.hubs.clear();
  EXPECT_EQ(encode_token(big), "");
  big.hubs = {{hub_session(), {}}};
  EXPECT_EQ(encode_token(big), "");
  big.hubs = {{hub_session(), {"two words"}}};
  EXPECT_EQ(encode_token(big), "");
  big.hubs.assign(8, {hub_session(), std::vector<std::string>(8, std::string(255, 'h'))});
  EXPECT_EQ(encode_token(big), "");
}

}  // namespace
}  // namespace ginnel::wire

#include "node/hub/shared_tokens.h"

#include <gtest/gtest.h>

#include "proto/control/testing/fixtures.h"

namespace ginnel::node {
namespace {

using namespace control::testing;

constexpr Wall kLater = control::testing::kToday;

control::TokenRecord token_of_hub(std::uint8_t number) {
  control::TokenRecord out;
  out.secret_hash.fill(std::byte{number});
  out.made_seconds = kIssued + kDay;
  out.expiry_seconds = kIssued + 2 * kDay;
  control::sign_token_record(out, control::testing::hub_certificate(), hub_identity(), network());
  return out;
}

control::TokenWithdrawal end_of(const control::TokenRecord& token) {
  control::TokenWithdrawal out{token.secret_hash, kIssued + kDay, {}};
  control::sign_withdrawal(out, hub_identity(), network());
  return out;
}

SharedTokens::News pass_on(const SharedTokens& from, SharedTokens& to, bool is_revoked = false) {
  control::RecordsWriter writer({});
  from.tell(writer);
  SharedTokens::News out;
  for (const ByteVector& message : writer.take()) {
    const auto news =
        to.take(*control::parse_records(message), [&](const Id&) { return is_revoked; }, kLater);
    out.tokens.insert(out.tokens.end(), news.tokens.begin(), news.tokens.end());
    out.withdrawn.insert(out.withdrawn.end(), news.withdrawn.begin(), news.withdrawn.end());
  }
  return out;
}

TEST(SharedTokens, ReachAnotherHubOnceAndSurviveARestart) {
  SharedTokens here(network());
  ASSERT_TRUE(here.add(token_of_hub(1), hub_certificate(), kLater));
  ASSERT_TRUE(here.add(token_of_hub(2), hub_certificate(), kLater));
  ASSERT_TRUE(here.withdraw(end_of(token_of_hub(2)), hub_certificate()));
  SharedTokens there(network());
  const auto news = pass_on(here, there);
  EXPECT_EQ(news.tokens.size(), 2u);
  EXPECT_EQ(news.withdrawn.size(), 1u);
  EXPECT_EQ(there.digest(), here.digest());
  EXPECT_TRUE(pass_on(here, there).empty());
  SharedTokens again(network());
  again.read(there.write(), kLater);
  EXPECT_EQ(again.digest(), here.digest());
}

TEST(SharedTokens, OfARevokedHubAreNeitherTakenNorKept) {
  SharedTokens here(network());
  ASSERT_TRUE(here.add(token_of_hub(1), hub_certificate(), kLater));
  SharedTokens there(network());
  EXPECT_TRUE(pass_on(here, there, true).empty());
  const Id maker = control::derive_id(network(), Role::kHub, hub_certificate().identity);
  EXPECT_EQ(here.end_those_of(maker).size(), 1u);
  EXPECT_EQ(here.digest(), TokensDigest{});
}

TEST(SharedTokens, ThatNobodyMayHaveSignedAreRefused) {
  SharedTokens tokens(network());
  control::TokenRecord longer = token_of_hub(1);
  longer.expiry_seconds += 1;
  EXPECT_FALSE(tokens.add(longer, hub_certificate(), kLater));
  EXPECT_FALSE(tokens.add(token_of_hub(1), hub_certificate(), kLater + std::chrono::hours(48)));
  EXPECT_FALSE(tokens.add(token_of_hub(1), hub_certificate(), kLater + -std::chrono::hours(2)));
  EXPECT_TRUE(tokens.add(token_of_hub(1), hub_certificate(), kLater));
  tokens.forget_ended(kLater + std::chrono::hours(48));
  EXPECT_EQ(tokens.digest(), TokensDigest{});
}

}  // namespace
}  // namespace ginnel::node

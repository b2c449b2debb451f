#include "local_api/http/percent_encoding.h"

#include <gtest/gtest.h>

namespace ginnel::local_api {
namespace {

TEST(PercentEncoding, RoundTrips) {
  EXPECT_EQ(percent_encoded("bob-2"), "bob-2");
  EXPECT_EQ(percent_encoded("a/b c?"), "a%2Fb%20c%3F");
  EXPECT_EQ(percent_decoded("a%2Fb%20c%3F"), "a/b c?");
  EXPECT_EQ(percent_decoded("100%"), "100%");
  EXPECT_EQ(percent_decoded("%zz%4"), "%zz%4");
}

}  // namespace
}  // namespace ginnel::local_api

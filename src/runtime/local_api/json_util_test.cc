#include "runtime/local_api/json_util.h"

#include <gtest/gtest.h>

#include "runtime/local_api/percent_encoding.h"

namespace ginnel::local_api {
namespace {

using nlohmann::json;

TEST(JsonUtil, MissingOrMistypedValuesUseFallback) {
  const json object = json::parse(R"({"a":"x","n":1.5,"b":true,"l":["x",1,"y"],"o":{},"z":null})");
  EXPECT_EQ(string_at(object, "a"), "x");
  EXPECT_EQ(string_at(object, "n", "other"), "other");
  EXPECT_EQ(string_at(object, "none"), "");
  EXPECT_TRUE(bool_at(object, "b"));
  EXPECT_TRUE(bool_at(object, "a", true));
  EXPECT_EQ(string_at(child(object, "none"), "deeper"), "");
}

TEST(JsonUtil, DumpReplacesInvalidUtf8) {
  EXPECT_EQ(dump({{"name", "a\xff"}}), "{\"name\":\"a\uFFFD\"}");
}

TEST(PercentEncoding, RoundTrips) {
  EXPECT_EQ(percent_encoded("bob-2"), "bob-2");
  EXPECT_EQ(percent_encoded("a/b c?"), "a%2Fb%20c%3F");
  EXPECT_EQ(percent_decoded("a%2Fb%20c%3F"), "a/b c?");
  EXPECT_EQ(percent_decoded("100%"), "100%");
  EXPECT_EQ(percent_decoded("%zz%4"), "%zz%4");
}

}  // namespace
}  // namespace ginnel::local_api

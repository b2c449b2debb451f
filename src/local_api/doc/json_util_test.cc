#include "local_api/doc/json_util.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace ginnel::local_api

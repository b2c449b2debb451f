#include "local_api/server/body_values.h"

#include <gtest/gtest.h>

#include <string>

namespace ginnel::local_api {
namespace {

TEST(BodyValues, CountsKeysAndValues) {
  EXPECT_EQ(max_json_values(""), 1u);
  EXPECT_EQ(max_json_values(R"("a")"), 1u);
  EXPECT_EQ(max_json_values(R"({"a":[1,2],"b":{}})"), 8u);
  EXPECT_EQ(max_json_values(std::string(1000, '[')), 1001u);
}

TEST(BodyValues, IgnoresStringContents) {
  EXPECT_EQ(max_json_values(R"(["[[,,::{{", 1])"), 3u);
  EXPECT_EQ(max_json_values(R"(["\"[[", 1])"), 3u);
  EXPECT_EQ(max_json_values(R"(["\\", [1]])"), 4u);
  EXPECT_EQ(max_json_values(R"(["never ends [[[[ \")"), 2u);
}

}  // namespace
}  // namespace ginnel::local_api

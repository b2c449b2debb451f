#include "local_api/http/page.h"

#include <gtest/gtest.h>

namespace ginnel::local_api {
namespace {

TEST(Page, PagesPartitionTheMatches) {
  std::vector<std::string> all, expected;
  for (int i = 0; i < 100; ++i) all.push_back("Node-" + std::to_string(i));
  std::ranges::copy_if(all, std::back_inserter(expected),
                       [](const std::string& name) { return name[5] == '1' || name[5] == '7'; });
  for (const std::size_t limit : {1u, 7u, 22u, 500u}) {
    std::vector<std::string> listed;
    for (std::size_t offset = 0; offset < 30; offset += limit) {
      std::string target = "/v1/peers?search=node-1+E%2D7";
      add_query(target, "offset", std::to_string(offset));
      add_query(target, "limit", std::to_string(limit));
      auto rows = all;
      const auto others = Page::parse(target)->select(rows, std::identity());
      EXPECT_EQ(rows.size() + others.size(), expected.size());
      listed.insert(listed.end(), rows.begin(), rows.end());
    }
    EXPECT_EQ(listed, expected);
  }
}

TEST(Page, RejectsMalformedNumbers) {
  for (const char* query : {"?limit=", "?limit=-1", "?offset=1x", "?offset=99999999999999999999"})
    EXPECT_FALSE(Page::parse(query)) << query;
}

TEST(Page, QueryValuesSurviveEncoding) {
  std::string target = "/v1/nodes";
  for (const char* value : {"a=b&c", "+ ?%"}) add_query(target, "tag", value);
  EXPECT_EQ(query_values(target, "tag"), (std::vector<std::string>{"a=b&c", "+ ?%"}));
  EXPECT_EQ(path_of(target), "/v1/nodes");
}

}  // namespace
}  // namespace ginnel::local_api

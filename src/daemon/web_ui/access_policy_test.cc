#include "daemon/web_ui/access_policy.h"

#include <gtest/gtest.h>

namespace ginnel::web_ui {
namespace {

int status_for(const AccessPolicy& policy, std::string host, std::string target = "/",
               std::string method = "GET") {
  const auto path = policy.check({.method = method, .target = target, .host = host});
  return path ? 200 : path.error().status;
}

TEST(WebAccessPolicy, AllowsOnlyAddressesAndKnownHosts) {
  const AccessPolicy policy{.is_public = true, .names = {"Page.example"}};
  for (const char* host :
       {"127.0.0.1:9", "[::1]:7780", "10.66.0.2", "LOCALHOST:1", "page.example."}) {
    EXPECT_EQ(status_for(policy, host), 200) << host;
  }
  for (const char* host : {"evil.example", "127.0.0.1.evil.example", "localhost.evil.example:7780",
                           "x.page.example", "localhost:1@evil.example", "[::1", "."}) {
    EXPECT_EQ(status_for(policy, host), 421) << host;
  }
}

TEST(WebAccessPolicy, OnlyTheExactTokenMakesAnAdmin) {
  for (const bool is_public : {false, true}) {
    const AccessPolicy policy{.is_public = is_public, .token = "abc"};
    for (const std::string prefix : {"", "/t/", "/t/ab", "/t/abd", "/t/abcd"}) {
      EXPECT_EQ(status_for(policy, "localhost", prefix + "/v1/audit?x"), 403) << prefix;
      EXPECT_EQ(status_for(policy, "localhost", prefix + "/metrics"), is_public ? 200 : 403);
    }
    EXPECT_EQ(status_for(policy, "localhost", "/t/abc/v1/audit"), 200);
    EXPECT_EQ(status_for(policy, "localhost", "/t/abc/", "POST"), 405);
  }
  EXPECT_EQ(status_for({}, "localhost", "/t//v1/audit"), 403);
}

TEST(WebAccessPolicy, PublicMetricsOpenNothingElse) {
  const AccessPolicy policy{.has_public_metrics = true};
  EXPECT_EQ(status_for(policy, "localhost", "/metrics?x"), 200);
  for (const char* path : {"/", "/v1/status", "/v1/audit", "/metrics/../v1/status"}) {
    EXPECT_EQ(status_for(policy, "localhost", path), 403) << path;
  }
}

}  // namespace
}  // namespace ginnel::web_ui

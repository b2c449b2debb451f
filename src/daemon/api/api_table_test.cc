#include <gtest/gtest.h>

#include "daemon/api/api_router.h"

namespace ginnel::daemon {
namespace {

std::set<std::string> calls_that_require(ApiRole role) {
  std::set<std::string> out;
  for (const ApiRouter::Route& route : ApiRouter::table()) {
    if (route.role == role) out.insert(std::string(route.method) + " " + std::string(route.path));
  }
  return out;
}

// Adding a call to one of these lists gives it to users who are not admins.
TEST(ApiTable, OnlyTheListedCallsAreOpenToUsersWhoAreNotAdmins) {
  const std::set<std::string> read_only = {
      "GET /v1/policy",       "GET /v1/hubs",          "GET /v1/kind",    "GET /v1/locks",
      "GET /v1/map",          "GET /v1/master",        "GET /v1/members", "GET /v1/nodes",
      "GET /v1/peers",        "GET /v1/routes",        "GET /v1/status",  "GET /v1/why/",
      "POST /v1/policy/test", "POST /v1/master/watch", "POST /v1/wait",   "POST /v1/policy/diff",
      "GET /v1/resolve/",     "GET /v1/members/",      "GET /v1/level"};
  const std::set<std::string> application = {
      "POST /v1/attach",       "POST /v1/connect",       "POST /v1/event",
      "POST /v1/events",       "POST /v1/ping",          "POST /v1/query",
      "POST /v1/respond",      "POST /v1/served",        "POST /v1/tags",
      "POST /v1/metadata/get", "POST /v1/metadata/put",  "POST /v1/metadata/del",
      "POST /v1/metadata/ls",  "POST /v1/metadata/read", "POST /v1/metadata/publish",
      "POST /v1/metadata/sync"};
  EXPECT_EQ(calls_that_require(ApiRole::kNone), std::set<std::string>());
  EXPECT_EQ(calls_that_require(ApiRole::kReadOnly), read_only);
  EXPECT_EQ(calls_that_require(ApiRole::kApplication), application);
}

// Covers every route, so a new call is closed to the role until it is added here.
TEST(ApiTable, EnrollRoleHasOnlyItsOwnCallsAndSharesThemOnlyWithAdmins) {
  const std::set<std::string_view> own = {"/v1/enroll/devices", "/v1/enroll/token",
                                          "/v1/enroll/client", "/v1/enroll/extend"};
  ApiGrant both(ApiRole::kEnroll);
  both.add(ApiRole::kReadOnly);
  for (const ApiRouter::Route& route : ApiRouter::table()) {
    const bool is_own = own.contains(route.path);
    EXPECT_EQ(ApiGrant(ApiRole::kEnroll).allows(route.role), is_own) << route.path;
    EXPECT_EQ(both.allows(route.role), is_own || route.role == ApiRole::kReadOnly) << route.path;
    EXPECT_FALSE(is_own && ApiGrant(ApiRole::kApplication).allows(route.role)) << route.path;
    EXPECT_FALSE(ApiGrant().allows(route.role)) << route.path;
    EXPECT_TRUE(ApiGrant(ApiRole::kAdmin).allows(route.role)) << route.path;
  }
}

TEST(ApiTable, AdminCallsAreLoggedExceptForReadsAndStorePages) {
  for (const ApiRouter::Route& route : ApiRouter::table()) {
    if (route.role != ApiRole::kAdmin) continue;
    const bool is_read = route.method == "GET" || route.path == "/v1/revoke/plan";
    const bool is_exempt = is_read || route.path == "/v1/log" || route.path == "/v1/kv/transfer";
    EXPECT_EQ(route.audit == ApiRouter::Audit::kUnlogged, is_exempt) << route.path;
  }
}

}  // namespace
}  // namespace ginnel::daemon

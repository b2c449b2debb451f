#include "local_api/status/documents.h"

#include <gtest/gtest.h>

#include "base/problem_ids.h"

namespace ginnel {
namespace {

TEST(StatusDocument, GivesHubsTimeToRespondAfterStartup) {
  const auto is_reported = [](Errc code, double uptime_seconds) {
    const TrafficRates rates;
    DaemonInfo info;
    info.rates = &rates;
    info.uptime_seconds = uptime_seconds;
    node::StatusSnapshot status;
    status.hubs.emplace_back().diagnosis = Error{code, "text", "hint"};
    return !status_document(status, info).health.empty();
  };
  for (const Errc code : {Errc::kHubUnreachable, Errc::kHandshake}) {
    EXPECT_FALSE(is_reported(code, 0.05));
    EXPECT_TRUE(is_reported(code, 3));
  }
  EXPECT_TRUE(is_reported(Errc::kRevoked, 0.05));
}

TEST(StatusDocument, SuggestsFixForMissingTun) {
  const TrafficRates rates;
  DaemonInfo info;
  info.rates = &rates;
  EXPECT_TRUE(status_document({}, info).health.empty());
  info.tun_error =
      Error{Errc::kNoTun, "open /dev/net/tun: No such file or directory", "modprobe tun"};
  const auto health = status_document({}, info).health;
  ASSERT_EQ(health.size(), 1u);
  EXPECT_EQ(health[0].code, Errc::kNoTun);
  EXPECT_EQ(health[0].fix, "modprobe tun");
}

TEST(StatusDocument, WarnsAboutHubWithoutPublicAddress) {
  const TrafficRates rates;
  DaemonInfo info;
  info.rates = &rates;
  info.hub = info.lacks_public_address = true;
  const auto health = status_document({}, info).health;
  ASSERT_EQ(health.size(), 1u);
  EXPECT_EQ(health[0].code, HealthCode::kHubPublic);
}

}  // namespace
}  // namespace ginnel

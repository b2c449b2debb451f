#include "daemon/documents.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace ginnel::runtime {
namespace {

TEST(StatusDocument, SaysWhatMendsAMissingTunDeviceAsDoctorDoes) {
  const TrafficRates rates;
  DaemonFacts facts;
  facts.rates = &rates;
  EXPECT_TRUE(status_json({}, facts)["health"].empty());
  facts.no_tun =
      Error{Errc::kNoTun, "open /dev/net/tun: No such file or directory", "modprobe tun"};
  const auto health = status_json({}, facts)["health"];
  ASSERT_EQ(health.size(), 1u);
  EXPECT_EQ(health[0]["code"], "E_NO_TUN");
  EXPECT_EQ(health[0]["fix"], "modprobe tun");
}

TEST(StatusDocument, SaysThatNobodyCanFindAHubWithoutAnAddress) {
  const TrafficRates rates;
  DaemonFacts facts;
  facts.rates = &rates;
  facts.hub = facts.lacks_public = true;
  const auto health = status_json({}, facts)["health"];
  ASSERT_EQ(health.size(), 1u);
  EXPECT_EQ(health[0]["code"], "E_HUB_PUBLIC");
}

}  // namespace
}  // namespace ginnel::runtime

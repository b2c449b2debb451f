#include "runtime/status/traffic_rates.h"

#include <gtest/gtest.h>

namespace ginnel {
namespace {

node::PeerActivity peer_sample(std::string name, std::uint64_t rx, std::uint64_t tx) {
  return {.name = std::move(name), .rx_bytes = rx, .tx_bytes = tx};
}

PeerInfo peer_named(std::string name) {
  PeerInfo out;
  out.name = std::move(name);
  return out;
}

TEST(TrafficRates, ComputesBitsPerSecondFromLastTwoSamples) {
  TrafficRates rates;
  rates.sample(Instant{0}, {peer_sample("phone", 1000, 0), peer_sample("tablet", 0, 50)});
  EXPECT_EQ(rates.rate_for(peer_named("phone")).rx, 0);
  rates.sample(Instant{0} + 2s, {peer_sample("phone", 3000, 500), peer_sample("tablet", 0, 50)});
  EXPECT_EQ(rates.rate_for(peer_named("phone")).rx, 8000);
  EXPECT_EQ(rates.rate_for(peer_named("phone")).tx, 2000);
  EXPECT_EQ(rates.rate_for(peer_named("tablet")).tx, 0);
}

TEST(TrafficRates, CounterResetYieldsZero) {
  TrafficRates rates;
  rates.sample(Instant{0}, {peer_sample("phone", 1000, 1000)});
  rates.sample(Instant{0} + 1s, {peer_sample("phone", 10, 2000)});
  EXPECT_EQ(rates.rate_for(peer_named("phone")).rx, 0);
  EXPECT_EQ(rates.rate_for(peer_named("phone")).tx, 8000);
}

TEST(TrafficRates, DropsDepartedPeers) {
  TrafficRates rates;
  rates.sample(Instant{0}, {peer_sample("phone", 0, 0)});
  rates.sample(Instant{0} + 1s, {});
  rates.sample(Instant{0} + 2s, {peer_sample("phone", 1000, 0)});
  EXPECT_EQ(rates.rate_for(peer_named("phone")).rx, 0);
}

}  // namespace
}  // namespace ginnel

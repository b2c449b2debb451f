#include "local_api/status/traffic_rates.h"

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
  for (const Nanoseconds time : {500ms, 1000ms})
    rates.select_peers(Instant{0} + time, node::Directory());
  rates.sample(Instant{0} + 2s, {peer_sample("phone", 1000, 0)});
  EXPECT_EQ(rates.rate_for(peer_named("phone")).rx, 0);
}

TEST(TrafficRates, SamplesBusyPeersEverySecondAndIdleOnesInTurn) {
  node::Directory directory;
  for (int i = 0; i < 10'000; ++i) {
    node::PeerRecord record;
    record.id = Id::parse("C00112233-4455-8677-8899-aabbccd" + std::to_string(10'000 + i)).value();
    directory.set_record(record);
  }
  const Id busy = directory.peers().rbegin()->first;
  TrafficRates rates;
  std::map<Id, int> visits;
  for (std::uint64_t second = 1; second <= 60; ++second) {
    const Instant now = Instant{0} + second * 1s;
    std::vector<node::PeerActivity> peers;
    for (const Id& id : rates.select_peers(now, directory)) {
      peers.push_back({.id = id, .rx_bytes = id == busy ? second * 5000 : 0});
      ++visits[id];
    }
    EXPECT_LE(peers.size(), TrafficRates::kIdleSamplesMax + 1);
    rates.sample(now, peers);
  }
  EXPECT_EQ(visits.size(), 10'000u);
  EXPECT_GT(visits[busy], 20);
  EXPECT_EQ(rates.rate_for({.id = busy}).rx, 40'000);
}

}  // namespace
}  // namespace ginnel

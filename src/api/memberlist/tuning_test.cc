#include "api/memberlist/tuning.h"

#include <gtest/gtest.h>

#include "api/memberlist/memberlist_options.h"
#include "proto/swim/testing/agent_cluster.h"

namespace ginnel::gossip {
namespace {

std::string error_text(const Tuning& tuning) {
  swim::Config config = swim::Config::lan();
  const auto done = apply(tuning, config);
  return done ? "" : done.error().text;
}

TEST(Tuning, UnsetFieldsKeepPresetValues) {
  swim::Config config = swim::Config::wan();
  ASSERT_TRUE(apply({.probe_timeout = 4s, .push_pull_interval = 0s}, config));
  EXPECT_EQ(config.probe_timeout, 4s);
  EXPECT_EQ(config.push_pull_interval, 0s);
  EXPECT_EQ(config.probe_interval, swim::Config::wan().probe_interval);
  EXPECT_EQ(config.gossip_nodes, 4u);
  for (const auto& preset : {swim::Config::lan(), swim::Config::wan(), swim::Config::local()}) {
    swim::Config same = preset;
    EXPECT_TRUE(apply({}, same));
  }
}

TEST(Tuning, RejectsInvalidSettingByName) {
  EXPECT_EQ(error_text({.probe_timeout = 2s}),
            "tuning: probe_timeout 2000 ms: must be shorter than probe_interval, 1000 ms");
  EXPECT_EQ(error_text({.probe_interval = 500ms}),
            "tuning: probe_timeout 500 ms: must be shorter than probe_interval, 500 ms");
  EXPECT_EQ(error_text({.gossip_interval = 0s}),
            "tuning: gossip_interval 0 ms: must be between 1 ms and 3600000 ms");
  EXPECT_EQ(error_text({.gossip_nodes = 0}), "tuning: gossip_nodes 0: must be between 1 and 100");
  EXPECT_EQ(error_text({.suspicion_mult = 0}),
            "tuning: suspicion_mult 0: must be between 1 and 100");
  EXPECT_EQ(error_text({.packet_bytes = 100}),
            "tuning: packet_bytes 100: must be between 1000 and 65507");
  EXPECT_EQ(error_text({.push_pull_interval = 1ms}),
            "tuning: push_pull_interval 1 ms: must be between 100 ms and 3600000 ms");
  EXPECT_EQ(error_text({.tcp_timeout = -1s}),
            "tuning: tcp_timeout -1000 ms: must be between 1 ms and 3600000 ms");
}

// Returns the sizes of the datagrams, by time, that a member with a backlog sends in one second.
std::map<Instant, std::vector<std::size_t>> gossip_rounds(MemberlistOptions options) {
  options.name = "tuned";
  options.app = "none";
  options.tuning.probe_interval = 1h;
  swim::testing::AgentCluster cluster;
  swim::Agent& agent = cluster[cluster.add(to_agent_config(options).value())];
  for (int i = 0; i < 12; ++i) cluster.join(cluster.add(), 0);
  cluster.run(20s);
  for (int i = 0; i < 1000; ++i) agent.broadcast(cluster.now(), ByteVector(100)).value();
  std::map<Instant, std::vector<std::size_t>> out;
  ByteVector buffer(65'536);
  for (Instant now = cluster.now(); now < cluster.now() + 1s; now = now + 1ms) {
    agent.handle_timeout(now);
    while (const auto transmit = agent.poll_transmit(now, buffer))
      out[now].push_back(transmit->size);
  }
  return out;
}

// pekonode's Amount, Cycle and Size.
TEST(Tuning, ShapesGossipTraffic) {
  for (const auto& [nodes, interval, size] :
       {std::tuple(1u, 250ms, 1000u), std::tuple(5u, 100ms, 4000u)}) {
    const auto rounds = gossip_rounds(
        {.compress = false,
         .tuning = {.gossip_interval = interval, .gossip_nodes = nodes, .packet_bytes = size}});
    EXPECT_EQ(std::ssize(rounds), 1s / interval);
    for (const auto& [at, datagrams] : rounds) {
      EXPECT_EQ(datagrams.size(), nodes);
      EXPECT_LE(std::ranges::max(datagrams), size);
      EXPECT_GT(std::ranges::min(datagrams), size - 150);
    }
  }
}

TEST(Tuning, CompressionShrinksDatagrams) {
  const auto first_size = [](bool compress) {
    return gossip_rounds({.compress = compress}).begin()->second.at(0);
  };
  EXPECT_LT(2 * first_size(true), first_size(false));
}

}  // namespace
}  // namespace ginnel::gossip

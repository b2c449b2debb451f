#include "config/reload.h"

#include <gmock/gmock.h>

namespace ginnel::config {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(Reload, AppliesReloadableKeysAndListsOthers) {
  LoadedConfig running = load("[log]\nlevel = \"info\"\n[tun]\nmtu = 1392\n");
  const LoadedConfig file =
      load("[log]\nlevel = \"debug\"\n[tun]\nmtu = 1300\n[punch]\nenable = false\n");
  const ReloadPlan plan = apply_reload(running, file);
  EXPECT_THAT(plan.changed, ElementsAre("punch.enable", "log.level"));
  EXPECT_THAT(plan.restart, ElementsAre("tun.mtu"));
  EXPECT_EQ(running.config.log.level, LogLevel::kDebug);
  EXPECT_FALSE(running.config.punch.enable);
  EXPECT_EQ(running.config.tun.mtu, 1392);
}

TEST(Reload, AppliesMetering) {
  LoadedConfig running = load("");
  const ReloadPlan plan =
      apply_reload(running, load("[network]\nmetered = true\n[uplinks]\nmetered = [\"wwan*\"]\n"));
  EXPECT_THAT(plan.changed, ElementsAre("network.metered", "uplinks.metered"));
  EXPECT_TRUE(running.config.network.metered);
  EXPECT_THAT(running.config.uplinks.metered, ElementsAre("wwan*"));
}

TEST(Reload, AppliesRepairAndRelayLimits) {
  LoadedConfig running = load("[hub]\n");
  const ReloadPlan plan = apply_reload(
      running, load("[link]\noverhead_max = \"5%\"\n[hub]\nrelay_rate = \"20mbit\"\n"));
  EXPECT_THAT(plan.changed, ElementsAre("link.overhead_max", "hub.relay_rate"));
  EXPECT_EQ(running.config.link.overhead_max, 0.05);
  EXPECT_EQ(running.config.hub->relay_rate, 20'000'000u);
}

TEST(Reload, AppliesPathPreferenceAndPeerRelayRate) {
  LoadedConfig running = load("");
  apply_reload(running,
               load("[paths]\nprefer = \"fastest\"\n[relay]\nenable = true\nrate = \"20mbit\"\n"));
  EXPECT_EQ(running.config.paths.prefer, path::Preference::kFastest);
  EXPECT_EQ(running.config.relay.rate, 20'000'000u);
  EXPECT_FALSE(running.config.relay.enable) << "needs a restart";
}

TEST(Reload, ReportsPendingRestartKeysAgain) {
  LoadedConfig running = load("");
  const LoadedConfig file = load("[node]\nname = \"other\"\n[log]\nlevel = \"warn\"\n");
  apply_reload(running, file);
  const ReloadPlan second = apply_reload(running, file);
  EXPECT_THAT(second.changed, IsEmpty());
  EXPECT_THAT(second.restart, ElementsAre("node.name"));
}

TEST(Reload, HubsAndLogFormatRequireRestart) {
  LoadedConfig running = load("[network]\nhubs = [\"a:1\"]\n");
  const ReloadPlan plan = apply_reload(
      running, load("[network]\nhubs = [\"a:1\", \"b:1\"]\n[log]\nformat = \"json\"\n"));
  EXPECT_THAT(plan.changed, IsEmpty());
  EXPECT_THAT(plan.restart, ElementsAre("network.hubs", "log.format"));
}

TEST(Reload, AddedOrRemovedSectionRequiresRestart) {
  LoadedConfig running = load("");
  EXPECT_THAT(apply_reload(running, load("[hub]\nprobe_port = 7000\n")).restart,
              ::testing::Contains("hub.probe_port"));
  LoadedConfig hub = load("[hub]\nprobe_port = 7000\n");
  EXPECT_THAT(apply_reload(hub, load("")).restart, ::testing::Contains("hub.probe_port"));
}

TEST(Reload, AddedPeerNeedsRestart) {
  const auto peer = [](const std::string& name, const std::string& key, const std::string& range) {
    return "[[wireguard.peer]]\nname = \"" + name + "\"\npublic_key = \"" + key +
           "\"\nallowed_ips = [\"" + range + "\"]\n";
  };
  const std::string phone =
      peer("phone", "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw=", "10.66.9.1");
  const LoadedConfig file =
      load(phone + peer("tablet", "WGmv9FBUlzLLqu1eXfm7MEptoTHg5Xaz1a1KGnaPGns=", "10.66.9.2"));
  LoadedConfig running = load(phone);
  EXPECT_EQ(apply_reload(running, file).restart.size(), 3u);
}

TEST(Reload, UnchangedFileIsNoOp) {
  LoadedConfig running = load("[log]\nlevel = \"info\"\n");
  const ReloadPlan plan = apply_reload(running, load("# a comment\n[log]\nlevel = \"info\"\n"));
  EXPECT_THAT(plan.changed, IsEmpty());
  EXPECT_THAT(plan.restart, IsEmpty());
}

}  // namespace
}  // namespace ginnel::config

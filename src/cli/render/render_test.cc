#include "cli/render/render.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "base/rfc3339.h"
#include "cli/render/humanize.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

std::string golden(const std::string& name) {
  std::ifstream in(GINNEL_TESTDATA "/" + name);
  EXPECT_TRUE(in) << name;
  return {std::istreambuf_iterator(in), {}};
}
const Wall kNow = *parse_rfc3339("2026-01-02T03:04:05Z");

doc::Status parse_status(std::string_view text) { return doc::decode<doc::Status>(text).value(); }
doc::Why parse_why(std::string_view text) { return doc::decode<doc::Why>(text).value(); }
doc::Pong parse_pong(std::string_view text) { return doc::decode<doc::Pong>(text).value(); }

TEST(Render, StatusMatchesGolden) {
  EXPECT_EQ(render_status(parse_status(golden("status.json")), {.terminal = true, .now = kNow}),
            golden("status.txt"));
}
TEST(Render, PrintsRawRatesWithoutTerminal) {
  const std::string text = render_status(parse_status(golden("status.json")), {.now = kNow});
  EXPECT_NE(text.find("1200000"), std::string::npos);
  EXPECT_EQ(text.find('\x1b'), std::string::npos);
}
TEST(Render, StatusShowsASingleUplinkOnlyIfItIsMetered) {
  doc::Status status = parse_status(R"({"uplinks":[{"name":"wwan0","state":"active",
      "selected":true,"metered":true,"rx_bytes":5200000000,"tx_bytes":80000}]})");
  EXPECT_THAT(render_status(status, {.now = kNow}),
              testing::HasSubstr("uplink wwan0  active  metered  sent 80kB, received 5.2GB\n"));
  status.uplinks[0].metered = false;
  EXPECT_EQ(render_status(status, {.now = kNow}).find("wwan0"), std::string::npos);
}
TEST(Render, ColorsPreserveAlignment) {
  const doc::Status status = parse_status(golden("status.json"));
  std::string text = render_status(status, {.terminal = true, .color = true, .now = kNow});
  EXPECT_NE(text.find("\x1b[32monline\x1b[0m"), std::string::npos);
  for (std::size_t at; (at = text.find('\x1b')) != std::string::npos;)
    text.erase(at, text.find('m', at) - at + 1);
  EXPECT_EQ(text, golden("status.txt"));
}

TEST(Render, WhyMatchesGolden) {
  EXPECT_EQ(render_why(parse_why(golden("why.json")), {.terminal = true, .now = kNow}),
            golden("why.txt"));
}
TEST(Render, WhyComparesPaths) {
  const doc::Why report = parse_why(R"({"comparison":[
      {"via":null,"rtt":0.24,"loss":0.125,"cost":0.417},
      {"via":"hub","rtt":0.05,"loss":0,"cost":0.05,"carries_less":true},
      {"via":"vps","rtt":0.06,"loss":0,"cost":0.06,"selected":true}]})");
  EXPECT_THAT(render_why(report, {}),
              testing::ContainsRegex(
                  "direct +240.*12.5% +417.*via hub.*lower throughput\nvia vps.*in use"));
}
TEST(Render, WhyShowsAgeOfMeasurements) {
  doc::Why report = parse_why(R"({"comparison":[{"age":40},{"via":"hub","age":90}]})");
  const auto has_idle_note = testing::HasSubstr("only while there is traffic");
  EXPECT_THAT(render_why(report, {}), testing::ContainsRegex("direct.* 40s .*via hub.* 1m "));
  EXPECT_THAT(render_why(report, {}), has_idle_note);
  report.comparison[0].age = 1s;
  EXPECT_THAT(render_why(report, {}), testing::Not(has_idle_note));
}
TEST(Render, WhyDoesNotAssumeThatRelayIsHub) {
  EXPECT_THAT(render_why(parse_why(R"({"repair":{"paced":"hub_rate"}})"), {}),
              testing::HasSubstr("the relay has a rate limit"));
}
TEST(Render, WhyNamesEndThatPrefersDirect) {
  const auto why = [](const char* end) {
    const doc::Why report{.peer = {.name = "bob"}, .pinned_by = end};
    return render_why(report, {});
  };
  EXPECT_THAT(why("self"), testing::HasSubstr("this node has paths.prefer"));
  EXPECT_THAT(why("peer"), testing::HasSubstr("bob has paths.prefer"));
}
TEST(Render, WhyShowsReasonsOfSelection) {
  const doc::Why report{.selection = doc::Why::Selection{"held down", "it failed"}};
  EXPECT_THAT(render_why(report, {}),
              testing::HasSubstr("selection: held down\nlast change: it failed\n"));
}
TEST(Render, StatusDescribesPeerRelay) {
  const doc::Status status = parse_status(R"({"self":{"relay":{"clients":2,"rate":200000000}}})");
  EXPECT_THAT(render_status(status, {}),
              testing::HasSubstr("\npeer relay for 2 nodes, limit 200Mbit/s\n"));
}
TEST(Render, WhyReportsUnresponsiveHub) {
  const doc::Why report = parse_why(R"({"peer":{"name":"paris"},"hub":{"state":"connecting"}})");
  EXPECT_THAT(render_why(report, {}), testing::HasSubstr("this hub is not responding"));
  EXPECT_THAT(render_why(report, {}), testing::Not(testing::HasSubstr("KIND")));
}
TEST(Render, WhyExplainsPingLoss) {
  EXPECT_THAT(render_why({.path = {.loss = 0.125}}, {}),
              testing::HasSubstr("12.5% of recent pings"));
  EXPECT_THAT(render_why({.path = {.loss = 0.7}}, {}),
              testing::HasSubstr("does not trigger repair"));
  EXPECT_THAT(render_why({.path = {.loss = 0.5}}, {}), testing::Not(testing::HasSubstr("outage")));
  EXPECT_THAT(render_why({.path = {.loss = 0.1}, .repair = {.is_on = true}}, {}),
              testing::Not(testing::HasSubstr("pings")));
}

TEST(Render, WhyExplainsPacing) {
  const doc::Why report{.repair = {.pacing = Pacing::kSaturated}};
  EXPECT_THAT(render_why(report, {}), testing::HasSubstr("this node saturates the path"));
  EXPECT_EQ(repair_text(report.repair), "paced");
}

TEST(Render, PeerAndHubTables) {
  const doc::Status status = parse_status(golden("status.json"));
  EXPECT_EQ(render_peers({.peers = {status.peers[0]}}, {.now = kNow}),
            "NAME  ID                                     "
            "ADDRESS    STATE   PATH                           RTT    SEEN\n"
            "bob   C0190c3f2-6f3a-8c1d-9e2b-001122334401  "
            "10.66.0.3  online  direct udp4 198.51.100.7:4164  3.1ms  now\n");
  EXPECT_EQ(render_hubs({doc::HubRoles{.hubs = {status.hubs[0]}}}, {}),
            "NAME   ID                                     "
            "STATE   ROLE  RTT   ENDPOINT\n"
            "hub-a  S0190c3f2-6f3a-8c1d-9e2b-001122334401  "
            "online  -     10ms  203.0.113.9:7700\n");
}
TEST(Render, ReportsMovedHub) {
  const doc::Hub hub{
      {.name = "paris", .endpoint = "198.51.100.7:7700", .moved_from = "203.0.113.9:7700"}};
  const std::string expected = "paris moved from 203.0.113.9:7700 to 198.51.100.7:7700\n";
  EXPECT_THAT(render_status({doc::HubRoles{.hubs = {hub}}}, {}), testing::HasSubstr(expected));
  EXPECT_THAT(render_why({.hub = hub}, {}), testing::HasSubstr(expected));
  EXPECT_THAT(render_hubs({doc::HubRoles{.hubs = {hub}}}, {}),
              testing::HasSubstr("moved from 203.0.113.9"));
}
TEST(Render, PongLines) {
  EXPECT_EQ(
      render_pong(parse_pong(R"({"seq":1,"peer":{"name":"bob","address":"10.66.0.3"},"rtt":0.0031,)"
                             R"("path":{"kind":"punched","endpoint":"198.51.100.7:4164"}})")),
      "pong from bob (10.66.0.3) via punched udp4 198.51.100.7:4164 in 3.1 ms");
  EXPECT_EQ(render_pong(parse_pong(
                R"({"seq":1,"peer":{"name":"bob","address":"10.66.0.3"},"rtt":0.041,)"
                R"("path":{"kind":"relay-udp","via":"hub-b","reason":"R_SYMMETRIC_NAT"}})")),
            "pong from bob (10.66.0.3) via relay-udp hub-b in 41.0 ms");
  EXPECT_EQ(render_pong(parse_pong(R"({"seq":4,"peer":{"name":"bob"},"rtt":null})")),
            "no reply from bob (seq 4)");
}
TEST(Humanize, FormatsNumbersCompactly) {
  EXPECT_EQ(milliseconds_text(0.0031), "3.1ms");
  EXPECT_EQ(milliseconds_text(0.041), "41ms");
  EXPECT_EQ(milliseconds_text(1.24), "1.2s");
  EXPECT_EQ(rate_text(0), "0");
  EXPECT_EQ(rate_text(999), "999");
  EXPECT_EQ(rate_text(999.6), "1.0k");
  EXPECT_EQ(rate_text(1.2e6), "1.2M");
  EXPECT_EQ(age_text(2), "now");
  EXPECT_EQ(age_text(273600), "3d4h");
  EXPECT_EQ(age_text(3660), "1h1m");
  EXPECT_EQ(percent_text(0.048), "4.8%");
}
TEST(Humanize, NamesNatTypes) {
  EXPECT_EQ(nat_text("eim", "apdf"), "port-restricted");
  EXPECT_EQ(nat_text("apdm", "apdf"), "symmetric");
  EXPECT_EQ(nat_text("none", "none"), "none");
  EXPECT_EQ(nat_text("none", "unknown"), "none");
  EXPECT_EQ(nat_text("none", "apdf"), "firewall");
  EXPECT_EQ(nat_text("", ""), "unknown");
  EXPECT_EQ(reason_text("R_NO_CANDIDATES"), "no candidates");
}
TEST(Table, CountsCharactersNotBytes) {
  Table table({"A", "B"});
  table.add({"ü", "x"});
  EXPECT_EQ(table.text(), "A  B\nü  x\n");
}

}  // namespace
}  // namespace ginnel::cli

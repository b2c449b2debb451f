#include "daemon/web_ui/metrics.h"

#include <gmock/gmock.h>

namespace ginnel::web_ui {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string status_metrics(const std::string& status) {
  return metrics_text(doc::decode<doc::Status>(status).value(), {}, {});
}

std::string metrics_of(const std::string& peers) {
  return status_metrics(R"({"peers":[)" + peers + "]}");
}

TEST(Metrics, EscapesLabelValues) {
  EXPECT_THAT(metrics_of(R"({"name":"a\"} 1\nforged\\"})"),
              HasSubstr(R"(ginnel_peer_up{peer="a\"} 1\nforged\\"} 0)"));
}

TEST(Metrics, DuplicateNamesGetDistinctLabels) {
  const std::string first = "C0190c3f2-6f3a-8c1d-9e2b-001122334402";
  const std::string second = "C0190c3f2-6f3a-8c1d-9e2b-0011223344ff";
  EXPECT_THAT(
      metrics_of(R"({"name":"bob","state":"online","id":")" + first + R"("},{"name":"bob","id":")" +
                 second + R"("})"),
      HasSubstr("ginnel_peer_up{peer=\"" + second + "\"} 0\nginnel_peer_up{peer=\"bob\"} 1\n"));
}

TEST(Metrics, OmitsUnknownValues) {
  const std::string text = metrics_of(R"({"name":"idle","path":{"kind":"none"},"rx_bytes":0},
      {"name":"bob","path":{"kind":"lan"},"rtt":null,"rx_bytes":123456789012345})");
  EXPECT_THAT(text, HasSubstr("received_bytes_total{peer=\"bob\"} 123456789012345\n"));
  EXPECT_THAT(text, Not(HasSubstr("received_bytes_total{peer=\"idle\"}")));
  EXPECT_THAT(text, Not(HasSubstr("rtt_seconds{")));
  EXPECT_THAT(text, Not(HasSubstr("master_present")));  // shared-secret networks have no Master
}

TEST(Metrics, CountsThePeersBeyondThePage) {
  const std::string text = status_metrics(
      R"({"peers":[{"name":"a","state":"online"}],"omitted":{"states":{"online":9,"down":2}}})");
  EXPECT_THAT(text, HasSubstr("ginnel_peers{state=\"online\"} 10\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_peers{state=\"down\"} 2\n"));
}

TEST(Metrics, HealthSeriesAreBoundedAndPreferUnhealthyNodes) {
  const auto text_for = [](int nodes, int unhealthy) {
    Counters counters;
    for (int i = 0; i < nodes; ++i) {
      ProblemCounts& counts = counters.health["n" + std::to_string(i)];
      if (i >= nodes - unhealthy) counts[{"E_" + std::to_string(i), "error", "Master"}] = 1;
    }
    counters.health = ProblemSeries().admit({}, counters.health);
    return metrics_text({}, {}, counters);
  };
  const auto lines = [](const std::string& text) { return std::ranges::count(text, '\n'); };
  EXPECT_EQ(lines(text_for(10'000, 1)), lines(text_for(1000, 1)));
  EXPECT_EQ(lines(text_for(10'000, 10'000)), lines(text_for(1000, 1000)));
  EXPECT_THAT(text_for(10'000, 1), HasSubstr("ginnel_node_healthy{node=\"n9999\"} 0\n"));
  EXPECT_THAT(text_for(1000, 1000), HasSubstr("ginnel_node_healthy{node=\"(other)\"} 0\n"));
}

TEST(Metrics, ANodeThatKeepsInventingSubjectsAddsFewSeriesAndHidesNothing) {
  ProblemSeries series;
  std::set<ProblemKind> scraped;
  Instant now;
  for (int i = 0; i < 1000; ++i, now = now + 15s) {
    const ProblemCounts real{{{"E_NO_ROUTER", "error", "router " + std::to_string(i / 100)}, 1}};
    const ProblemCounts invented{{{"E_DISK", "error", std::to_string(i)}, 1}};
    const ProblemsByNode out = series.admit(now, {{"mallory", invented}, {"victim", real}});
    EXPECT_EQ(out.at("victim"), real);
    ASSERT_EQ(out.at("mallory").size(), 1u);
    EXPECT_EQ(out.at("mallory").begin()->first.severity, "error");
    scraped.insert(out.at("mallory").begin()->first);
  }
  EXPECT_EQ(scraped.size(), ProblemSeries::kKindsMax + 1);
  const ProblemsByNode later{{"mallory", {{{"E_DISK", "error", "node mallory"}, 1}}}};
  EXPECT_EQ(series.admit(now + ProblemSeries::kPeriod, later), later);
}

TEST(Metrics, ShowsEachUsableUplink) {
  const std::string text = status_metrics(R"({"uplinks":[{"name":"eth0","state":"down"},
      {"name":"eth1","state":"active","selected":true,"rtt":0.05,
       "metered":true,"rx_bytes":7,"tx_bytes":9},
      {"name":"wwan0","state":"unused"}]})");
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_up{uplink=\"eth0\"} 0\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_selected{uplink=\"eth1\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_rtt_seconds{uplink=\"eth1\"} 0.05\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_metered{uplink=\"eth0\"} 0\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_metered{uplink=\"eth1\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_received_bytes_total{uplink=\"eth1\"} 7\n"));
  EXPECT_THAT(text, HasSubstr("ginnel_uplink_sent_bytes_total{uplink=\"eth1\"} 9\n"));
  EXPECT_THAT(text, Not(HasSubstr("wwan0")));
}

TEST(Metrics, UsesLinkRepairLossWhenActive) {
  EXPECT_THAT(
      metrics_of(
          R"({"name":"b","path":{"kind":"lan"},"loss":0,"repair":{"mode":"on","loss":0.03}})"),
      HasSubstr("ginnel_peer_loss_ratio{peer=\"b\"} 0.03\n"));
}

}  // namespace
}  // namespace ginnel::web_ui

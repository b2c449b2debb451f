#include "cli/diagnostics/checks.h"
#include "base/problem_ids.h"
#include "config/values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace ginnel::diagnostics {
namespace {

using testing::HasSubstr;

const Daemon kNoDaemon;
const Daemon kDaemonWithTun = DaemonView{.tun = true, .listen = "udp://[::]:7700"};

NodeFacts healthy_node() {
  NodeFacts out;
  out.joined = true;
  out.cidr = *Prefix::parse("10.66.0.0/16");
  out.addresses = {"10.66.0.2"};
  out.hubs = {{"hub-a", {"203.0.113.9:7700"}, {*Endpoint::parse("203.0.113.9:7700")}}};
  return out;
}
HostFacts healthy_host() {
  HostFacts out;
  out.net_admin = true;
  out.rmem_max = 8 << 20;
  out.filters = {{"all", 0}, {"eth0", 2}};
  out.network.emplace();
  out.network->interfaces = {
      {.index = io::InterfaceIndex(2), .name = "eth0", .mtu_bytes = 1500, .up = true}};
  return out;
}
Survey healthy_survey() {
  Survey out;
  out.hubs.push_back({"hub-a", {}});
  ProbeResult& result = out.hubs.back().result;
  result.endpoint = *Endpoint::parse("203.0.113.9:7700");
  result.rtt = 20ms;
  result.clock_offset = 0s;
  result.mtu_bytes = result.mtu_tried_bytes = 1500;
  return out;
}
void add_address(HostFacts& host, const char* address, std::uint8_t length) {
  host.network->addresses.push_back(
      {.index = io::InterfaceIndex(2), .address = *Address::parse(address), .length = length});
}

void set_public(NodeFacts& node, const char* text) {
  node.config.hub = config::Config::Hub{};
  node.config.hub->public_addresses = {*config::parse_public_address(text)};
  node.public_endpoints = {*Endpoint::parse(text)};
}

TEST(CheckState, MentionsRequiredPortForwarding) {
  NodeFacts node = healthy_node();
  node.config.node.listen = Endpoint{{}, 7710};
  set_public(node, "203.0.113.9:9000");
  for (const Daemon& daemon : {kNoDaemon, kDaemonWithTun}) {
    EXPECT_THAT(check_port(node, daemon, {}).text,
                HasSubstr("UDP port 9000 must be forwarded to it"));
  }
}

TEST(CheckState, WarnsIfPublicAddressPointsElsewhere) {
  HostFacts host = healthy_host();
  NodeFacts node = healthy_node();
  EXPECT_EQ(check_public(host, node, kDaemonWithTun, {}, false).severity, Severity::kOk);
  set_public(node, "203.0.113.77:7700");
  add_address(host, "192.168.1.2", 24);
  EXPECT_THAT(check_public(host, node, kDaemonWithTun, {}, false).text, HasSubstr("not checked"));
  add_address(host, "198.51.100.4", 24);
  EXPECT_EQ(
      check_public(host, node, DaemonView{.reached_at = "203.0.113.77:7700"}, {}, false).severity,
      Severity::kOk);
  const Check wrong = check_public(host, node, kDaemonWithTun, {}, false);
  EXPECT_EQ(wrong.severity, Severity::kWarning);
  EXPECT_THAT(wrong.text, HasSubstr("203.0.113.77:7700"));
  EXPECT_THAT(wrong.fix, HasSubstr("hub.public"));

  EXPECT_EQ(check_public(host, node, kDaemonWithTun, {}, true).severity, Severity::kOk);
  Survey survey = healthy_survey();
  survey.hubs[0].result.mapped = Endpoint::parse("203.0.113.77:4000");
  EXPECT_EQ(check_public(host, node, kDaemonWithTun, survey, false).severity, Severity::kOk);
  survey.hubs[0].result.mapped = Endpoint::parse("198.51.100.4:4000");
  EXPECT_THAT(check_public(host, node, kNoDaemon, survey, false).text, HasSubstr("198.51.100.4"));
  add_address(host, "203.0.113.77", 24);
  EXPECT_EQ(check_public(host, node, kDaemonWithTun, survey, false).severity, Severity::kOk);
}

TEST(CheckState, WarnsIfHubHasNoPublicAddress) {
  NodeFacts node = healthy_node();
  node.config.hub = config::Config::Hub{};
  const Check check = check_public(healthy_host(), node, kDaemonWithTun, {}, false);
  EXPECT_EQ(check.severity, Severity::kWarning);
  EXPECT_THAT(check.fix, HasSubstr("config set hub.public"));
}

TEST(CheckState, RecommendsWitnessOnlyOnTwoHubs) {
  NodeFacts node;
  DaemonView daemon;
  daemon.lacks_witness = true;
  EXPECT_EQ(check_witness(node, daemon).severity, Severity::kOk)
      << "a peer can do nothing about it";
  node.hub = true;
  EXPECT_EQ(check_witness(node, daemon).severity, Severity::kWarning);
  EXPECT_THAT(check_witness(node, daemon).fix, HasSubstr("ginnel hub promote"));
  daemon.lacks_witness = false;
  EXPECT_EQ(check_witness(node, daemon).severity, Severity::kOk);
}

TEST(CheckState, HealthyHostPassesAll) {
  const HostFacts host = healthy_host();
  const NodeFacts node = healthy_node();
  const Survey survey = healthy_survey();
  for (const Check& check :
       {check_config(node), check_identity(node, kNoDaemon), check_files(node),
        check_tun(host, node, kNoDaemon), check_capability(host, node, kNoDaemon),
        check_range(host, node, kNoDaemon), check_reverse_path(host),
        check_forwarding(node, kNoDaemon), check_buffers(host), check_port(node, kNoDaemon, {}),
        check_hosts_file(host, node, kNoDaemon), check_hubs(node, kNoDaemon, survey),
        check_clock(survey), check_path_mtu(survey)}) {
    EXPECT_EQ(check.severity, Severity::kOk) << check.code.name() << ": " << check.text;
    EXPECT_EQ(check.fix, "") << check.code.name();
    EXPECT_NE(check.text, "") << check.code.name();
  }
}
TEST(CheckState, MissingTunIsErrorOnlyIfRequired) {
  HostFacts host = healthy_host();
  NodeFacts node = healthy_node();
  host.tun_error = Error{Errc::kNoTun, "open /dev/net/tun: No such file", "modprobe tun"};
  const Check warned = check_tun(host, node, kNoDaemon);
  EXPECT_EQ(warned.severity, Severity::kWarning);
  EXPECT_THAT(warned.text, HasSubstr("/dev/net/tun"));
  EXPECT_THAT(warned.fix, HasSubstr("modprobe tun"));
  node.config.tun.enable = config::TunEnable::kYes;
  EXPECT_EQ(check_tun(host, node, kNoDaemon).severity, Severity::kError);
  node.config.tun.enable = config::TunEnable::kNo;
  EXPECT_EQ(check_tun(host, node, kNoDaemon).severity, Severity::kOk);
}
TEST(CheckState, MissingCapabilityIsOkIfDaemonHasTun) {
  HostFacts host = healthy_host();
  host.net_admin = false;
  EXPECT_THAT(check_capability(host, healthy_node(), kNoDaemon).fix, HasSubstr("setcap"));
  EXPECT_EQ(check_capability(host, healthy_node(), kDaemonWithTun).severity, Severity::kOk);
}
TEST(CheckState, RangeConflictNamesRangeAndInterface) {
  HostFacts host = healthy_host();
  add_address(host, "10.66.7.1", 120);
  const Check check = check_range(host, healthy_node(), kNoDaemon);
  EXPECT_EQ(check.severity, Severity::kWarning);
  EXPECT_THAT(check.text, HasSubstr("10.66.7.0/24"));
  EXPECT_THAT(check.text, HasSubstr("eth0"));
}
TEST(CheckState, OwnDeviceIsNotAConflict) {
  HostFacts host = healthy_host();
  add_address(host, "10.66.0.2", 112);
  EXPECT_EQ(check_range(host, healthy_node(), kDaemonWithTun).severity, Severity::kOk);
  EXPECT_EQ(check_range(host, healthy_node(), kNoDaemon).severity, Severity::kWarning);
}
// ip-sysctl: "The max value from conf/{all,interface}/rp_filter is used".
TEST(CheckState, RpFilterUsesMaxOfAllAndInterface) {
  HostFacts host = healthy_host();
  host.filters = {{"all", 1}, {"eth0", 0}, {"eth1", 2}};
  const Check check = check_reverse_path(host);
  EXPECT_EQ(check.severity, Severity::kWarning);
  EXPECT_THAT(check.text, HasSubstr("strict on eth0:"));
  host.filters = {{"all", 2}, {"eth0", 1}};
  EXPECT_EQ(check_reverse_path(host).severity, Severity::kOk);
}
TEST(CheckState, WarnsIfRmemMaxIsBelow4MiB) {
  HostFacts host = healthy_host();
  host.rmem_max = kRecommendedRmemMax;
  EXPECT_EQ(check_buffers(host).severity, Severity::kOk);
  host.rmem_max = 212992;
  const Check check = check_buffers(host);
  EXPECT_EQ(check.severity, Severity::kWarning);
  EXPECT_THAT(check.text, HasSubstr("208 KiB"));
  EXPECT_THAT(check.fix, HasSubstr("net.core.rmem_max=8388608"));
}
TEST(CheckState, MissingBbrIsAWarningOnlyWhereTcpIsExpected) {
  HostFacts host = healthy_host();
  NodeFacts node = healthy_node();
  host.allows_bbr = false;
  EXPECT_EQ(check_bbr(host, node, {}).severity, Severity::kOk);
  EXPECT_THAT(check_bbr(host, node, {}).text, HasSubstr("refuses BBR"));
  node.config.hub = config::Config::Hub{};
  node.config.hub->tcp.emplace_back();
  EXPECT_THAT(check_bbr(host, node, {}).fix, HasSubstr("modprobe tcp_bbr"));
  host.allows_bbr = true;
  EXPECT_EQ(check_bbr(host, node, {}).severity, Severity::kOk);
}
TEST(CheckState, BusyPortIsErrorOnlyIfFixed) {
  NodeFacts node = healthy_node();
  const Error busy{Errc::kPortBusy, "port 7700 is in use by nc (pid 7)", "stop it"};
  EXPECT_EQ(check_port(node, kNoDaemon, busy).severity, Severity::kWarning);
  node.config.hub = config::Config::Hub{};
  const Check check = check_port(node, kNoDaemon, busy);
  EXPECT_EQ(check.severity, Severity::kError);
  EXPECT_THAT(check.text, HasSubstr("nc (pid 7)"));
}
TEST(CheckState, ReadOnlyHostsFileIsOkIfNamesDisabled) {
  HostFacts host = healthy_host();
  NodeFacts node = healthy_node();
  host.hosts_error = "Read-only file system";
  EXPECT_EQ(check_hosts_file(host, node, kNoDaemon).severity, Severity::kWarning);
  node.config.dns.names = false;
  EXPECT_EQ(check_hosts_file(host, node, kNoDaemon).severity, Severity::kOk);
}
TEST(CheckState, UnreachableHubIsErrorOnlyIfNoneRespond) {
  Survey survey = healthy_survey();
  survey.hubs.push_back({"hub-b", {.endpoint = *Endpoint::parse("203.0.113.8:7700")}});
  const Check one = check_hubs(healthy_node(), kNoDaemon, survey);
  EXPECT_EQ(one.severity, Severity::kWarning);
  EXPECT_THAT(one.text, HasSubstr("hub-b (203.0.113.8:7700)"));
  survey.hubs.erase(survey.hubs.begin());
  EXPECT_EQ(check_hubs(healthy_node(), kNoDaemon, survey).severity, Severity::kError);
  const Check relayed = check_hubs(healthy_node(), DaemonView{.hub_relay = "carol"}, survey);
  EXPECT_EQ(relayed.severity, Severity::kWarning);
  EXPECT_THAT(relayed.text, HasSubstr("connected through carol"));
  survey.hubs.front().result.send_error = ProbeSendError::kBlocked;
  EXPECT_THAT(check_hubs(healthy_node(), kNoDaemon, survey).text,
              HasSubstr("host firewall blocks"));
}
TEST(CheckState, ReportsClockSkewAndDirection) {
  Survey survey = healthy_survey();
  survey.hubs.front().result.clock_offset = 3600s;
  EXPECT_EQ(check_clock(survey).severity, Severity::kError);
  EXPECT_THAT(check_clock(survey).text, HasSubstr("60 min behind the hub:"));
  survey.hubs.front().result.clock_offset = -60s;
  EXPECT_EQ(check_clock(survey).severity, Severity::kWarning);
  EXPECT_THAT(check_clock(survey).text, HasSubstr("60 s ahead of the hub:"));
}
TEST(CheckState, ReportsBlackHoleMtu) {
  Survey survey = healthy_survey();
  survey.hubs.front().result.mtu_bytes = 1400;
  const Check check = check_path_mtu(survey);
  EXPECT_EQ(check.severity, Severity::kWarning);
  EXPECT_THAT(check.text, HasSubstr("above 1400 bytes"));
  survey.hubs.front().result.send_error = ProbeSendError::kTooBig;
  EXPECT_EQ(check_path_mtu(survey).severity, Severity::kOk);
}
TEST(CheckState, ListsInsecureFiles) {
  NodeFacts node = healthy_node();
  node.insecure_files = {{"/x/state/identity.key", 0644, 0600}};
  EXPECT_THAT(check_files(node).text, HasSubstr("/x/state/identity.key"));
  EXPECT_EQ(check_files(node).severity, Severity::kError);
}

TEST(CheckState, UnrestoredHostChangeIsError) {
  EXPECT_EQ(check_host_changes(kNoDaemon).severity, Severity::kOk);
  EXPECT_EQ(check_host_changes(kDaemonWithTun).severity, Severity::kOk);
  DaemonView drifted = *kDaemonWithTun;
  drifted.problems = {
      {HealthCode::kHostChanged, Severity::kError, "route 10.66.0.0/16 was removed", ""}};
  std::vector<Check> checks{check_host_changes(drifted)};
  add_daemon_problems(drifted, checks);
  const Check& found = checks.front();
  EXPECT_EQ(found.severity, Severity::kError);
  EXPECT_THAT(found.text, HasSubstr("10.66.0.0/16 was removed"));
}

TEST(HubKeysCheck, WarnsOnlyOnHubWithEitherKey) {
  NodeFacts node;
  for (const setup::HeldKeys keys : {setup::HeldKeys{.root = true}, {.admin = true}}) {
    node.keys = keys;
    node.hub = false;
    EXPECT_EQ(check_hub_keys(node).severity, Severity::kOk);
    node.hub = true;
    EXPECT_EQ(check_hub_keys(node).severity, Severity::kWarning);
  }
  node.keys = {};
  EXPECT_EQ(check_hub_keys(node).severity, Severity::kOk);
}

}  // namespace
}  // namespace ginnel::diagnostics

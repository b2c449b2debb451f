#include "config/ports.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/problem_ids.h"
#include "config/load.h"

namespace ginnel::config {
namespace {

using testing::HasSubstr;

Config parse_config(std::string_view text) { return load(text).config; }

TEST(Ports, HubDefaultsToPublicPort) {
  EXPECT_EQ(listen_address(parse_config("[hub]\npublic = \"10.9.9.9:9000\"\n"))->port, 9000);
  EXPECT_EQ(listen_address(parse_config("[hub]\n"))->port, 7700);
  EXPECT_FALSE(listen_address(parse_config("")));
}

TEST(Ports, ExplicitListenOverridesPublicPort) {
  const Config config =
      parse_config("[node]\nlisten = 7710\n[hub]\npublic = \"203.0.113.9:9000\"\n");
  EXPECT_EQ(listen_address(config)->port, 7710);
  EXPECT_THAT(port_forwarding_hint(config).value(),
              HasSubstr("UDP port 9000 must be forwarded to it"));
}

TEST(Ports, NoForwardingHintIfPortsMatch) {
  EXPECT_FALSE(port_forwarding_hint(parse_config("[hub]\npublic = \"203.0.113.9:9000\"\n")));
  EXPECT_FALSE(port_forwarding_hint(
      parse_config("[node]\nlisten = 9000\n[hub]\npublic = \"203.0.113.9:9000\"\n")));
  EXPECT_FALSE(port_forwarding_hint(parse_config("[node]\nlisten = 9000\n")));
}

TEST(Ports, HintsAtMissingPublicAddress) {
  EXPECT_EQ(hub_setup_hint(parse_config("[hub]\n")).value().remedy, hints::kSetPublicAddress);
  EXPECT_FALSE(hub_setup_hint(parse_config("[hub]\npublic = \"203.0.113.9:9000\"\n")));
  EXPECT_FALSE(hub_setup_hint(parse_config("")));
  EXPECT_FALSE(is_missing_public_address(parse_config("[network]\nsecret_file = \"s\"\n[hub]\n")));
}

TEST(Ports, BusyPortHintNamesRelevantKey) {
  const Error busy{Errc::kPortBusy, "port 7700 is in use", "config set node.listen PORT"};
  const Config implicit_port = parse_config("[hub]\npublic = \"203.0.113.9:7700\"\n");
  EXPECT_EQ(add_port_hint(busy, implicit_port).remedy, hints::kChangeHubPublicPort);
  const Config explicit_port = parse_config("[node]\nlisten = 7700\n[hub]\n");
  EXPECT_EQ(add_port_hint(busy, explicit_port).remedy, hints::kChangeHubListenPort);
  EXPECT_EQ(add_probe_port_hint(busy, explicit_port).remedy, hints::kChangeProbePort);
  EXPECT_EQ(add_port_hint(busy, parse_config("")).hint, busy.hint);
}

}  // namespace
}  // namespace ginnel::config

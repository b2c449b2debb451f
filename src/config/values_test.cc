#include "config/values.h"

#include <gtest/gtest.h>

namespace ginnel::config {
namespace {

TEST(Duration, ParsesUnitsAndCombinations) {
  EXPECT_EQ(parse_duration("10s"), Nanoseconds(10s));
  EXPECT_EQ(parse_duration("250ms"), Nanoseconds(250ms));
  EXPECT_EQ(parse_duration("1.5h"), Nanoseconds(90min));
  EXPECT_EQ(parse_duration("1h30m"), Nanoseconds(90min));
  EXPECT_EQ(parse_duration("7d"), Nanoseconds(168h));
  EXPECT_EQ(parse_duration("0s"), Nanoseconds(0));
}
TEST(Duration, RejectsMalformed) {
  for (const char* text : {"", "10", "s", "10 s", "-1s", "1.s", ".5s", "1e3s", "10x", "1..2s",
                           "999999999999d", "10s ", "\xc3\xa9"})
    EXPECT_EQ(parse_duration(text), std::nullopt) << text;
}
TEST(Duration, ParseSecondsAcceptsBareNumber) {
  EXPECT_EQ(parse_seconds("1.5"), Nanoseconds(1500ms));
  EXPECT_EQ(parse_seconds(".2"), Nanoseconds(200ms));
  EXPECT_EQ(parse_seconds("."), std::nullopt);
  EXPECT_EQ(parse_seconds("2m"), Nanoseconds(2min));
  EXPECT_EQ(parse_seconds("1e9"), std::nullopt);
  EXPECT_EQ(parse_seconds("99999999999999"), std::nullopt);
}
TEST(Duration, RoundTrips) {
  for (const Nanoseconds d : {Nanoseconds(1ms), Nanoseconds(90min), Nanoseconds(2s + 5ms),
                              Nanoseconds(49h), Nanoseconds(1)})
    EXPECT_EQ(parse_duration(format_duration(d)), d) << format_duration(d);
  EXPECT_EQ(format_duration(90min), "1h30m");
  EXPECT_EQ(format_duration(0s), "0s");
}
TEST(HubAddress, RoundTrips) {
  for (const char* text : {"hub-a.example.net:7700", "203.0.113.9:1", "[2001:db8::1]:65535",
                           "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw=@a:1"})
    EXPECT_EQ(format_hub_address(parse_hub_address(text).value()), text);
}
TEST(HubAddress, RejectsMalformed) {
  for (const char* text : {"", "a", ":1", "a:", "a:0", "a:65536", "a:1x", "a b:1", "2001:db8::1:1",
                           "[x]:1", "[]:1", "x@a:1", "a..b:1", "@a:1"})
    EXPECT_FALSE(parse_hub_address(text)) << text;
}
TEST(NodeName, FollowsCertificateRules) {
  EXPECT_TRUE(is_node_name("a"));
  EXPECT_TRUE(is_node_name("hub-b2"));
  for (const char* text : {"", "-a", "a-", "A", "Bob", "a.b", "a b", "a_b", "\xc3\xa9"})
    EXPECT_FALSE(is_node_name(text)) << text;
  EXPECT_FALSE(is_node_name(std::string(64, 'a')));
}
TEST(NodeName, SanitizesHostName) {
  EXPECT_EQ(node_name_from_host("Alice.example.net"), "alice");
  EXPECT_EQ(node_name_from_host("my_host"), "my-host");
  EXPECT_EQ(node_name_from_host("_x_"), "x");
  EXPECT_EQ(node_name_from_host(""), "");
  EXPECT_EQ(node_name_from_host("___"), "");
  EXPECT_TRUE(is_node_name(node_name_from_host(std::string(200, 'a'))));
}
TEST(Listen, ParsesPortAddressAndUrl) {
  EXPECT_EQ(parse_listen("udp://[::]:7700")->text(), "[::]:7700");
  EXPECT_EQ(parse_listen("10.0.0.5:7700")->text(), "10.0.0.5:7700");
  EXPECT_EQ(parse_listen("7700"), (Endpoint{{}, 7700}));
  for (const char* text : {"", "udp://host:1", "tcp://10.0.0.5:1", "10.0.0.5", "0", "65536", "-1"})
    EXPECT_FALSE(parse_listen(text)) << text;
}

TEST(Values, PercentIsIntegerUpTo100) {
  EXPECT_EQ(parse_percent("0%"), 0.);
  EXPECT_EQ(parse_percent("100%"), 1.);
  for (const char* text : {"", "%", "20", "101%", "-1%", "2.5%", "20 %"})
    EXPECT_EQ(parse_percent(text), std::nullopt) << text;
}

TEST(Values, RateRequiresKnownUnit) {
  EXPECT_EQ(parse_rate("20mbit"), 20'000'000u);
  EXPECT_FALSE(parse_rate("20mb"));
  EXPECT_FALSE(parse_rate("20"));
}

}  // namespace
}  // namespace ginnel::config

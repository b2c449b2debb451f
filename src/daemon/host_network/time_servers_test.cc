#include "daemon/host_network/time_servers.h"

#include <gtest/gtest.h>

namespace ginnel::daemon {
namespace {

TEST(TimeServers, FindsNamesButNoOptionsCommentsOrAddresses) {
  EXPECT_EQ(
      parse_time_servers("[Time]\nNTP=a.example 192.0.2.1 b.example\n#NTP=old.example\n"
                         "#FallbackNTP=c.example\npool d.example iburst\n# pool old.example\n"
                         "server -4 e.example nts\nserver 2001:db8::1\nserver"),
      (std::set<std::string>{"a.example", "b.example", "c.example", "d.example", "e.example"}));
}

TEST(TimeServers, AreLimited) {
  std::string text;
  for (std::size_t i = 0; i <= kTimeServersMax; ++i) text += "server n" + std::to_string(i) + "\n";
  EXPECT_EQ(parse_time_servers(text).size(), kTimeServersMax);
}

}  // namespace
}  // namespace ginnel::daemon

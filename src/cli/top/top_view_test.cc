#include "cli/top/top_view.h"

#include <gmock/gmock.h>

namespace ginnel::cli {
namespace {

TopView top_of_three() {
  TopView view;
  for (const std::string rate : {"0", "1000000", "2000000"}) {
    view.add(doc::decode<doc::Status>(R"({"network":"home","self":{"name":"me"},"peers":[
        {"name":"ann","state":"down","path":{"kind":"none"}},
        {"name":"bob","state":"online","rtt":0.2,"path":{"kind":"relay-udp","via":"hub"}},
        {"name":"cyd","state":"online","rtt":0.003,"path":{"kind":"lan"},"rx_rate":)" +
                                      rate + "}]}")
                 .value());
  }
  return view;
}

TEST(TopView, SortsByTrafficOrSelectedKey) {
  TopView view = top_of_three();
  EXPECT_THAT(view.text({.terminal = true}), testing::ContainsRegex("cyd.*2.0M.*▁▅█.*bob.*ann"));
  view.sort_by('r');
  view.sort_by('?');
  EXPECT_THAT(view.text({}), testing::ContainsRegex("bob.*cyd.*ann"));
  view.sort_by('n');
  EXPECT_THAT(view.text({}), testing::ContainsRegex("ann.*bob.*cyd"));
}

TEST(TopView, SmallScreenDropsColumnsAndRows) {
  EXPECT_EQ(top_of_three().text({.terminal = true}, {.columns = 40, .rows = 4}),
            "me in home · 2 of 3 online · in 2.0Mbit/s · out 0bit/s\n"
            "NAME  STATE   RX/s  TX/s  PATH  RTT\n"
            "cyd   online  2.0M  -     lan   3.0ms\n"
            "… and 2 more\n");
}

}  // namespace
}  // namespace ginnel::cli

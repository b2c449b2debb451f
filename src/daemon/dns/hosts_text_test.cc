#include "daemon/dns/hosts_text.h"

#include <gtest/gtest.h>

namespace ginnel::daemon {
namespace {

constexpr HostsBlock kMine{"S1", "12.34", "ginnel0"};
constexpr HostsBlock kTheirs{"S2", "56.78", "ginnel1"};
constexpr const char* kBefore = "127.0.0.1 localhost\n";

TEST(HostsText, WritesFqdnAndAllowedShortNames) {
  EXPECT_EQ(hosts_lines("home", {{"wpad", "10.66.0.4"}, {"bob", "10.66.0.3"}}, {"bob"},
                        FirstName::kShort),
            "10.66.0.3 bob bob.home.ginnel.internal\n10.66.0.4 wpad.home.ginnel.internal\n");
}

TEST(HostsText, RemovesOnlySelectedBlocks) {
  const std::string text = kBefore + hosts_block(kMine, "10.66.0.3 bob\n") + "192.0.2.1 printer\n" +
                           hosts_block(kTheirs, "10.66.0.9 eve\n");
  EXPECT_EQ(without_blocks(text, [](const HostsBlock& b) { return b.process == "12.34"; }),
            kBefore + std::string("192.0.2.1 printer\n") + hosts_block(kTheirs, "10.66.0.9 eve\n"));
}

TEST(HostsText, UnterminatedBlockPreservesFollowingLines) {
  const std::string damaged = std::string(kBefore) + "# ginnel S1 begin\n192.0.2.1 printer";
  EXPECT_EQ(without_blocks(damaged, [](const HostsBlock&) { return true; }),
            std::string(kBefore) + "192.0.2.1 printer");
}

TEST(HostsText, FindsNamesOutsideGinnelBlocks) {
  const std::string text = "127.0.0.1 localhost\n10.1.2.3\tintranet.corp Intranet # wiki\n" +
                           hosts_block(kMine, "10.66.0.3 bob\n");
  EXPECT_EQ(names_in_hosts(text, {"localhost", "intranet", "bob", "wiki", "10.1.2.3", "intra"}),
            (std::set<std::string>{"localhost", "intranet"}));
}

}  // namespace
}  // namespace ginnel::daemon

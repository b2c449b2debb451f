#include "base/peer_text.h"

#include <gtest/gtest.h>

namespace ginnel {
namespace {

TEST(PeerText, ANameIsOneInAnyCaseAndWithItsDomain) {
  for (const char* text : {"bob", "BOB", "Bob.home.ginnel.internal", "bob.HOME.ginnel.internal."}) {
    EXPECT_EQ(PeerText::parse(text, "home").name, "bob") << text;
  }
}

// Two networks may both have a bob: the message for one must not reach the other.
TEST(PeerText, ANameInAnotherDomainIsNobodyHere) {
  PeerInfo bob;
  bob.name = "bob";
  for (const char* text : {"bob.lab.ginnel.internal", "bob.example.com", "bob.home", "bob.",
                           "bob.x.home.ginnel.internal", "bob.ginnel.internal"}) {
    const PeerText there = PeerText::parse(text, "home");
    EXPECT_TRUE(there.is_elsewhere()) << text;
    EXPECT_FALSE(there.means(bob)) << text;
  }
  EXPECT_FALSE(PeerText::parse("bob.home.ginnel.internal", "home").is_elsewhere());
  EXPECT_TRUE(PeerText::parse("bob.home.ginnel.internal", "").is_elsewhere());
}

TEST(PeerText, CaseMakesNoOtherName) {
  EXPECT_TRUE(is_same_name("Web-1", "wEB-1"));
  EXPECT_FALSE(is_same_name("web-1", "web-10"));
}

TEST(PeerText, AnAddressIsNoName) {
  EXPECT_EQ(PeerText::parse("10.66.0.3", "home").address, Address::v4(10, 66, 0, 3));
  EXPECT_EQ(PeerText::parse("10.66.0.3", "home").name, "");
  const auto six = Address::parse("fd12::3");
  EXPECT_EQ(PeerText::parse("fd12::3", "home").address, six);
  EXPECT_EQ(PeerText::parse("[fd12::3]", "home").address, six);
  EXPECT_EQ(PeerText::parse("10", "home").name, "10") << "a name may be made of digits";
}

TEST(PeerText, AnIdIsOne) {
  const Id id(Role::kPeer, {3});
  EXPECT_EQ(PeerText::parse(id.text(), "home").id, id);
}

TEST(PeerText, MeansAPeerByEachOfThem) {
  PeerInfo bob;
  bob.id = Id(Role::kPeer, {3});
  bob.name = "bob";
  bob.addresses = {"10.66.0.3", "fd12::3"};
  for (const std::string& text :
       {std::string("Bob"), bob.id.text(), std::string("10.66.0.3"), std::string("[FD12:0::3]")}) {
    EXPECT_TRUE(PeerText::parse(text, "home").means(bob)) << text;
  }
  EXPECT_FALSE(PeerText::parse("10.66.0.4", "home").means(bob));
  EXPECT_FALSE(PeerText::parse("bobby", "home").means(bob));
}

}  // namespace
}  // namespace ginnel

#include "daemon/dns/bare_names.h"

#include <gtest/gtest.h>

#include <atomic>

namespace ginnel::runtime {
namespace {

const Address kBob = Address::v4(10, 66, 0, 3);

class BareNamesTest : public ::testing::Test {
 protected:
  // Runs the loop until exactly these short names are free.
  void expect_free(BareNames& names, const NameTable::Names& of,
                   const std::set<std::string>& free) {
    for (int i = 0; i < 1000 && names.free_of(of) != free; ++i) loop_->run_once(10ms);
    EXPECT_EQ(names.free_of(of), free);
  }
  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
};

TEST_F(BareNamesTest, WhatTheHostsResolverKnowsIsNeverShadowed) {
  std::atomic<int> changes{0};
  BareNames names(
      *loop_, [&] { ++changes; },
      [](const std::string& name, const auto&) {
        return name == "intranet" ? Meaning::kAnother : Meaning::kNone;
      });
  const NameTable::Names of{{"bob", {kBob}}, {"intranet", {kBob}}};
  EXPECT_TRUE(names.free_of(of).empty());  // the resolver was not asked yet
  expect_free(names, of, {"bob"});
  for (int i = 0; i < 1000 && changes == 0; ++i) loop_->run_once(10ms);
  EXPECT_GT(changes, 0);
}

// `up` and `wait --peer bob` return when `ping bob` can find bob.
TEST_F(BareNamesTest, AreSettledWhenTheResolverWasAskedAboutEachName) {
  std::atomic<bool> may_answer{false};
  BareNames names(
      *loop_, [] {},
      [&](const auto&, const auto&) {
        may_answer.wait(false);
        return Meaning::kNone;
      });
  (void)names.free_of({{"bob", {kBob}}});
  EXPECT_FALSE(names.is_settled());
  may_answer = true;
  may_answer.notify_all();
  for (int i = 0; i < 1000 && !names.is_settled(); ++i) loop_->run_once(10ms);
  EXPECT_TRUE(names.is_settled());
  EXPECT_EQ(names.free_of({{"bob", {kBob}}}).size(), 1u);
}

// systemd-resolved asks the name servers of both networks.
TEST_F(BareNamesTest, WhatAnotherNetworkOfThisHostHadFirstIsSaidToBeElsewhere) {
  BareNames names(
      *loop_, [] {},
      [](const std::string& name, const auto&) {
        return name == "bob" ? Meaning::kOtherNetwork : Meaning::kNone;
      });
  expect_free(names, {{"alice", {kBob}}, {"bob", {kBob}}}, {"alice"});
  EXPECT_EQ(names.elsewhere(), std::set<std::string>{"bob"});
}

TEST_F(BareNamesTest, ASilentResolverIsAskedOnceAndKeepsNoNameBack) {
  std::atomic<int> questions{0};
  BareNames names(
      *loop_, [] {},
      [&](const std::string&, const auto&) {
        ++questions;
        return Meaning::kUnknown;
      });
  const NameTable::Names of{{"alice", {kBob}}, {"bob", {kBob}}, {"carol", {kBob}}};
  expect_free(names, of, {"alice", "bob", "carol"});
  EXPECT_EQ(questions, 1);
}

TEST_F(BareNamesTest, NamesWithAMeaningOfTheirOwnAreNotEvenAskedFor) {
  for (const char* name : {"localhost", "wpad", "isatap", "_dns", "a.localhost", "ip6-loopback"})
    EXPECT_TRUE(is_reserved_name(name)) << name;
  for (const char* name : {"bob", "wpad2", "local-host"})
    EXPECT_FALSE(is_reserved_name(name)) << name;
  BareNames names(*loop_, [] {}, [](const auto&, const auto&) { return Meaning::kNone; });
  expect_free(names, {{"bob", {kBob}}, {"wpad", {kBob}}}, {"bob"});
}

}  // namespace
}  // namespace ginnel::runtime

#include "daemon/dns/short_names.h"

#include <gtest/gtest.h>

#include <atomic>

namespace ginnel::daemon {
namespace {

using NameSet = ShortNames::NameSet;

const Address kBob = Address::v4(10, 66, 0, 3);

class ShortNamesTest : public ::testing::Test {
 protected:
  void start(ShortNames::Remembered remembered = {}) {
    const auto lookup = [this](const std::string& name, const auto&) {
      is_blocked_.wait(true);
      ++lookups_;
      return name == "intranet" ? NameStatus::kInUse : status_.load();
    };
    names_.emplace(*loop_, [this] { ++changes_; }, lookup, std::move(remembered));
  }
  void SetUp() override { start(); }
  void add(const std::string& name, bool is_self_chosen = true) {
    table_.set_member(name, NameTable::Member{{kBob}, is_self_chosen});
  }
  void finish_checks() {
    while (names_->is_pending()) loop_->run_once(10ms);
  }
  NameSet select() {
    (void)names_->select(table_, search_domains_);
    finish_checks();
    return names_->select(table_, search_domains_);
  }
  bool check(const std::string& name) {
    (void)names_->check(name, {kBob});
    finish_checks();
    return names_->check(name, {kBob}).value();
  }

  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  std::atomic<NameStatus> status_{NameStatus::kUnused};
  std::atomic<bool> is_blocked_{false};
  std::atomic<int> lookups_{0};
  int changes_ = 0;
  std::string search_domains_ = "home.example";
  NameTable table_{"home", {}};
  std::optional<ShortNames> names_;
};

TEST_F(ShortNamesTest, NeverShadowsExistingName) {
  add("bob");
  add("intranet");
  EXPECT_TRUE(names_->select(table_, search_domains_).empty());  // not checked yet
  // `up` and `wait --peer bob` rely on this to return only once bob resolves.
  EXPECT_TRUE(names_->is_pending("bob"));
  EXPECT_EQ(select(), NameSet{"bob"});
  EXPECT_GT(changes_, 0);
}

TEST_F(ShortNamesTest, ChecksOnlyTheNameThatIsLookedUp) {
  EXPECT_EQ(names_->check("bob", {kBob}), std::nullopt);
  EXPECT_TRUE(check("bob"));
  EXPECT_TRUE(check("bob"));
  EXPECT_EQ(lookups_, 1);
  EXPECT_FALSE(check("intranet"));
}

TEST_F(ShortNamesTest, ChecksSelfChosenNameOnceEvenAcrossRestarts) {
  add("bob");
  add("db", false);
  EXPECT_EQ(select(), (NameSet{"bob", "db"}));
  start(names_->remembered());
  EXPECT_EQ(select(), (NameSet{"bob", "db"}));
  EXPECT_EQ(lookups_, 1);
}

TEST_F(ShortNamesTest, ChecksAgainWhenTheSearchDomainsChange) {
  add("git");
  EXPECT_EQ(select(), NameSet{"git"});
  for (std::size_t i = 0; i < ShortNames::kSelfChosenMax; ++i) add("node" + std::to_string(i));
  start(names_->remembered());
  search_domains_ = "office.example";
  status_ = NameStatus::kInUse;
  EXPECT_EQ(select(), NameSet{});
  search_domains_ = "home.example";
  status_ = NameStatus::kUnused;
  EXPECT_EQ(select(), NameSet{"git"});
  EXPECT_EQ(lookups_, 3);
}

TEST_F(ShortNamesTest, LargeNetworkKeepsItsNamesAndRevealsNoMore) {
  for (int i = 0; i < 200; ++i) {
    add("node" + std::to_string(i));
    add("server" + std::to_string(i), false);
    (void)select();
  }
  EXPECT_EQ(lookups_, static_cast<int>(ShortNames::kSelfChosenMax));
  start(names_->remembered());
  EXPECT_EQ(select().size(), 200 + ShortNames::kSelfChosenMax);
  EXPECT_EQ(names_->unchecked(), 200 - ShortNames::kSelfChosenMax);
  EXPECT_EQ(lookups_, static_cast<int>(ShortNames::kSelfChosenMax));
}

// Two networks cannot share a short name, because systemd-resolved queries the servers of both.
TEST_F(ShortNamesTest, ReportsNameClaimedByOtherNetwork) {
  status_ = NameStatus::kOtherNetwork;
  EXPECT_FALSE(check("bob"));
  EXPECT_EQ(names_->claimed_by_other_networks(), NameSet{"bob"});
}

TEST_F(ShortNamesTest, DeadResolverIsQueriedOnceAndBlocksNothing) {
  status_ = NameStatus::kUnknown;
  is_blocked_ = true;
  for (const char* name : {"alice", "bob", "carol"}) add(name);
  (void)names_->select(table_, search_domains_);
  is_blocked_ = false;
  is_blocked_.notify_all();
  EXPECT_EQ(select(), (NameSet{"alice", "bob", "carol"}));
  EXPECT_EQ(lookups_, 1);
  EXPECT_TRUE(names_->remembered().names.empty());
}

TEST_F(ShortNamesTest, ExcludesReservedNames) {
  for (const char* name : {"localhost", "wpad", "isatap", "_dns", "a.localhost", "ip6-loopback"})
    EXPECT_TRUE(is_reserved_name(name)) << name;
  for (const char* name : {"bob", "wpad2", "local-host"})
    EXPECT_FALSE(is_reserved_name(name)) << name;
  add("wpad", false);
  EXPECT_TRUE(select().empty());
  EXPECT_FALSE(check("wpad"));
  EXPECT_EQ(lookups_, 0);
}

}  // namespace
}  // namespace ginnel::daemon

#include "daemon/dns/hosts_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/file.h>

#include <fstream>
#include <iterator>

#include "daemon/dns/hosts_text.h"
#include "io/fd.h"
#include "io/linux/process_identity.h"

namespace ginnel::daemon {
namespace {

const Id kId(Role::kPeer, {1});
const Id kOther(Role::kPeer, {2});

class HostsFileTest : public ::testing::Test {
 protected:
  void SetUp() override {
    char name[] = "/tmp/ginnel-hosts-XXXXXX";
    directory_ = mkdtemp(name);
    std::ofstream(path()) << kBefore;
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }
  std::filesystem::path path() const { return directory_ / "hosts"; }
  std::string text() const {
    std::ifstream in(path());
    return {std::istreambuf_iterator<char>(in), {}};
  }
  static constexpr const char* kBefore = "127.0.0.1 localhost\n";
  std::filesystem::path directory_;
};

TEST_F(HostsFileTest, BlockStaysUntilASuccessorRemovesIt) {
  ASSERT_TRUE(HostsFile(path(), kId, "mine").write("10.66.0.3 bob\n"));
  EXPECT_EQ(text(), kBefore + hosts_block({kId.text(), io::current_process_identity(), "mine"},
                                          "10.66.0.3 bob\n"));
  ASSERT_TRUE(HostsFile(path(), kId, "mine").write(""));
  EXPECT_EQ(text(), kBefore);
}

TEST_F(HostsFileTest, BlockOfAStoppedNodeBelongsToItsDevice) {
  std::ofstream(path()) << kBefore
                        << hosts_block({kOther.text(), "1.1", "lo"}, "10.66.0.9 carol\n");
  EXPECT_FALSE(has_stale_names(path()));
  ASSERT_TRUE(HostsFile(path(), kId, "mine").write(""));
  EXPECT_TRUE(text().contains("carol"));
  ASSERT_TRUE(HostsFile(path(), kId, "lo").write(""));
  EXPECT_EQ(text(), kBefore);
}

TEST_F(HostsFileTest, DoesNotWaitForeverForAReadersLock) {
  HostsFile hosts(path(), kId, "mine");
  {
    const io::Fd reader(::open(path().c_str(), O_RDONLY));
    ASSERT_EQ(::flock(reader.get(), LOCK_SH), 0);
    // If each of these waited 100 ms, the test would exceed its timeout of an hour.
    for (int attempt = 0; attempt < 50'000; ++attempt) ASSERT_FALSE(hosts.write("10.66.0.3 bob\n"));
    EXPECT_EQ(text(), kBefore);
  }
  EXPECT_TRUE(hosts.write("10.66.0.3 bob\n"));
  EXPECT_NE(text(), kBefore);
}

TEST_F(HostsFileTest, PreservesOtherBlocks) {
  HostsFile other(path(), kOther, "other");
  ASSERT_TRUE(other.write("10.66.0.9 carol\n"));
  {
    HostsFile mine(path(), kId, "mine");
    ASSERT_TRUE(mine.write("10.66.0.3 bob\n"));
    ASSERT_TRUE(mine.write("10.66.0.4 bob\n"));
    EXPECT_EQ(text().find("10.66.0.3"), std::string::npos);
    ASSERT_TRUE(mine.write(""));
  }
  EXPECT_NE(text().find("10.66.0.9 carol"), std::string::npos);
  EXPECT_EQ(text().find("10.66.0.4"), std::string::npos);
}

TEST_F(HostsFileTest, FirstNetworkKeepsShortName) {
  const std::string second = "10.9.0.3 bob bob.work.ginnel.internal\n";
  HostsFile mine(path(), kId, "mine");
  {
    HostsFile first(path(), kOther, "other");
    ASSERT_TRUE(first.write("10.8.0.3 bob bob.home.ginnel.internal\n"));
    ASSERT_TRUE(mine.write(second));
    EXPECT_EQ(mine.conflicting_names(), std::set<std::string>{"bob"});
    EXPECT_NE(text().find("10.9.0.3 bob.work.ginnel.internal\n"), std::string::npos);
    EXPECT_TRUE(mine.is_intact());
    ASSERT_TRUE(first.write("10.8.0.4 bob bob.home.ginnel.internal\n"));
    EXPECT_TRUE(first.conflicting_names().empty());
    ASSERT_TRUE(first.write(""));
  }
  ASSERT_TRUE(mine.write(second));  // the first block was removed
  EXPECT_TRUE(mine.conflicting_names().empty());
  EXPECT_NE(text().find(second), std::string::npos);
}

TEST_F(HostsFileTest, SameNetworkDoesNotConflict) {
  HostsFile first(path(), kOther, "other");
  HostsFile mine(path(), kId, "mine");
  ASSERT_TRUE(first.write("10.8.0.3 bob\nfd00::3 bob\n"));
  ASSERT_TRUE(mine.write("fd00::3 bob\n"));
  EXPECT_TRUE(mine.conflicting_names().empty());
}

TEST_F(HostsFileTest, DetectsOverwriteAndRestoresBlock) {
  HostsFile hosts(path(), kId, "mine");
  ASSERT_TRUE(hosts.write("10.66.0.3 bob\n"));
  EXPECT_TRUE(hosts.is_intact());
  std::ofstream(path()) << "127.0.0.1 localhost\n192.0.2.1 printer\n";
  EXPECT_FALSE(hosts.is_intact());
  ASSERT_TRUE(hosts.rewrite());
  EXPECT_TRUE(hosts.is_intact());
  EXPECT_NE(text().find("192.0.2.1 printer"), std::string::npos);
}

// A killed ephemeral node cannot remove its names, and the next node may have another Id.
TEST_F(HostsFileTest, RemovesStaleBlocks) {
  std::ofstream(path()) << kBefore
                        << hosts_block({kOther.text(), "1.1", "gone"}, "10.66.0.9 carol\n");
  EXPECT_TRUE(has_stale_names(path()));
  HostsFile hosts(path(), kId, "mine");
  ASSERT_TRUE(hosts.write("10.66.0.3 bob\n"));
  EXPECT_EQ(text().find("carol"), std::string::npos);
  EXPECT_FALSE(has_stale_names(path()));
  std::ofstream(path()) << kBefore
                        << hosts_block({kOther.text(), "1.1", "gone"}, "10.66.0.9 carol\n");
  ASSERT_TRUE(remove_stale_names(path()));
  EXPECT_EQ(text(), kBefore);
}

TEST_F(HostsFileTest, ReportsUnwritableFile) {
  HostsFile hosts(directory_ / "none" / "hosts", kId, "mine");
  const auto done = hosts.write("10.66.0.3 bob\n");
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Errc::kFile);
}

}  // namespace
}  // namespace ginnel::daemon

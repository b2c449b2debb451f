#include "io/linux/file_watch.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <fstream>

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

class FileWatchTest : public ::testing::Test {
 protected:
  void SetUp() override {
    char name[] = "/tmp/ginnel-watch-XXXXXX";
    directory_ = mkdtemp(name);
    write("hosts", "a");
    watch_ = FileWatch::open(directory_ / "hosts").value();
  }
  void TearDown() override { fs::remove_all(directory_); }
  void write(const char* name, const char* text) { std::ofstream(directory_ / name) << text; }

  fs::path directory_;
  std::unique_ptr<FileWatch> watch_;
};

TEST_F(FileWatchTest, DetectsInPlaceWrite) {
  EXPECT_FALSE(watch_->poll_changed());
  write("hosts", "b");
  EXPECT_TRUE(watch_->poll_changed());
  EXPECT_FALSE(watch_->poll_changed());
}

TEST_F(FileWatchTest, FollowsReplacementByRename) {
  write("new", "b");
  EXPECT_FALSE(watch_->poll_changed());  // unrelated file
  fs::rename(directory_ / "new", directory_ / "hosts");
  EXPECT_TRUE(watch_->poll_changed());
  write("hosts", "c");
  EXPECT_TRUE(watch_->poll_changed());
}

TEST_F(FileWatchTest, DetectsRemovalAndRecreation) {
  fs::remove(directory_ / "hosts");
  EXPECT_TRUE(watch_->poll_changed());
  write("hosts", "a");
  EXPECT_TRUE(watch_->poll_changed());
}

// In a container /etc/hosts is a bind mount, so its directory gets no events.
TEST_F(FileWatchTest, DetectsWriteThroughHardLink) {
  fs::create_directory(directory_ / "else");
  fs::create_hard_link(directory_ / "hosts", directory_ / "else" / "hosts");
  (void)watch_->poll_changed();
  write("else/hosts", "b");
  EXPECT_TRUE(watch_->poll_changed());
}

}  // namespace
}  // namespace ginnel::io

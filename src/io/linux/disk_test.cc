#include "io/linux/disk.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/mount.h>

#include <cerrno>
#include <fstream>

#include "io/system_error.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

class TempDirectory {
 public:
  TempDirectory() {
    char name[] = "/tmp/ginnel-disk-XXXXXX";
    path_ = mkdtemp(name);
  }
  ~TempDirectory() {
    if (mounted_) ::umount2(path_.c_str(), MNT_DETACH);
    fs::remove_all(path_);
  }
  // Mounts a 64 KiB tmpfs. Returns false if unprivileged.
  bool mount(unsigned long flags) {
    return mounted_ = ::mount("none", path_.c_str(), "tmpfs", flags, "size=64k") == 0;
  }
  const fs::path& path() const { return path_; }

 private:
  fs::path path_;
  bool mounted_ = false;
};

TEST(Disk, WritableDirectoryPassesAndStaysEmpty) {
  const TempDirectory directory;
  EXPECT_FALSE(check_disk_writable(directory.path()));
  EXPECT_FALSE(check_disk_writable(directory.path() / "not" / "there"));
  EXPECT_TRUE(fs::is_empty(directory.path()));
}

TEST(Disk, ReportsFullDiskForMissingDirectory) {
  TempDirectory directory;
  if (!directory.mount(0)) GTEST_SKIP() << "needs root to mount a small disk";
  std::ofstream(directory.path() / "filler") << std::string(128 << 10, 'x');
  const auto error = check_disk_writable(directory.path() / "state");
  ASSERT_TRUE(error);
  EXPECT_EQ(error->text, "cannot write to " + directory.path().string() + "/state (disk " +
                             directory.path().string() + "): No space left on device");
}

TEST(Disk, ReportsReadOnlyDisk) {
  TempDirectory directory;
  if (!directory.mount(MS_RDONLY)) GTEST_SKIP() << "needs root to mount a small disk";
  const auto error = check_disk_writable(directory.path());
  ASSERT_TRUE(error);
  EXPECT_TRUE(error->hint.starts_with("mount -o remount,rw " + directory.path().string()));
}

TEST(Disk, PermissionErrorIsNotDiskError) {
  EXPECT_FALSE(is_disk_error(EACCES));
  EXPECT_FALSE(is_disk_error(ENOENT));
}

}  // namespace
}  // namespace ginnel::io

#include "io/file.h"

#include <ginnel/remedy.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>

#include "base/problem_ids.h"
#include "io/testing/temporary_directory.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

class LinuxFiles : public testing::Test {
 protected:
  const TemporaryDirectory temporary_;
  const fs::path directory_ = temporary_.path();
};

TEST_F(LinuxFiles, WriteSetsModeAndLeavesNoTempFile) {
  const fs::path path = directory_ / "key";
  ASSERT_TRUE(write_file(path, bytes_of("one"), {.mode = 0600}));
  ASSERT_TRUE(write_file(path, bytes_of("two two"), {.mode = 0640}));
  EXPECT_EQ(as_string_view(read_file(path).value()), "two two");
  struct stat status{};
  ASSERT_EQ(::stat(path.c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777u, 0640u);
  EXPECT_EQ(std::distance(fs::directory_iterator(directory_), fs::directory_iterator()), 1);
}

TEST_F(LinuxFiles, RootGivesAFileAwayOnlyToPreserveItsMode) {
  if (::geteuid() != 0) GTEST_SKIP() << "chown requires root";
  constexpr uid_t kUser = 65534;
  ASSERT_EQ(::chown(directory_.c_str(), kUser, kUser), 0);
  const auto path = directory_ / "config";
  const auto owner_of = [](const std::filesystem::path& file) {
    struct stat status{};
    EXPECT_EQ(::stat(file.c_str(), &status), 0);
    return std::pair(status.st_uid, status.st_mode & 0777);
  };
  ASSERT_TRUE(write_file(path, bytes_of("new"), {.mode = 0600}));
  EXPECT_EQ(owner_of(path), std::pair(uid_t{0}, mode_t{0600}));
  ASSERT_EQ(::chown(path.c_str(), kUser - 1, kUser), 0);
  ASSERT_EQ(::chmod(path.c_str(), 0640), 0);
  ASSERT_TRUE(write_file(path, bytes_of("again"), {.mode = 0600, .preserve_mode = true}));
  EXPECT_EQ(owner_of(path), std::pair(kUser - 1, mode_t{0640}));
  ASSERT_TRUE(write_file(path, bytes_of("secret"), {.mode = 0600}));
  EXPECT_EQ(owner_of(path), std::pair(uid_t{0}, mode_t{0600}));
}

TEST_F(LinuxFiles, ReadRejectsOversizedMissingAndSpecialFiles) {
  const fs::path path = directory_ / "f";
  ASSERT_TRUE(write_file(path, bytes_of("12345")));
  EXPECT_TRUE(read_file(path, {.bytes_max = 5}));
  EXPECT_EQ(read_file(path, {.bytes_max = 4}).error().code, Errc::kFile);
  EXPECT_EQ(read_file(directory_ / "none").error().code, Errc::kFile);
  EXPECT_EQ(read_file(directory_).error().code, Errc::kFile);
  const fs::path fifo = directory_ / "fifo";
  ASSERT_EQ(::mkfifo(fifo.c_str(), 0600), 0);
  EXPECT_EQ(read_file(fifo).error().code, Errc::kFile);
}

TEST_F(LinuxFiles, ReadsProcFileWithZeroReportedSize) {
  const auto status = read_file("/proc/self/status", {.bytes_max = 1 << 20});
  ASSERT_TRUE(status);
  EXPECT_NE(as_string_view(*status).find("nonvoluntary_ctxt_switches"), std::string_view::npos);
}

TEST_F(LinuxFiles, RejectsGroupReadableSecretWithHint) {
  const fs::path path = directory_ / "key";
  ASSERT_TRUE(write_file(path, bytes_of("k"), {.mode = 0640}));
  const auto result = read_file(path, {.secret = true});
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Errc::kKeyFileMode);
  EXPECT_EQ(result.error().hint, "chmod 600 " + path.string());
  ASSERT_TRUE(write_file(path, bytes_of("k"), {.mode = 0600}));
  EXPECT_TRUE(read_file(path, {.secret = true}));
}

TEST_F(LinuxFiles, MakeDirectoryCreatesParentsAndKeepsExistingMode) {
  const fs::path deep = directory_ / "run" / "ginnel";
  ASSERT_TRUE(make_directory(deep, 0711));
  EXPECT_EQ(fs::status(deep).permissions(), static_cast<fs::perms>(0711));
  ASSERT_TRUE(make_directory(deep, 0700));
  EXPECT_EQ(fs::status(deep).permissions(), static_cast<fs::perms>(0711));
}

TEST_F(LinuxFiles, MakeDirectoryErrorIncludesPathAndHint) {
  ASSERT_TRUE(write_file(directory_ / "file", {}));
  const auto result = make_directory(directory_ / "file" / "below", 0755);
  ASSERT_FALSE(result);
  EXPECT_THAT(result.error().text, testing::HasSubstr((directory_ / "file" / "below").string()));
  EXPECT_THAT(result.error().remedy,
              testing::AnyOf(Remedy::kChangeDirectory, hints::kChangeUserOrDirectory));
}

TEST_F(LinuxFiles, LockConflictReportsHolderPid) {
  const fs::path path = directory_ / "lock";
  {
    const auto first = LockFile::acquire(path);
    ASSERT_TRUE(first);
    const auto second = LockFile::acquire(path);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code, Errc::kAlreadyRunning);
    EXPECT_NE(second.error().text.find(std::to_string(::getpid())), std::string::npos);
  }
  EXPECT_TRUE(LockFile::acquire(path));
}

TEST_F(LinuxFiles, LockIsReleasedOnProcessExit) {
  const fs::path path = directory_ / "lock";
  const pid_t child = ::fork();
  if (child == 0) {
    const auto lock = LockFile::acquire(path);
    ::_exit(lock ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_EQ(status, 0);
  EXPECT_TRUE(LockFile::acquire(path));
}

}  // namespace
}  // namespace ginnel::io

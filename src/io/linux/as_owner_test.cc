#include "io/linux/as_owner.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <future>

#include "io/as_invoker.h"
#include "io/file.h"
#include "io/linux/local_socket.h"
#include "io/linux/open_untrusted.h"
#include "io/testing/temporary_directory.h"

namespace ginnel::io {
namespace {

// Root owns `top_` and `secret_`, and another user owns `home_`.
class ForeignDirectory : public testing::Test {
 protected:
  static constexpr uid_t kOwner = 64100;

  void SetUp() override {
    ASSERT_TRUE(make_directory(home_, 0700));
    if (::chown(home_.c_str(), kOwner, 0) != 0) GTEST_SKIP() << "chown requires root";
    ASSERT_EQ(set_mode(top_, 0755), 0);
    ASSERT_TRUE(write_file(secret_, bytes_of("secret"), {.mode = 0660}));
    create_symlink(secret_, home_ / "link");
  }
  auto enter() const { return AsOwner::enter(controlling_users(home_).at(kOwner)).value(); }
  static Fd listen_at(const std::filesystem::path& path) {
    sockaddr_un address{AF_UNIX, {}};
    path.native().copy(address.sun_path, sizeof address.sun_path - 1);
    Fd fd(::socket(AF_UNIX, SOCK_STREAM, 0));
    EXPECT_EQ(::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(::listen(fd.get(), 8), 0);
    return fd;
  }

  const TemporaryDirectory temporary_;
  const std::filesystem::path top_ = temporary_.path();
  const std::filesystem::path home_ = top_ / "home", secret_ = top_ / "secret";
};

TEST_F(ForeignDirectory, OwnerControlsEveryPathThroughIt) {
  std::filesystem::create_symlink("home/link", top_ / "detour");
  std::filesystem::create_symlink("loop", top_ / "loop");
  for (const char* path : {"home", "home/link", "home/missing/x", "missing/../home", "detour"})
    EXPECT_TRUE(controlling_users(top_ / path).contains(kOwner)) << path;
  for (const char* path : {"secret", "missing", "loop"})
    EXPECT_TRUE(controlling_users(top_ / path).empty()) << path;
}

TEST_F(ForeignDirectory, RootHasOnlyTheOwnersAccessWithinTheScope) {
  auto scope = enter();
  EXPECT_FALSE(read_file(home_ / "link"));
  EXPECT_TRUE(write_file(home_ / "new", {}));
  scope.reset();
  EXPECT_TRUE(read_file(home_ / "link"));
}

TEST_F(ForeignDirectory, ArgumentIsOpenedAsRootUnlessTheOwnerControlsIt) {
  const auto scope = enter();
  for (const auto& path : {secret_, home_ / "link"}) {
    const AsInvoker invoker(path);
    EXPECT_EQ(read_file(path).has_value(), path == secret_);
  }
  EXPECT_FALSE(read_file(secret_));
}

TEST_F(ForeignDirectory, OtherThreadsRemainTheOwner) {
  const auto scope = enter();
  std::promise<void> switched;
  auto can_read = std::async(std::launch::async, [this, ready = switched.get_future()] {
    ready.wait();
    return read_file(secret_).has_value();
  });
  const AsInvoker invoker;
  switched.set_value();
  EXPECT_FALSE(can_read.get());
}

TEST_F(ForeignDirectory, LinkIntoProcDoesNotBypassAPrivateDirectory) {
  ASSERT_TRUE(make_directory(top_ / "private", 0700));
  ASSERT_TRUE(write_file(top_ / "private/file", {}, {.mode = 0644}));
  const Fd file(::open((top_ / "private/file").c_str(), O_RDONLY));
  std::filesystem::create_symlink("/proc/self/fd/" + std::to_string(file.get()), home_ / "proc");
  EXPECT_TRUE(read_file(home_ / "proc"));
  const auto scope = enter();
  EXPECT_FALSE(read_file(home_ / "proc"));
}

TEST_F(ForeignDirectory, OpeningByComponentsRefusesOnlyLinksInProc) {
  using std::filesystem::create_symlink;
  create_symlink("..", home_ / "up");
  create_symlink("home/", top_ / "slash");
  create_symlink("loop", top_ / "loop");
  create_symlink("/proc/self/root" + secret_.string(), home_ / "magic");
  // Returns the inode, or the negated errno.
  const auto outcome = [](const Fd& fd) {
    struct stat status{};
    return fd && ::fstat(fd.get(), &status) == 0 ? std::int64_t(status.st_ino) : -errno;
  };
  for (const int flags : {O_RDONLY, O_PATH}) {
    for (const char* name : {"secret", "secret/", "secret/x", "home/", "home/link", "slash/link",
                             "home/up/home/../secret", "home/up", "missing/../secret", "loop"}) {
      for (const auto& path : {top_ / name, relative(top_) / name}) {
        const auto expected = outcome(Fd(::open(path.c_str(), flags)));
        EXPECT_EQ(outcome(open_by_components(path, flags)), expected) << path;
      }
    }
    EXPECT_EQ(outcome(open_by_components(home_ / "magic", flags)), -ELOOP);
    EXPECT_EQ(outcome(open_by_components("", flags)), -ENOENT);
  }
}

TEST_F(ForeignDirectory, OwnerCannotRedirectRootToAnotherSocket) {
  const Fd own = listen_at(home_ / "own"), other = listen_at(top_ / "other");
  EXPECT_TRUE(connect_local(home_ / "own", ConnectMode::kBlocking));
  create_symlink(top_, home_ / "up");
  EXPECT_FALSE(connect_local(home_ / "up/other", ConnectMode::kBlocking));
  std::filesystem::create_symlink("/proc/self/root" + home_.string(), home_ / "mounts");
  EXPECT_FALSE(connect_local(home_ / "mounts/own", ConnectMode::kBlocking));
  create_hard_link(top_ / "other", home_ / "other");
  EXPECT_FALSE(connect_local(home_ / "other", ConnectMode::kBlocking));
}

}  // namespace
}  // namespace ginnel::io

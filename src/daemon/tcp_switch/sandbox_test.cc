#include "daemon/tcp_switch/sandbox.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <seccomp.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>

#include "io/linux/child_process.h"

namespace ginnel::tcp_switch::testing {
namespace {

class SandboxTest : public ::testing::Test {
 protected:
  static constexpr int kNotEntered = 255;

  void SetUp() override {
    if (::prctl(PR_GET_SECCOMP) < 0) GTEST_SKIP() << "no seccomp, as under qemu-user";
  }
  static bool holds_in_child(const std::function<bool()>& condition) {
    return io::ChildProcess::fork([&](io::Fd) { return condition() ? 1 : 0; })->wait().code == 1;
  }
  // Returns the errno of a system call in the sandbox, or 0 if it succeeds.
  static int error_of(const std::function<long()>& call) {
    auto child = io::ChildProcess::fork([&](io::Fd) {
      if (!enter_sandbox()) return kNotEntered;
      return call() < 0 ? errno : 0;
    });
    return child->wait().code;
  }
  // Restricts one call, as a service manager or container runtime might.
  static bool install_outer_filter(std::uint32_t action, int call,
                                   const std::vector<scmp_arg_cmp>& arguments = {}) {
    const scmp_filter_ctx filter = ::seccomp_init(SCMP_ACT_ALLOW);
    const auto count = static_cast<unsigned>(arguments.size());
    return ::seccomp_rule_add_array(filter, action, call, count, arguments.data()) == 0 &&
           ::seccomp_load(filter) == 0;
  }
};

TEST_F(SandboxTest, DeniesFilesSocketsAndOtherProcesses) {
  const pid_t parent = ::getpid();
  EXPECT_EQ(error_of([] { return ::open("/dev/null", O_RDONLY); }), EPERM);
  EXPECT_EQ(error_of([] { return ::socket(AF_UNIX, SOCK_STREAM, 0); }), EPERM);
  EXPECT_EQ(error_of([] { return ::execl("/bin/true", "true", nullptr); }), EPERM);
  EXPECT_EQ(error_of([&] { return ::ptrace(PTRACE_SEIZE, parent, nullptr, nullptr); }), EPERM);
  EXPECT_EQ(error_of([&] { return ::kill(parent, 0); }), EPERM);
  EXPECT_EQ(error_of([&] { return ::tgkill(parent, parent, 0); }), EPERM);
}

TEST_F(SandboxTest, AllowsOpenDescriptorsAndSignalsToItself) {
  EXPECT_EQ(error_of([] { return ::write(STDERR_FILENO, "", 0); }), 0);
  EXPECT_EQ(error_of([] { return ::tgkill(::getpid(), ::gettid(), 0); }), 0);
}

#ifdef __x86_64__
TEST_F(SandboxTest, DeniesTheX32Abi) {
  EXPECT_EQ(error_of([] { return ::syscall(__X32_SYSCALL_BIT | SYS_getpid); }), EPERM);
}

TEST_F(SandboxTest, DeniesTheI386Abi) {
  const auto getpid_i386 = [] {
    int result = SYS_writev;  // an allowed number, which means getpid there
    asm volatile("int $0x80" : "+a"(result) : : "r8", "r9", "r10", "r11", "memory");
    errno = -result;
    return result;
  };
  // A kernel without that ABI ends the child with SIGSEGV.
  if (!holds_in_child([&] { return getpid_i386() > 0; })) return;
  EXPECT_EQ(error_of(getpid_i386), EPERM);
}
#endif

TEST_F(SandboxTest, WorksWhereTheSeccompCallIsFatal) {
  EXPECT_TRUE(holds_in_child([] {
    return install_outer_filter(SCMP_ACT_KILL, SYS_seccomp) && enter_sandbox() &&
           ::open("/dev/null", O_RDONLY) < 0;
  }));
}

TEST_F(SandboxTest, FailsWithTheErrorOfTheKernel) {
  EXPECT_TRUE(holds_in_child([] {
    const scmp_arg_cmp sets_filter{0, SCMP_CMP_EQ, PR_SET_SECCOMP, 0};
    if (!install_outer_filter(SCMP_ACT_ERRNO(EPERM), SYS_prctl, {sets_filter})) return false;
    const auto entered = enter_sandbox();
    return !entered && entered.error().code == Errc::kPermission;
  }));
}

}  // namespace
}  // namespace ginnel::tcp_switch::testing

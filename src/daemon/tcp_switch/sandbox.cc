#include "daemon/tcp_switch/sandbox.h"

#include <linux/audit.h>
#include <linux/elf.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <vector>

#include "io/linux/privileges.h"
#include "io/system_error.h"

// The linker defines this as the program's ELF header. Both classes have e_machine at one offset.
extern "C" const Elf32_Ehdr __ehdr_start;  // NOLINT

namespace ginnel::tcp_switch {
namespace {

// clang-format off
constexpr std::uint32_t kAllowedCalls[] = {
    SYS_read, SYS_write, SYS_writev, SYS_close, SYS_ppoll, SYS_clock_gettime,
    SYS_brk, SYS_munmap, SYS_mremap, SYS_madvise, SYS_exit_group, SYS_setitimer,
    SYS_getpid, SYS_gettid, SYS_rt_sigprocmask,  // for abort()
    SYS_sigaltstack, SYS_pipe2,                  // for sanitizers, which probe memory with a pipe
#ifdef SYS_mmap2
    SYS_mmap2, SYS_ppoll_time64, SYS_clock_gettime64,
#else
    SYS_mmap,
#endif
};
// clang-format on

constexpr bool kIsLittleEndian = std::endian::native == std::endian::little;

// The program's AUDIT_ARCH_* value. The numbers of the calls mean something else in other ABIs.
std::uint32_t native_architecture() {
  std::uint32_t out = __ehdr_start.e_machine;
  if (sizeof(void*) == 8) out |= __AUDIT_ARCH_64BIT;
  if (kIsLittleEndian) out |= __AUDIT_ARCH_LE;
  return out;
}

std::vector<sock_filter> make_seccomp_filter() {
  constexpr sock_filter kAllow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
  std::vector<sock_filter> out;
  const auto load = [&](std::uint32_t offset) {
    out.push_back(BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset));
  };
  const auto deny_unless = [&](std::uint32_t value) {
    out.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0));
    out.push_back(BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM));
  };
  load(offsetof(seccomp_data, arch));
  deny_unless(native_architecture());
  load(offsetof(seccomp_data, nr));
  for (const std::uint32_t call : kAllowedCalls) {
    out.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1));
    out.push_back(kAllow);
  }
  // abort() may signal this process.
  deny_unless(SYS_tgkill);
  load(offsetof(seccomp_data, args) + (kIsLittleEndian ? 0 : 4));
  deny_unless(::getpid());
  out.push_back(kAllow);
  return out;
}

}  // namespace

// Uses prctl(), because the service's own filter does not allow seccomp().
Result<void, Error> enter_sandbox() {
  if (auto restricted = io::restrict_privileges({}); !restricted) return restricted;
  std::vector<sock_filter> filter = make_seccomp_filter();
  const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
  if (::prctl(PR_SET_SECCOMP, static_cast<unsigned long>(SECCOMP_MODE_FILTER), &program) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "install a seccomp filter"));
  return {};
}

}  // namespace ginnel::tcp_switch

#include "daemon/tcp_switch/sandbox.h"

#include <seccomp.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>

#include "io/linux/privileges.h"
#include "io/system_error.h"

namespace ginnel::tcp_switch {
namespace {

// clang-format off
constexpr int kAllowedCalls[] = {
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

constexpr std::uint32_t kDeny = SCMP_ACT_ERRNO(EPERM);

// Returns 0, or the negative error number of libseccomp.
int load_filter(scmp_filter_ctx filter) {
  // The numbers of the calls mean something else in other ABIs, such as i386 and x32.
  if (const int error = ::seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, kDeny)) return error;
  for (const int call : kAllowedCalls) {
    if (const int error = ::seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0)) return error;
  }
  // abort() may signal this process. A pid_t fills only the low half of a 64-bit register.
  const scmp_arg_cmp own_pid{0, SCMP_CMP_MASKED_EQ, UINT32_MAX,
                             static_cast<scmp_datum_t>(::getpid())};
  if (const int error = ::seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, SYS_tgkill, 1, &own_pid))
    return error;
  const int error = ::seccomp_load(filter);
  // ECANCELED stands for any error of the kernel.
  return error == -ECANCELED && errno != 0 ? -errno : error;
}

}  // namespace

Result<void, Error> enter_sandbox() {
  if (auto restricted = io::restrict_privileges({}); !restricted) return restricted;
  // The service's own filter does not allow seccomp(), and another one may kill its caller. At API
  // level 1, libseccomp uses only prctl().
  ::seccomp_api_set(1);
  const scmp_filter_ctx filter = ::seccomp_init(kDeny);
  const int error = filter ? load_filter(filter) : -ENOMEM;
  ::seccomp_release(filter);
  if (error != 0)
    return Fail(io::system_error(-error, Errc::kInternal, "install a seccomp filter"));
  return {};
}

}  // namespace ginnel::tcp_switch

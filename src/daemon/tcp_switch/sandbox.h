// Confines the process that runs lwIP.
#pragma once
#include <ginnel/error.h>

namespace ginnel::tcp_switch {

/// Drops all capabilities, and limits the process to its memory and its open descriptors. Other
/// system calls then fail with EPERM. The caller must be single-threaded.
/// Errors: kPermission, kInternal (the kernel has no seccomp filters).
Result<void, Error> enter_sandbox();

}  // namespace ginnel::tcp_switch

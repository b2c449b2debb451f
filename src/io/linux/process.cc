// Descriptors, error codes, signal masks and the environment.
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <system_error>

#include "io/fd.h"
#include "io/host.h"
#include "io/signals_blocked.h"
#include "io/system_error.h"

namespace ginnel::io {

void close_descriptor(int fd) { ::close(fd); }

// The kernel assigns the lowest free number.
bool is_near_descriptor_limit(int fd) {
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) != 0 || static_cast<rlim_t>(fd) >= limit.rlim_cur / 4 * 3;
}

int errno_from_native(int code) { return code; }
bool is_quota_error(int error_number) { return error_number == EDQUOT; }
std::string errno_text(int error_number) { return std::system_category().message(error_number); }

SignalsBlocked::SignalsBlocked() {
  sigset_t all{};
  sigset_t previous{};
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &previous);
  old_mask_ = std::bit_cast<decltype(old_mask_)>(previous);
}

SignalsBlocked::~SignalsBlocked() {
  const auto previous = std::bit_cast<sigset_t>(old_mask_);
  pthread_sigmask(SIG_SETMASK, &previous, nullptr);
}

std::string host_name() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::uint64_t memory_limit_bytes() {
  auto out = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
             static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  // The limits of a group's ancestors apply too. A container may see its own group as the root.
  const auto apply = [&](const std::string& root, std::string group, const char* file) {
    for (;; group.resize(group.rfind('/'))) {
      if (std::uint64_t limit = 0; std::ifstream(root + group + file) >> limit)
        out = std::min(out, limit);
      if (!group.starts_with('/')) return;
    }
  };
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const std::string group = line.substr(std::min(line.find('/'), line.size()));
    if (line.starts_with("0::")) apply("/sys/fs/cgroup", group, "/memory.max");
    if (line.contains(":memory:")) apply("/sys/fs/cgroup/memory", group, "/memory.limit_in_bytes");
  }
  return out;
}

const char* environment(const char* name) { return std::getenv(name); }

}  // namespace ginnel::io

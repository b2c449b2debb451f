#include "io/wakeup.h"

#include <sys/eventfd.h>

#include <cerrno>

#include "io/system_error.h"

namespace ginnel::io {

Result<Wakeup, Error> Wakeup::make() {
  Fd fd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "create eventfd"));
  return Wakeup(std::move(fd));
}

void Wakeup::notify() const {
  // Fails only on counter overflow, in which case a wakeup is already pending.
  [[maybe_unused]] const int ignored = ::eventfd_write(fd_.get(), 1);
}

void Wakeup::acknowledge() const {
  eventfd_t count = 0;
  [[maybe_unused]] const int ignored = ::eventfd_read(fd_.get(), &count);
}

}  // namespace ginnel::io

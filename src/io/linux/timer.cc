#include "io/timer.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>

#include "io/clock.h"
#include "io/fd.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

class TimerFd final : public Timer {
 public:
  explicit TimerFd(Fd fd) : fd_(std::move(fd)) {}

  void set(std::optional<Instant> deadline) override {
    itimerspec spec{};  // zero disarms the timer
    if (deadline) spec.it_value = to_timespec(std::max(Nanoseconds(deadline->ns), 1ns));
    ::timerfd_settime(fd(), TFD_TIMER_ABSTIME, &spec, nullptr);
  }
  void acknowledge() override {
    std::uint64_t expirations = 0;
    [[maybe_unused]] const ssize_t size = ::read(fd(), &expirations, sizeof expirations);
  }
  int fd() const override { return fd_.get(); }

 private:
  Fd fd_;
};

}  // namespace

Result<std::unique_ptr<Timer>, Error> Timer::make() {
  Fd timer(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
  if (!timer) return Fail(system_error(errno, Errc::kInternal, "create timerfd"));
  return std::unique_ptr<Timer>(new TimerFd(std::move(timer)));
}

}  // namespace ginnel::io

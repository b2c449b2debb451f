#include <algorithm>
#include <mutex>

#include "io/clock.h"
#include "io/system_error.h"
#include "io/timer.h"
#include "io/wakeup.h"
#include "io/windows/win32.h"

namespace ginnel::io {
namespace {

using Ticks = std::chrono::duration<std::int64_t, std::ratio<1, 10'000'000>>;

// A waitable timer, whose expiry the system's thread pool passes on to a socket.
class WaitableTimer final : public Timer {
 public:
  explicit WaitableTimer(Wakeup expired) : expired_(std::move(expired)) {}
  ~WaitableTimer() override {
    if (wait_) ::UnregisterWaitEx(wait_, INVALID_HANDLE_VALUE);  // waits for a running callback
    if (timer_) ::CloseHandle(timer_);
  }

  bool open() {
    // Since Windows 10 1803. Other timers have a resolution of 15.6 ms, too coarse for pacing.
    constexpr DWORD kHighResolution = 2;
    timer_ = ::CreateWaitableTimerExW(nullptr, nullptr, kHighResolution, TIMER_ALL_ACCESS);
    if (!timer_) timer_ = ::CreateWaitableTimerExW(nullptr, nullptr, 0, TIMER_ALL_ACCESS);
    return timer_ && ::RegisterWaitForSingleObject(&wait_, timer_, handle_expiry, this, INFINITE,
                                                   WT_EXECUTEINWAITTHREAD);
  }

  void set(std::optional<Instant> deadline) override {
    const std::lock_guard lock(mutex_);
    deadline_ = deadline;
    has_expired_ = false;
    notify_and_rearm();
  }
  void acknowledge() override {
    const std::lock_guard lock(mutex_);
    if (has_expired_) deadline_.reset();
    expired_.acknowledge();
  }
  int fd() const override { return expired_.fd(); }

 private:
  // The timer stops during suspend, so this bounds its lateness after resuming.
  static constexpr Nanoseconds kIntervalMax = 1s;

  static void CALLBACK handle_expiry(void* context, BOOLEAN) {
    auto& self = *static_cast<WaitableTimer*>(context);
    const std::lock_guard lock(self.mutex_);
    self.notify_and_rearm();
  }

  void notify_and_rearm() {
    if (!deadline_) return;
    const Instant time = now();
    if (*deadline_ <= time) {
      has_expired_ = true;
      expired_.notify();
      deadline_ = time + kIntervalMax;  // repeats until acknowledged, in case the datagram is lost
    }
    const Ticks delay = std::chrono::ceil<Ticks>(std::min(*deadline_ - time, kIntervalMax));
    const LARGE_INTEGER relative{.QuadPart = -delay.count()};
    ::SetWaitableTimer(timer_, &relative, 0, nullptr, nullptr, FALSE);
  }

  Wakeup expired_;
  HANDLE timer_ = nullptr;
  HANDLE wait_ = nullptr;
  std::mutex mutex_;
  std::optional<Instant> deadline_;  // guarded by mutex_
  bool has_expired_ = false;         // guarded by mutex_
};

}  // namespace

// The performance counter includes standby and hibernation.
Instant now() {
  LARGE_INTEGER count;
  LARGE_INTEGER frequency;
  ::QueryPerformanceCounter(&count);
  ::QueryPerformanceFrequency(&frequency);
  const auto [seconds, rest] = std::lldiv(count.QuadPart, frequency.QuadPart);
  return Instant() + seconds * 1s + rest * Nanoseconds(1s) / frequency.QuadPart;
}

Nanoseconds suspended_time() {
  ULONGLONG awake = 0;
  ::QueryUnbiasedInterruptTime(&awake);
  return std::chrono::milliseconds(::GetTickCount64()) - Ticks(awake);
}

Wall wall() {
  constexpr auto kFrom1601To1970 = 11'644'473'600s;
  FILETIME time;
  ::GetSystemTimePreciseAsFileTime(&time);
  const Ticks since_1601(std::int64_t{time.dwHighDateTime} << 32 | time.dwLowDateTime);
  return {Nanoseconds(since_1601 - kFrom1601To1970).count()};
}

Result<std::unique_ptr<Timer>, Error> Timer::make() {
  auto expired = Wakeup::make();
  if (!expired) return Fail(expired.error());
  auto timer = std::make_unique<WaitableTimer>(*std::move(expired));
  if (timer->open()) return std::unique_ptr<Timer>(std::move(timer));
  const int error_number = last_errno();
  return Fail(system_error(error_number, Errc::kInternal, "create a timer"));
}

}  // namespace ginnel::io

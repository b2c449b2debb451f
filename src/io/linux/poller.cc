#include "io/poller.h"

#include <poll.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>

#include "io/fd.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

int to_milliseconds(std::optional<Nanoseconds> timeout) {
  if (!timeout) return -1;
  const auto count = std::chrono::ceil<std::chrono::milliseconds>(*timeout).count();
  return static_cast<int>(std::clamp<std::int64_t>(count, 0, INT32_MAX));
}

class EpollPoller final : public Poller {
 public:
  explicit EpollPoller(Fd epoll) : epoll_(std::move(epoll)) {}

  bool add(int fd, Interest interest, std::uint64_t tag) override {
    return control(EPOLL_CTL_ADD, fd, interest, tag);
  }
  bool modify(int fd, Interest interest, std::uint64_t tag) override {
    return control(EPOLL_CTL_MOD, fd, interest, tag);
  }
  void remove(int fd) override { control(EPOLL_CTL_DEL, fd, {}, 0); }

  std::span<Event> wait(std::span<Event> events, std::optional<Nanoseconds> timeout) override {
    std::array<epoll_event, kEventsMax> ready;
    const auto capacity = static_cast<int>(std::min(events.size(), ready.size()));
    const int count = ::epoll_wait(epoll_.get(), ready.data(), capacity, to_milliseconds(timeout));
    events = events.first(static_cast<std::size_t>(std::max(count, 0)));
    for (std::size_t i = 0; i < events.size(); ++i) {
      constexpr std::uint32_t kBroken = EPOLLERR | EPOLLHUP;
      events[i].tag = ready[i].data.u64;
      events[i].ready = {.read = (ready[i].events & (kBroken | EPOLLIN)) != 0,
                         .write = (ready[i].events & (kBroken | EPOLLOUT)) != 0};
    }
    return events;
  }
  int fd() override { return epoll_.get(); }

 private:
  bool control(int operation, int fd, Interest interest, std::uint64_t tag) const {
    epoll_event event{};
    if (interest.read) event.events |= EPOLLIN;
    if (interest.write) event.events |= EPOLLOUT;
    event.data.u64 = tag;
    return ::epoll_ctl(epoll_.get(), operation, fd, &event) == 0;
  }

  Fd epoll_;
};

}  // namespace

Result<std::unique_ptr<Poller>, Error> Poller::make() {
  Fd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (!epoll) return Fail(system_error(errno, Errc::kInternal, "create epoll instance"));
  return std::unique_ptr<Poller>(new EpollPoller(std::move(epoll)));
}

bool wait_readable(int fd, Nanoseconds timeout) {
  pollfd request{fd, POLLIN, 0};
  return ::poll(&request, 1, to_milliseconds(timeout)) == 1;
}

}  // namespace ginnel::io

// Uses select(), because WSAPoll() does not report a failed connect before Windows 10 2004.
//
// Windows has no descriptor that stands for a set. Once fd() has been called, a watcher thread
// waits for the set between other calls, and makes fd() readable.
#include "io/poller.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "io/sockets/native.h"
#include "io/wakeup.h"

namespace ginnel::io {
namespace {

// An fd_set without the limit of FD_SETSIZE: a count, followed by the sockets.
class SocketSet {
 public:
  void clear() { words_.assign(1, 0); }
  void add(int fd) {
    words_.push_back(fd);
    ++words_[0];
  }
  fd_set* get() { return words_[0] == 0 ? nullptr : reinterpret_cast<fd_set*>(words_.data()); }
  bool contains(int fd) const {
    const auto sockets = std::span(words_).subspan(1, static_cast<u_int>(words_[0]));
    return std::ranges::find(sockets, static_cast<SOCKET>(fd)) != sockets.end();
  }

 private:
  static_assert(offsetof(fd_set, fd_array) == sizeof(SOCKET));
  std::vector<SOCKET> words_{0};
};

class Selection {
 public:
  void clear() {
    for (SocketSet* set : {&read_, &write_, &failed_}) set->clear();
  }
  void add(int fd, Interest interest) {
    if (interest.read) read_.add(fd);
    if (interest.write) write_.add(fd);
    failed_.add(fd);
  }
  // Returns the number of events, or -1.
  int select(std::optional<Nanoseconds> timeout) {
    const auto limit = std::chrono::ceil<std::chrono::milliseconds>(
        std::clamp<Nanoseconds>(timeout.value_or(0ns), 0ns, 24h));
    timeval time{static_cast<long>(limit / 1s), static_cast<long>(limit % 1s / 1us)};
    return ::select(0, read_.get(), write_.get(), failed_.get(), timeout ? &time : nullptr);
  }
  Ready ready(int fd) const {
    const bool has_failed = failed_.contains(fd);
    return {.read = has_failed || read_.contains(fd), .write = has_failed || write_.contains(fd)};
  }

 private:
  SocketSet read_, write_, failed_;
};

class SelectPoller final : public Poller {
 public:
  SelectPoller(Wakeup readable, Wakeup interrupt)
      : readable_(std::move(readable)), interrupt_(std::move(interrupt)) {}
  ~SelectPoller() override {
    if (!watcher_.joinable()) return;
    auto lock = pause_watcher();
    is_stopping_ = true;
    lock.unlock();
    watcher_.join();
  }

  bool add(int fd, Interest interest, std::uint64_t tag) override {
    const auto lock = pause_watcher();
    entries_[fd] = {interest, tag};
    start_watcher_if_needed();
    return true;
  }
  bool modify(int fd, Interest interest, std::uint64_t tag) override {
    return add(fd, interest, tag);
  }
  void remove(int fd) override {
    const auto lock = pause_watcher();
    entries_.erase(fd);
    reset_readable();
  }

  std::span<Event> wait(std::span<Event> events, std::optional<Nanoseconds> timeout) override {
    const auto lock = pause_watcher();
    reset_readable();
    prepare_selection();
    const int result = selection_.select(timeout);
    if (result < 0) recover_from_error();
    if (result <= 0) return {};
    if (selection_.ready(interrupt_.fd()).read) interrupt_.acknowledge();
    return collect(events.first(std::min(events.size(), kEventsMax)));
  }

  int fd() override {
    if (!is_observed_.exchange(true)) {
      const auto lock = pause_watcher();
      start_watcher_if_needed();
    }
    return readable_.fd();
  }

 private:
  struct Entry {
    Interest interest;
    std::uint64_t tag = 0;
  };

  // The watcher stays out of select() until the lock is released, and then sees all changes.
  std::unique_lock<std::mutex> pause_watcher() {
    std::unique_lock lock(mutex_);
    ++pause_requests_;
    while (is_watching_) {
      interrupt_.notify();  // repeated, because a firewall may drop the datagram
      changed_.wait_for(lock, 100ms);
    }
    --pause_requests_;
    changed_.notify_all();
    return lock;
  }

  void start_watcher_if_needed() {
    if (is_observed_ && !entries_.empty() && !watcher_.joinable())
      watcher_ = std::thread([this] { watch(); });
  }

  void watch() {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock,
                    [this] { return is_stopping_ || (!is_readable_ && pause_requests_ == 0); });
      if (is_stopping_) return;
      prepare_selection();
      is_watching_ = true;
      lock.unlock();
      const int result = selection_.select(std::nullopt);
      lock.lock();
      is_watching_ = false;
      if (result > 0 && selection_.ready(interrupt_.fd()).read) {
        interrupt_.acknowledge();
      } else {
        is_readable_ = true;
        readable_.notify();
      }
      changed_.notify_all();
    }
  }

  // Loopback delivery can lag. A late notification would leave fd() readable for an empty set,
  // whose owner need not call wait().
  void reset_readable() {
    if (!std::exchange(is_readable_, false)) return;
    wait_readable(readable_.fd(), 1s);
    readable_.acknowledge();
  }

  void prepare_selection() {
    selection_.clear();
    selection_.add(interrupt_.fd(), {.read = true});
    for (const auto& [socket, entry] : entries_) selection_.add(socket, entry.interest);
  }

  // Like epoll, forgets closed sockets. Any other error is a shortage of memory.
  void recover_from_error() {
    const auto is_closed = [](const auto& entry) {
      return !get_option(entry.first, SOL_SOCKET, SO_TYPE) && ::WSAGetLastError() == WSAENOTSOCK;
    };
    if (std::erase_if(entries_, is_closed) == 0) ::Sleep(1);
  }

  std::span<Event> collect(std::span<Event> events) {
    std::size_t count = 0;
    auto it = entries_.upper_bound(last_reported_);
    for (std::size_t i = 0; i < entries_.size() && count < events.size(); ++i, ++it) {
      if (it == entries_.end()) it = entries_.begin();
      const Ready ready = selection_.ready(it->first);
      if (!ready.read && !ready.write) continue;
      events[count++] = {it->second.tag, ready};
      last_reported_ = it->first;
    }
    return events.first(count);
  }

  const Wakeup readable_;
  const Wakeup interrupt_;
  std::atomic<bool> is_observed_{false};  // fd() has been called

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::map<int, Entry> entries_;
  int last_reported_ = -1;
  Selection selection_;  // the watcher's while is_watching_
  std::thread watcher_;
  int pause_requests_ = 0;
  bool is_watching_ = false;
  bool is_readable_ = false;
  bool is_stopping_ = false;
};

}  // namespace

Result<std::unique_ptr<Poller>, Error> Poller::make() {
  auto readable = Wakeup::make();
  if (!readable) return Fail(readable.error());
  auto interrupt = Wakeup::make();
  if (!interrupt) return Fail(interrupt.error());
  return std::unique_ptr<Poller>(new SelectPoller(*std::move(readable), *std::move(interrupt)));
}

bool wait_readable(int fd, Nanoseconds timeout) {
  if (fd < 0) {
    std::this_thread::sleep_for(timeout);
    return false;
  }
  Selection selection;
  selection.add(fd, {.read = true});
  return selection.select(timeout) > 0;
}

}  // namespace ginnel::io

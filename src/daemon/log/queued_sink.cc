#include "daemon/log/queued_sink.h"

#include <utility>

#include "io/blocking.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {

void QueuedSink::start() {
  const std::lock_guard lock(mutex_);
  thread_ = io::thread_without_signals([self = shared_from_this()] { self->run(); });
  state_ = State::kQueuing;
}

void QueuedSink::stop() {
  std::unique_lock lock(mutex_);
  state_ = State::kStopping;
  changed_.notify_all();
  if (changed_.wait_for(lock, std::chrono::seconds(1),
                        [this] { return state_ == State::kDirect; })) {
    thread_.join();
  } else {
    thread_.detach();
  }
}

void QueuedSink::log(const spdlog::details::log_msg& message) {
  std::unique_lock lock(mutex_);
  if (state_ == State::kDirect) {
    lock.unlock();
    return write(message);
  }
  if (queue_.size() == kMessagesMax) {
    queue_.pop_front();
    ++dropped_;
  }
  queue_.emplace_back(message);
  changed_.notify_all();
}

void QueuedSink::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return state_ == State::kStopping || !queue_.empty(); });
    if (queue_.empty()) break;
    const spdlog::details::log_msg_buffer message = std::move(queue_.front());
    queue_.pop_front();
    const std::size_t dropped = std::exchange(dropped_, 0);
    lock.unlock();
    if (dropped > 0) {
      const std::string text = std::to_string(dropped) + " log lines dropped";
      write({message.time, {}, message.logger_name, spdlog::level::warn, text});
    }
    write(message);
    lock.lock();
  }
  state_ = State::kDirect;
  changed_.notify_all();
}

void QueuedSink::write(const spdlog::details::log_msg& message) {
  io::assert_may_block("writing to the log");
  try {
    target_->log(message);
  } catch (const spdlog::spdlog_ex&) {
    const std::lock_guard lock(mutex_);
    ++dropped_;  // the journal has rejected it
  }
}

}  // namespace ginnel::daemon

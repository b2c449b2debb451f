// Passes log messages to another sink on a thread, so that a full pipe or a hung journal blocks no
// caller. spdlog's async_logger cannot start its thread later, and at exit it waits for a blocked
// sink forever. Logging is thread-safe.
#pragma once
#include <spdlog/details/log_msg_buffer.h>
#include <spdlog/sinks/sink.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

namespace ginnel::daemon {

class QueuedSink : public spdlog::sinks::sink, public std::enable_shared_from_this<QueuedSink> {
 public:
  // Beyond this, the oldest messages are dropped, and a warning takes their place.
  static constexpr std::size_t kMessagesMax = 4096;

  // `target` must be thread-safe and unbuffered. Until start(), callers write to it themselves.
  explicit QueuedSink(spdlog::sink_ptr target) : target_(std::move(target)) {}

  void start();
  // Waits for up to a second for the queue to empty. Otherwise, the thread is left to continue.
  void stop();

  void log(const spdlog::details::log_msg& message) override;
  void flush() override {}
  void set_pattern(const std::string& pattern) override { target_->set_pattern(pattern); }
  void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
    target_->set_formatter(std::move(formatter));
  }

 private:
  enum class State : std::uint8_t { kDirect, kQueuing, kStopping };
  void run();
  void write(const spdlog::details::log_msg& message);

  const spdlog::sink_ptr target_;
  std::thread thread_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  State state_ = State::kDirect;
  std::deque<spdlog::details::log_msg_buffer> queue_;
  std::size_t dropped_ = 0;  // ahead of the queue
};

}  // namespace ginnel::daemon

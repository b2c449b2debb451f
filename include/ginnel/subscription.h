/// @file
/// The RAII handle returned by the on_* methods of Node.
#pragma once
#include <ginnel/error.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace ginnel {

/// Keeps a handler registered until it is canceled or destroyed.
class [[nodiscard]] Subscription {
 public:
  using Count = std::atomic<std::uint64_t>;  ///< The counter behind missed().

  Subscription() = default;
  /// For internal use.
  explicit Subscription(std::function<void()> unsubscribe,
                        std::shared_ptr<const Count> count = nullptr)
      : Subscription(std::move(unsubscribe),
                     [count = std::move(count)] { return count ? count->load() : 0; }) {}
  /// For internal use.
  Subscription(std::function<void()> unsubscribe, std::function<std::uint64_t()> count)
      : unsubscribe_(std::move(unsubscribe)), missed_(std::move(count)) {}
  /// For internal use: a subscription that was rejected.
  explicit Subscription(Error error) : status_(Fail(std::move(error))) {}
  /// Move constructor.
  Subscription(Subscription&& other) noexcept
      : unsubscribe_(std::exchange(other.unsubscribe_, nullptr)),
        missed_(std::move(other.missed_)),
        status_(std::move(other.status_)) {}
  /// Cancels this subscription and takes over `other`.
  Subscription& operator=(Subscription&& other) noexcept {
    cancel();
    unsubscribe_ = std::exchange(other.unsubscribe_, nullptr);
    missed_ = std::move(other.missed_);
    status_ = std::move(other.status_);
    return *this;
  }
  ~Subscription() { cancel(); }
  /// Returns the reason if the handler was not registered.
  ///
  /// Errors: kUsage (invalid channel or options, or empty handler), kLimit, kClosed.
  const Result<void, Error>& status() const { return status_; }
  /// Unregisters the handler. If it is running on another thread, waits for it to return, so do not
  /// hold a mutex that it takes. Later calls do nothing.
  void cancel() {
    if (auto unsubscribe = std::exchange(unsubscribe_, nullptr)) unsubscribe();
  }
  /// Returns the number of events or datagrams dropped because the handler fell too far behind.
  /// Messages are dropped only if another program on the same daemon received them.
  std::uint64_t missed() const { return missed_ ? missed_() : 0; }

 private:
  std::function<void()> unsubscribe_;
  std::function<std::uint64_t()> missed_;
  Result<void, Error> status_;
};

}  // namespace ginnel

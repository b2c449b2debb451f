// Decides whether to restore a host setting that another program removed. Sans-I/O.
//
//   Reconciler device("the TUN device ginnel0");
//   if (device.handle_drift(now, "the route was removed")) device.handle_restore(now, restore());
//   while (auto notice = device.poll_notice()) report(*notice);
//
// Repeated removal means that an administrator or another reconciler wants it gone, so back off
// rather than fight.
#pragma once
#include <ginnel/error.h>

#include <deque>
#include <optional>
#include <string>

#include "base/instant.h"

namespace ginnel::daemon {

struct DriftNotice {
  bool gave_up = false;
  std::string text;
};

class Reconciler {
 public:
  // After this many attempts within kWindow, retry only once per kBackoff.
  static constexpr std::size_t kAttemptsMax = 5;
  static constexpr Nanoseconds kWindow = 600s;
  static constexpr Nanoseconds kBackoff = 600s;
  // After a failed attempt, which does not count toward kAttemptsMax.
  static constexpr Nanoseconds kRetryInterval = 5s;

  explicit Reconciler(std::string resource) : resource_(std::move(resource)) {}

  // `drift` describes what is missing. Returns true to restore it now, or false to check again at
  // next_timeout().
  bool handle_drift(Instant now, const std::string& drift);
  // Must follow each handle_drift() that returns true.
  void handle_restore(Instant now, const Result<void, Error>& result);
  // Call when nothing is missing.
  void handle_intact(Instant now);

  // Yields one notice per burst of drift, one per distinct failure, and one on giving up.
  std::optional<DriftNotice> poll_notice();
  // When to check again even if nothing changes.
  std::optional<Instant> next_timeout() const;
  // The unresolved problem after failing or giving up. Empty otherwise.
  const std::string& problem() const { return failure_.empty() ? problem_ : failure_; }

 private:
  void expire_attempts(Instant now);
  void give_up(Instant now, const std::string& drift);

  std::string resource_;
  std::deque<Instant> attempts_;  // within kWindow
  std::optional<Instant> backoff_until_;
  std::string problem_;
  std::string drift_;    // being restored
  std::string failure_;  // of the last attempt
  Instant retry_at_;     // applies while failure_ is set
  std::deque<DriftNotice> notices_;
};

}  // namespace ginnel::daemon

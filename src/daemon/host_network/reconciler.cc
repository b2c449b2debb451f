#include "daemon/host_network/reconciler.h"

#include <utility>

namespace ginnel::daemon {

void Reconciler::expire_attempts(Instant now) {
  while (!attempts_.empty() && now - attempts_.front() >= kWindow) attempts_.pop_front();
}

bool Reconciler::handle_drift(Instant now, const std::string& drift) {
  if (backoff_until_ && now < *backoff_until_) return false;
  if (!failure_.empty() && now < retry_at_) return false;
  expire_attempts(now);
  if (attempts_.size() >= kAttemptsMax) {
    give_up(now, drift);
    return false;
  }
  drift_ = resource_ + ": " + drift;
  return true;
}

void Reconciler::handle_restore(Instant now, const Result<void, Error>& result) {
  const std::string failure_before = std::exchange(failure_, "");
  if (!result) {
    failure_ = drift_ + "; cannot restore: " + result.error().text;
    retry_at_ = now + kRetryInterval;
    if (failure_ != failure_before) notices_.push_back({false, failure_});
    return;
  }
  if (!failure_before.empty() || (attempts_.empty() && problem_.empty()))
    notices_.push_back({false, drift_ + "; restored"});
  attempts_.push_back(now);
  // Allow only a single attempt after a backoff.
  if (std::exchange(backoff_until_, std::nullopt)) attempts_.assign(kAttemptsMax, now);
}

void Reconciler::give_up(Instant now, const std::string& drift) {
  backoff_until_ = now + kBackoff;
  if (problem_.empty()) {
    notices_.push_back({true, resource_ + ": " + drift + " repeatedly; no longer restoring it"});
  }
  problem_ = resource_ + ": " + drift + "; another program keeps undoing this setting";
}

void Reconciler::handle_intact(Instant now) {
  if (!std::exchange(failure_, "").empty()) notices_.push_back({false, drift_ + "; restored"});
  expire_attempts(now);
  // The other program may strike again, so clear the problem only after kWindow without drift.
  if (problem_.empty() || !attempts_.empty()) return;
  problem_.clear();
  backoff_until_.reset();
}

std::optional<Instant> Reconciler::next_timeout() const {
  if (!failure_.empty()) return retry_at_;
  if (backoff_until_ || problem_.empty() || attempts_.empty()) return backoff_until_;
  return attempts_.back() + kWindow;  // when the problem would clear
}

std::optional<DriftNotice> Reconciler::poll_notice() {
  if (notices_.empty()) return std::nullopt;
  DriftNotice out = std::move(notices_.front());
  notices_.pop_front();
  return out;
}

}  // namespace ginnel::daemon

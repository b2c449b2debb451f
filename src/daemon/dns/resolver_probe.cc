#include "daemon/dns/resolver_probe.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "io/clock.h"
#include "io/resolve.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kLookupInterval = 10s;
// The answer is local, so it needs far less.
constexpr Nanoseconds kLookupTimeout = 1s;
// Tolerates a restart of the resolver, or a change that is about to be reverted.
constexpr int kLookupFailuresMax = 3;

}  // namespace

ResolverProbe::ResolverProbe(io::EventLoop& loop, std::function<void()> on_failure)
    : loop_(loop), on_failure_(std::move(on_failure)), alarm_(loop.add_alarm([this] {
        if (lookup_.valid()) {
          check_lookup();
        } else {
          start_lookup();
        }
      })) {}

void ResolverProbe::set_names(NameTable::Names names) {
  if (names == names_) return;
  names_ = std::move(names);
  if (!names_.contains(name_)) {
    lookup_ = {};
    failures_ = 0;
    failure_.clear();
  }
  loop_.set(alarm_, io::now() + kLookupTimeout);
}

// The thread is detached, because a lookup cannot be canceled and must not delay a shutdown.
void ResolverProbe::start_lookup() {
  if (names_.empty()) return;
  if (failures_ == 0) {
    const auto next = names_.upper_bound(name_);
    name_ = (next == names_.end() ? names_.begin() : next)->first;
  }
  std::packaged_task<std::vector<Endpoint>()> task([name = name_] { return io::resolve(name, 0); });
  lookup_ = task.get_future();
  try {
    io::thread_without_signals(std::move(task)).detach();
  } catch (const std::system_error&) {
    lookup_ = {};  // retried by the alarm
  }
  loop_.set(alarm_, io::now() + kLookupTimeout);
}

void ResolverProbe::check_lookup() {
  const bool is_done = lookup_.wait_for(0s) == std::future_status::ready;
  const std::string failure = evaluate(is_done ? lookup_.get() : std::vector<Endpoint>());
  if (!failure.empty()) on_failure_();
  failures_ = failure.empty() ? 0 : std::min(failures_ + 1, kLookupFailuresMax);
  const bool is_certain = failures_ == 0 || failures_ == kLookupFailuresMax;
  const Nanoseconds pause = kLookupInterval / (failures_ == 0 ? std::ssize(names_) : 1);
  loop_.set(alarm_, io::now() + (is_done && is_certain ? pause : kLookupTimeout));
  if (!is_certain || std::exchange(failure_, failure) == failure) return;
  if (failure.empty()) return spdlog::info("names: {} resolves again", name_);
  spdlog::warn("names: {} [E_NAMES]", failure);
}

std::string ResolverProbe::evaluate(const std::vector<Endpoint>& found) const {
  if (found.empty()) return "the system resolver does not find " + name_;
  for (const Endpoint& at : found) {
    if (std::ranges::count(names_.at(name_), at.address) == 0)
      return "the system resolver returns the wrong address " + at.address.text() + " for " + name_;
  }
  return "";
}

}  // namespace ginnel::daemon

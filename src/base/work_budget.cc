#include "base/work_budget.h"

#include "base/token_bucket.h"

namespace ginnel {
namespace {

// A server that a whole fleet watches must still be able to restart. Beyond this many recipients,
// the budget therefore limits the rate to each of them instead of the total.
constexpr std::size_t kChargedRecipientsMax = 256;
// Work resumes in batches, since a timeout for each message would cost more than the message.
constexpr Nanoseconds kResumeDelay = 20ms;
// An ordinary message is paid for within milliseconds. Frequent sweeps therefore leave a hub with
// accounts only for its debtors, instead of one for every active peer.
constexpr Nanoseconds kAccountSweepInterval = 100ms;
constexpr Nanoseconds kOffenderReportInterval = 1min;
// Further offenders are reported later.
constexpr TokenBucket kOffenderReportLimit{8, 10s};

Nanoseconds window_of(WorkClass kind) {
  const bool is_fan_out = kind == WorkClass::kFanOut || kind == WorkClass::kMetadata;
  return is_fan_out ? WorkBudget::kFanOutWindow : WorkBudget::kWindow;
}

}  // namespace

namespace work_cost {

Nanoseconds entries(std::size_t count) { return 500ns * static_cast<std::int64_t>(count); }
Nanoseconds parsed(std::size_t bytes) { return 250ns * static_cast<std::int64_t>(bytes); }
Nanoseconds copied(std::size_t bytes) { return 20ns * static_cast<std::int64_t>(bytes); }

Nanoseconds fan_out(std::size_t bytes, std::size_t recipients) {
  return 800ns * static_cast<std::int64_t>(bytes * std::min(recipients, kChargedRecipientsMax));
}

}  // namespace work_cost

// Per second.
Nanoseconds WorkBudget::income_of(const Payer& payer) const {
  if (std::holds_alternative<AllUnauthenticated>(payer)) return 10 * kWorkPerSecond;
  if (std::holds_alternative<SessionNumber>(payer)) return kWorkPerSecond / 5;
  if (std::holds_alternative<Address>(payer)) return kWorkPerSecond / 50;
  const Id& id = std::get<Id>(payer);
  const bool has_history = id.is_hub() || (is_admin_ && is_admin_(id));
  return has_history ? 10 * kWorkPerSecond : kWorkPerSecond;
}

void WorkBudget::charge(Instant now, const Payer& payer, WorkClass kind, Nanoseconds cost) {
  if (now >= next_sweep_) {
    next_sweep_ = now + kAccountSweepInterval;
    std::erase_if(accounts_, [&](const auto& entry) { return entry.second.paid_at <= now; });
    // One large charge can block an account for long, during which nothing else is charged to it.
    for (auto& [key, other] : accounts_) {
      if (other.paid_at - now > window_of(key.second)) report_if_due(now, key.first, other);
    }
  }
  Balance& balance = accounts_[{payer, kind}];
  if (balance.paid_at - now < window_of(kind) / 2) balance.report_at.reset();
  balance.paid_at = std::max(balance.paid_at, now) + cost * (1s / income_of(payer));
  if (balance.paid_at - now > window_of(kind)) report_if_due(now, payer, balance);
}

// An honest node can reach a limit briefly, for example during its first sync.
void WorkBudget::report_if_due(Instant now, const Payer& payer, Balance& balance) {
  if (!std::holds_alternative<Id>(payer) && !std::holds_alternative<Address>(payer)) return;
  if (!balance.report_at) balance.report_at = now + kWindow;
  if (now < *balance.report_at || !kOffenderReportLimit.try_consume(now, reports_bucket_)) return;
  balance.report_at = now + kOffenderReportInterval;
  offenders_.push_back(payer);
}

Instant WorkBudget::paid_at(const Payer& payer, WorkClass kind) const {
  const auto found = accounts_.find({payer, kind});
  return found == accounts_.end() ? Instant{} : found->second.paid_at;
}

bool WorkBudget::is_exhausted(Instant now, const Payer& payer, WorkClass kind) const {
  return paid_at(payer, kind) - now > window_of(kind);
}

bool WorkBudget::is_overdrawn(Instant now, const Payer& payer, WorkClass kind) const {
  return paid_at(payer, kind) - now > 2 * window_of(kind);
}

Instant WorkBudget::ready_at(const Payer& payer, WorkClass kind) const {
  return paid_at(payer, kind) + (kResumeDelay - window_of(kind));
}

}  // namespace ginnel

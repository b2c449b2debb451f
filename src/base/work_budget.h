// Limits the control work that each sender can cause. See docs/design/runtime.md, "Work budgets".
//
//   if (budget.is_exhausted(now, peer, WorkClass::kBulk)) return;  // until ready_at()
//   handle(message);
//   budget.charge(now, peer, WorkClass::kBulk, cost);
//
// A cost is an estimate of CPU time. Work is charged once its size is known, so an account can go
// into debt. An account is forgotten only when it has paid its debts, never when a session ends.
#pragma once
#include <ginnel/id.h>

#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/address.h"
#include "base/instant.h"

namespace ginnel {

// Each class has its own part of an account. A node that downloads a large directory therefore
// keeps its locks, and one that writes much metadata can still deliver a revocation.
enum class WorkClass : std::uint8_t {
  kUrgent,  // frames, locks and `kv`
  kBulk,    // the other control messages, and the responses to them
  kGossip,
  kDenied,    // messages and streams that the rules deny
  kFanOut,    // sending the payer's directory entry and records to other nodes
  kMetadata,  // likewise, its own metadata keys
};

namespace work_cost {

inline constexpr Nanoseconds kMessage = 20us;
inline constexpr Nanoseconds kSignature = 60us;
// For visiting entries of a table.
Nanoseconds entries(std::size_t count);
// For decoding and hashing.
Nanoseconds parsed(std::size_t bytes);
// For encrypting or decrypting.
Nanoseconds copied(std::size_t bytes);
Nanoseconds fan_out(std::size_t bytes, std::size_t recipients);

}  // namespace work_cost

class WorkBudget {
 public:
  // A member earns this much per second in each class, and can save it for kWindow.
  static constexpr Nanoseconds kWorkPerSecond = 50ms;
  static constexpr Nanoseconds kWindow = 10s;
  // A node changes its entry several times when it starts, and then rarely.
  static constexpr Nanoseconds kFanOutWindow = 30s;

  // An unauthenticated sender pays through its session, its Address and the account of them all.
  enum class SessionNumber : std::uint32_t {};
  using AllUnauthenticated = std::monostate;
  using Payer = std::variant<Id, SessionNumber, Address, AllUnauthenticated>;

  WorkBudget() = default;
  // Like hubs, the nodes of admins hold the whole history, and so earn more.
  explicit WorkBudget(std::function<bool(const Id&)> is_admin) : is_admin_(std::move(is_admin)) {}

  void charge(Instant now, const Payer& payer, WorkClass kind, Nanoseconds cost);
  // Work that can wait does so while this is true.
  bool is_exhausted(Instant now, const Payer& payer, WorkClass kind) const;
  // When work that waits should be tried again.
  Instant ready_at(const Payer& payer, WorkClass kind) const;
  // Work that cannot wait is dropped only at twice the debt, so that the former cannot starve it.
  bool is_overdrawn(Instant now, const Payer& payer, WorkClass kind) const;

  // The members and addresses that have stayed at a limit for kWindow, each once a minute.
  std::vector<Payer> take_offenders() { return std::exchange(offenders_, {}); }
  std::size_t accounts() const { return accounts_.size(); }

 private:
  struct Balance {
    Instant paid_at;
    std::optional<Instant> report_at;  // set while it stays near the limit
  };

  Instant paid_at(const Payer& payer, WorkClass kind) const;
  Nanoseconds income_of(const Payer& payer) const;
  void report_if_due(Instant now, const Payer& payer, Balance& balance);

  std::function<bool(const Id&)> is_admin_;
  std::map<std::pair<Payer, WorkClass>, Balance> accounts_;
  Instant next_sweep_;
  std::vector<Payer> offenders_;
  Instant reports_bucket_;
};

}  // namespace ginnel

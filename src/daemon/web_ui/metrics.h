// A node's Prometheus metrics (docs/reference/metrics.md), derived from the `status` and `members`
// documents so that they always agree.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/instant.h"
#include "local_api/doc/cluster.h"
#include "local_api/doc/status.h"

namespace ginnel::web_ui {

struct ProblemKind {
  std::string code;
  std::string severity;
  std::string subject;
  friend auto operator<=>(const ProblemKind&, const ProblemKind&) = default;
};
using ProblemCounts = std::map<ProblemKind, std::size_t>;
using ProblemsByNode = std::map<std::string, ProblemCounts>;

// Members choose the codes and subjects of their problems, and Prometheus keeps every series that
// it has ever scraped. This limits the series of one scrape, and those that a node adds over time.
class ProblemSeries {
 public:
  // Per node and period. Further kinds keep only their severity, so they still raise an alert.
  static constexpr std::size_t kKindsMax = 64;
  static constexpr Nanoseconds kPeriod = std::chrono::hours(24);

  // Gives series of their own to a page of nodes, the unhealthy ones first, and merges the others.
  ProblemsByNode admit(Instant now, const ProblemsByNode& reported);

 private:
  bool admit_kind(const std::string& node, const ProblemKind& kind);

  Instant period_end_;
  std::map<std::string, std::set<ProblemKind>> exported_;  // in this period
};

// Values that are not in the `status` and `members` documents.
struct Counters {
  std::map<std::string, std::uint64_t> drops;  // by reason
  std::uint64_t handshakes = 0;
  std::uint64_t handshakes_failed = 0;
  // Unset in a shared-secret network, which also has no Master.
  std::optional<Wall> certificate_expiry;
  // These get no series of their own, since each start of one would add more.
  std::set<std::string> ephemeral_ids{};
  ProblemsByNode health{};  // on a hub, by node
  std::uint64_t relayed_bytes = 0;
  Nanoseconds longest_turn{};
};

std::string metrics_text(const doc::Status& status, const doc::Members& members,
                         const Counters& counters);

}  // namespace ginnel::web_ui

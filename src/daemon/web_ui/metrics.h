// A node's Prometheus metrics (docs/reference/metrics.md), derived from the `status` and `members`
// documents so that they always agree.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "runtime/doc/cluster.h"
#include "runtime/doc/status.h"

namespace ginnel::web_ui {

// By code and severity.
using ProblemCounts = std::map<std::pair<std::string, std::string>, std::size_t>;

// Values that are not in the `status` and `members` documents.
struct Counters {
  std::map<std::string, std::uint64_t> drops;  // by reason
  std::uint64_t handshakes = 0;
  std::uint64_t handshakes_failed = 0;
  // Unset in a shared-secret network, which also has no Master.
  std::optional<Wall> certificate_expiry;
  // These get no series of their own, since each start of one would add more.
  std::set<std::string> ephemeral_ids{};
  std::map<std::string, ProblemCounts> health{};  // on a hub, by node
  std::uint64_t relayed_bytes = 0;
  Nanoseconds longest_turn{};
};

std::string metrics_text(const doc::Status& status, const doc::Members& members,
                         const Counters& counters);

}  // namespace ginnel::web_ui

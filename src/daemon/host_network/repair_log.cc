#include "daemon/host_network/repair_log.h"

#include <utility>

#include "io/clock.h"

namespace ginnel::daemon {

void RepairLog::record(const std::string& resource, const Repair& repair) {
  constexpr Nanoseconds kReportInterval = 600s;
  State& state = resources_[resource];
  const std::string before = std::exchange(state.problem, "");
  const std::string text = resource + ": " + repair.drift;
  if (repair.drift.empty()) {
    if (!before.empty()) notify_(resource + ": restored");
  } else if (repair.failure) {
    state.problem = text + "; cannot restore: " + repair.failure->text;
    if (state.problem != before) notify_(state.problem);
  } else if (!before.empty() || io::now() >= state.next_report) {
    state.next_report = io::now() + kReportInterval;
    notify_(text + "; restored");
  }
}

std::vector<std::string> RepairLog::problems() const {
  std::vector<std::string> out;
  for (const auto& [resource, state] : resources_) {
    if (!state.problem.empty()) out.push_back(state.problem);
  }
  return out;
}

}  // namespace ginnel::daemon

// Finds traffic that the operator expects in the tunnel, but that no router carries. Event loop
// thread only.
#pragma once
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class RouteCoverage {
 public:
  // Call periodically. Logs each problem when it appears.
  void check(const runtime::Engine& engine, Nanoseconds uptime);
  const std::vector<Error>& problems() const { return problems_; }

 private:
  std::optional<bool> had_assigned_exit_;  // since the kill switch was turned on; persistent
  std::vector<Error> problems_;
};

}  // namespace ginnel::daemon

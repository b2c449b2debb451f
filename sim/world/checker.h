// Base class for invariant checkers. Safety is checked after each step and liveness in finish().
//
//   world.watch(checker);   // the checker must outlive the world's last step
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "sim/world/ids.h"

namespace ginnel::sim {

class World;

class Checker {
 public:
  // Further violations are counted but not stored.
  static constexpr std::size_t kViolationsMax = 32;

  virtual ~Checker() = default;
  // Called after each event.
  virtual void on_step(const World&) {}
  virtual void on_crash(const World&, MachineId) {}
  // Called at the end of the run, after a fault-free period.
  virtual void finish(const World&) {}

  const std::vector<std::string>& violations() const { return violations_; }
  std::size_t violation_count() const { return count_; }

 protected:
  void report_violation(std::string description) {
    if (count_++ < kViolationsMax) violations_.push_back(std::move(description));
  }

 private:
  std::vector<std::string> violations_;
  std::size_t count_ = 0;
};

}  // namespace ginnel::sim

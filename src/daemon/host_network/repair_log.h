// Turns what the reconcilers have repaired into warnings. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/instant.h"

namespace ginnel::daemon {

struct Repair {
  std::string drift{};             // what another program has changed; empty if nothing
  std::optional<Error> failure{};  // set if it could not be restored
};

class RepairLog {
 public:
  using Notify = std::function<void(const std::string&)>;

  // `notify` receives each distinct failure, and one repair per resource in ten minutes.
  explicit RepairLog(Notify notify) : notify_(std::move(notify)) {}

  // Call after every pass.
  void record(const std::string& resource, const Repair& repair);
  // The repairs that currently fail.
  std::vector<std::string> problems() const;

 private:
  struct State {
    std::string problem;
    Instant next_report;
  };

  Notify notify_;
  std::map<std::string, State> resources_;
};

}  // namespace ginnel::daemon

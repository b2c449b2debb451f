// What an outbox knows about the earlier attempts of a job, for its node to choose a consumer.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <functional>
#include <vector>

namespace ginnel {

// Beyond this many failures of one job, the oldest is forgotten.
inline constexpr std::size_t kJobFailuresMax = 32;

struct JobHistory {
  bool may_be_held = false;        // by a consumer, which is still running it or has handled it
  std::vector<Id> failed_by = {};  // once for each failed delivery
};

// Leaves the consumers that have failed a job least often.
void keep_least_failed(auto& consumers, const auto& failed_by, const auto& to_member) {
  if (consumers.empty() || failed_by.empty()) return;
  const auto failures = [&](const auto& consumer) {
    return std::ranges::count(failed_by, std::invoke(to_member, consumer));
  };
  const auto least = failures(std::ranges::min(consumers, {}, failures));
  std::erase_if(consumers, [&](const auto& consumer) { return failures(consumer) > least; });
}

}  // namespace ginnel

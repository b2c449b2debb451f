// Which transfers a measurement consists of: there and back without repair, and then once more with
// it, each way that needs it.
//
//   Plan plan;
//   while (const auto leg = plan.next()) plan.note(rate of the transfer, what it lost);
//
// Whoever measures calls decide() when next() has come to the repaired ones. Pure.
#pragma once
#include <array>
#include <optional>

#include <ginnel/types.h>

#include "daemon/link_bench/message.h"

namespace ginnel::runtime::bench {

enum class Way : std::uint8_t { kThere, kBack };

struct Leg {
  Way way = Way::kThere;
  bool is_repaired = false;
  friend bool operator==(const Leg&, const Leg&) = default;
};

class Plan {
 public:
  struct Findings {
    std::optional<double> rate, repaired_rate;  // bytes per second
    // Of the transfer that lost less: TCP without repair may overfill the path's queue.
    control::Losses losses;
    std::optional<Decision> decision;  // about the packets of this way
  };

  // nullopt: all is measured, or decide() is missing.
  std::optional<Leg> next() const;
  // The result of next().
  void note(double rate, const control::Losses& losses);
  void decide(Way way, Decision decision) { at(way).decision = decision; }
  const Findings& found(Way way) const { return found_[static_cast<std::size_t>(way)]; }

 private:
  Findings& at(Way way) { return found_[static_cast<std::size_t>(way)]; }

  std::array<Findings, 2> found_;
};

// The word for `decision` in the output of `bench --json`.
const char* decision_of(const Plan::Findings& found, PathKind path);

}  // namespace ginnel::runtime::bench

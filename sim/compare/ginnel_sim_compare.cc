// Checks that, within seconds of a change, the defaults do about as well as the best fixed setting.
#include <algorithm>
#include <cstdio>
#include <span>

#include "sim/compare/experiment.h"
#include "sim/flags.h"

namespace ginnel::sim::compare {
namespace {

constexpr char kUsage[] =
    "usage: ginnel-sim-compare [--seed=N] [--seeds=COUNT] [--named[=PREFIX]] [--scale=N] "
    "[--timeline]\n"
    "  --named     run the named scenarios instead of random ones\n"
    "  --scale     multiply all rates\n"
    "  --timeline  run only the defaults, and print their goodput and path each second\n"
    "Fails unless 95% of the scenarios reach 0.8 of the best fixed setting, and all reach 0.5.\n";
constexpr double kGoodRatio = 0.8, kRatioMin = 0.5;

struct Best {
  double mbits = 0;
  FixedSetting setting;
};

// Only a trial reveals that a relay is wider, and a node runs one only after its rate has collapsed
// or while it is policed. A restart forgets both.
bool gives_reason_for_trial(const Scenario& scenario) {
  const Phase& last = scenario.phases.back();
  if (scenario.phases.size() < 2 || last.restarts_near) return false;
  const Phase& before = *std::next(scenario.phases.rbegin());
  const bool has_collapsed =
      before.activity != Activity::kPings && last.direct.mbits < before.direct.mbits / 2;
  return has_collapsed || last.policer_mbits;
}

// Skips the settings that cannot win. A relay can win by its RTT or loss in any scenario, but by
// its width only if there is a reason for a trial.
Best best_fixed_setting(Scenario scenario) {
  Phase& last = scenario.phases.back();
  if (!gives_reason_for_trial(scenario))
    last.relayed.mbits = std::min(last.relayed.mbits, last.direct.mbits);
  const bool is_relay_wider = last.relayed.mbits > last.direct.mbits;
  Best best;
  for (const bool is_relayed : {is_relay_wider, !is_relay_wider}) {
    if ((is_relayed ? last.relayed : last.direct).mbits <= best.mbits) continue;
    for (const bool repair : {true, false}) {
      if (!repair && scenario.uses_messages) continue;  // the setting applies to IP packets
      const double mbits = measure_goodput(scenario, FixedSetting{is_relayed, repair});
      if (mbits > best.mbits) best = {mbits, {is_relayed, repair}};
    }
  }
  return best;
}

bool meets_target(const std::vector<Scenario>& scenarios) {
  std::vector<double> ratios;
  for (const Scenario& scenario : scenarios) {
    const double mbits = measure_goodput(scenario, std::nullopt);
    const Best best = best_fixed_setting(scenario);
    ratios.push_back(best.mbits > 0 ? mbits / best.mbits : 0);
    std::printf("%s --seed=%s: %.2f = %.2f / %.2f Mbit/s (%s, repair %s)\n", scenario.name.c_str(),
                std::to_string(scenario.seed).c_str(), ratios.back(), mbits, best.mbits,
                best.setting.is_relayed ? "relayed" : "direct", best.setting.repair ? "on" : "off");
    if (ratios.back() < kGoodRatio) std::puts(describe(scenario).c_str());
    std::fflush(stdout);
  }
  std::ranges::sort(ratios);
  const auto below = [&](double at) {
    return std::ranges::lower_bound(ratios, at) - ratios.begin();
  };
  std::printf("%zu scenarios: %td below %.1f, %td below %.1f, worst %.2f, median %.2f\n",
              ratios.size(), below(kGoodRatio), kGoodRatio, below(kRatioMin), kRatioMin,
              ratios.front(), ratios[ratios.size() / 2]);
  return below(kRatioMin) == 0 && 20 * below(kGoodRatio) <= std::ssize(ratios);
}

int usage() {
  std::fputs(kUsage, stderr);
  return 2;
}

int run(std::span<char*> arguments) {
  std::uint64_t first = 1, count = 1;
  unsigned scale = 1;
  std::optional<std::string_view> prefix;
  bool prints_timeline = false;
  for (const std::string_view argument : arguments) {
    if (argument == "--timeline") {
      prints_timeline = true;
    } else if (argument == "--named") {
      prefix = "";
    } else if (argument.starts_with("--named=")) {
      prefix = argument.substr(argument.find('=') + 1);
    } else if (!parse_number_flag(argument, "--seed=", first) &&
               !parse_number_flag(argument, "--seeds=", count) &&
               !parse_number_flag(argument, "--scale=", scale)) {
      return usage();
    }
  }
  std::vector<Scenario> scenarios;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    if (!prefix) scenarios.push_back(random_scenario(seed, scale));
    for (const Scenario& named : named_scenarios(seed, scale)) {
      if (prefix && named.name.starts_with(*prefix)) scenarios.push_back(named);
    }
  }
  if (scenarios.empty() || scale == 0) return usage();
  if (!prints_timeline) return meets_target(scenarios) ? 0 : 1;
  for (const Scenario& scenario : scenarios) {
    std::puts(describe(scenario).c_str());
    const double mbits = measure_goodput(scenario, std::nullopt, true);
    std::printf("%s --seed=%s: %.2f Mbit/s\n", scenario.name.c_str(),
                std::to_string(scenario.seed).c_str(), mbits);
  }
  return 0;
}

}  // namespace
}  // namespace ginnel::sim::compare

int main(int argc, char** argv) { return ginnel::sim::compare::run({argv + 1, argv + argc}); }

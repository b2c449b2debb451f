// Checks that Ginnel does no harm to traffic that a plain tunnel carries well.
#include <algorithm>
#include <cstdio>
#include <optional>
#include <span>

#include "sim/compare/uplink_experiment.h"
#include "sim/flags.h"

namespace ginnel::sim::compare {
namespace {

constexpr char kUsage[] =
    "usage: ginnel-sim-scorecard [--seed=N] [--seeds=COUNT] [--validation]\n"
    "           [--bottlenecks | --named[=PREFIX]] [--transport | --no-repair] [--misses=COUNT]\n"
    "  --validation   start at seed 1000001; lower seeds are the tuning set\n"
    "  --bottlenecks  run random scenarios with a policer, CoDel or BBR senders\n"
    "  --named        run the named scenarios instead of random ones\n"
    "  --transport    run the transport alone, without the probes and trials of complete nodes\n"
    "  --no-repair    run nodes that never repair, to see how many scenarios miss by chance\n"
    "  --misses       fail if more scenarios than this miss a target (default 0)\n"
    "Prints each score as Ginnel's/the plain tunnel's.\n";
constexpr std::uint64_t kFirstValidationSeed = 1'000'001;

// Returns the names of the targets that were missed.
std::string missed_targets(const UplinkScenario& scenario, const Scorecard& own,
                           const Scorecard& plain) {
  std::string out;
  if (own.late > std::min(plain.late + 0.01, scenario.late_max)) out += " late";
  if (own.damaged_key_frames > plain.damaged_key_frames) out += " key-frames";
  if (own.wire_bytes > 1.15 * plain.wire_bytes) out += " bytes";
  if (own.bystander_rate < scenario.bystander_ratio_min * plain.bystander_rate) out += " bystander";
  if (own.queue_loss > scenario.queue_loss_max) out += " loss";
  if (own.goodput < scenario.goodput_ratio_min * plain.goodput) out += " goodput";
  return out;
}

void print_scores(const Scorecard& own, const Scorecard& plain) {
  std::printf("  %.2f/%.2f Mbit/s, late %.1f/%.1f%%, bytes %.2f/%.2f, loss %.1f/%.1f%%",
              own.goodput, plain.goodput, 100 * own.late, 100 * plain.late, own.wire_bytes,
              plain.wire_bytes, 100 * own.queue_loss, 100 * plain.queue_loss);
  if (plain.page_seconds > 0)
    std::printf(", page %.2f/%.2f s", own.page_seconds, plain.page_seconds);
  if (plain.bystander_rate > 0) {
    std::printf(", bystander %.2f/%.2f Mbit/s, its loss %.1f/%.1f%%", own.bystander_rate,
                plain.bystander_rate, 100 * own.bystander_loss, 100 * plain.bystander_loss);
  }
}

std::size_t count_misses(const std::vector<UplinkScenario>& scenarios, Tunnel tunnel) {
  std::size_t misses = 0;
  for (const UplinkScenario& scenario : scenarios) {
    const Scorecard own = run_uplink_scenario(scenario, tunnel);
    const Scorecard plain = run_uplink_scenario(scenario, Tunnel::kPlain);
    const std::string missed = missed_targets(scenario, own, plain);
    misses += !missed.empty();
    std::printf("%s --seed=%s: %s\n", scenario.name.c_str(), std::to_string(scenario.seed).c_str(),
                describe(scenario).c_str());
    print_scores(own, plain);
    std::printf("%s%s\n", missed.empty() ? "" : "; MISSED", missed.c_str());
    std::fflush(stdout);
  }
  std::printf("%zu scenarios: %zu missed a target\n", scenarios.size(), misses);
  return misses;
}

int usage() {
  std::fputs(kUsage, stderr);
  return 2;
}

int run(std::span<char*> arguments) {
  std::uint64_t first = 1, count = 1, misses_max = 0;
  auto* random_scenario = random_uplink_scenario;
  std::optional<std::string_view> prefix;
  Tunnel tunnel = Tunnel::kNodes;
  for (const std::string_view argument : arguments) {
    if (argument == "--transport") {
      tunnel = Tunnel::kTransport;
    } else if (argument == "--no-repair") {
      tunnel = Tunnel::kNodesWithoutRepair;
    } else if (argument == "--bottlenecks") {
      random_scenario = random_bottleneck_scenario;
    } else if (argument == "--validation") {
      first = kFirstValidationSeed;
    } else if (argument == "--named") {
      prefix = "";
    } else if (argument.starts_with("--named=")) {
      prefix = argument.substr(argument.find('=') + 1);
    } else if (!parse_number_flag(argument, "--seed=", first) &&
               !parse_number_flag(argument, "--seeds=", count) &&
               !parse_number_flag(argument, "--misses=", misses_max)) {
      return usage();
    }
  }
  std::vector<UplinkScenario> scenarios;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    if (!prefix) scenarios.push_back(random_scenario(seed));
    for (const UplinkScenario& named : named_uplink_scenarios(seed)) {
      if (prefix && named.name.starts_with(*prefix)) scenarios.push_back(named);
    }
  }
  if (scenarios.empty()) return usage();
  return count_misses(scenarios, tunnel) <= misses_max ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim::compare

int main(int argc, char** argv) { return ginnel::sim::compare::run({argv + 1, argv + argc}); }

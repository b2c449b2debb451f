// ginnel-sim: runs seeded chaos simulations and prints one line per seed, plus the violations and a
// reproduction command on failure. Run it with `./dev sim`, or in bulk with tools/chaos.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string_view>

#include "sim/chaos/chaos.h"
#include "sim/flags.h"

namespace ginnel::sim {
namespace {

constexpr char kUsage[] =
    "usage: ginnel-sim [options]\n"
    "  --seed=N          first seed, decimal or 0x hex (default 1)\n"
    "  --seeds=N         number of seeds to run (default 1)\n"
    "  --minutes=N       simulated minutes of faults per seed (default 5)\n"
    "  --faults=N        faults per minute (default 3)\n"
    "  --round=MINUTES   interval between liveness checks (default 10)\n"
    "  --planes=PERCENT  nodes that use the daemon's data plane (default 50)\n"
    "  --gap=MS          maximum mean send interval (default 0: chosen by seed)\n"
    "  --watch-limit=N   network.watch_limit (default: 0 for even seeds, 256 for odd ones)\n"
    "  --trace=LINES     events to print on failure (default 40)\n"
    "  --json            print results as JSON\n";

struct Arguments {
  std::uint64_t seed = 1;
  std::uint64_t seeds = 1;
  int minutes = 5;
  int faults_per_minute = 3;
  int planes_percent = 50;
  int round_minutes = 10;
  int gap_ms = 0;
  int watch_limit = -1;
  std::size_t trace_lines = 40;
  bool json = false;
};

// Parses the decimal or hex number after `prefix`. Returns false if the argument does not match.
template <class T>
bool parse_flag(std::string_view argument, std::string_view prefix, T& out) {
  if (!argument.starts_with(prefix)) return false;
  argument.remove_prefix(prefix.size());
  const int base = argument.starts_with("0x") ? 16 : 10;
  if (base == 16) argument.remove_prefix(2);
  return parse_number(argument, out, base);
}

std::optional<Arguments> parse(int argc, char** argv) {
  Arguments out;
  for (int i = 1; i < argc; ++i) {
    const std::string_view text = argv[i];
    const bool known =
        parse_flag(text, "--seed=", out.seed) || parse_flag(text, "--seeds=", out.seeds) ||
        parse_flag(text, "--minutes=", out.minutes) ||
        parse_flag(text, "--faults=", out.faults_per_minute) ||
        parse_flag(text, "--planes=", out.planes_percent) ||
        parse_flag(text, "--round=", out.round_minutes) || parse_flag(text, "--gap=", out.gap_ms) ||
        parse_flag(text, "--watch-limit=", out.watch_limit) ||
        parse_flag(text, "--trace=", out.trace_lines) ||
        text.starts_with("--at=");  // commit hash; informational only
    if (text == "--json") {
      out.json = true;
      continue;
    }
    if (!known || out.minutes < 1 || out.round_minutes < 1 || out.gap_ms < 0 ||
        out.faults_per_minute < 1 || out.planes_percent < 0 || out.planes_percent > 100) {
      return std::nullopt;
    }
  }
  return out;
}

using Number = unsigned long long;  // for %llu

double worst_recovery(const ChaosResult& result) {
  const auto& all = result.recoveries;
  const Nanoseconds worst = all.empty() ? 0ns : *std::ranges::max_element(all);
  return std::chrono::duration<double>(worst).count();
}

void print(const ChaosResult& result) {
  const Traffic::Counts& traffic = result.traffic;
  std::printf(
      "%s, %zu nodes (%zu hubs), %llu faults, %llu messages (%llu acknowledged, %llu failed), %llu "
      "requests (%llu answered), %llu of %llu packets (%llu rejected), %llu streams (%llu "
      "finished, %llu aborted), recovered in %.2f s, %llu events, hash %016llx\n",
      result.ok() ? "ok" : "FAILED", result.nodes, result.hubs, Number{result.faults_total()},
      Number{traffic.messages}, Number{traffic.acknowledged}, Number{traffic.failed},
      Number{traffic.requests}, Number{traffic.answered}, Number{traffic.packets},
      Number{traffic.packets_sent}, Number{traffic.rejected}, Number{result.streams.opened},
      Number{result.streams.ended}, Number{result.streams.aborted}, worst_recovery(result),
      Number{result.events}, Number{result.hash});
}

void print_json(std::uint64_t seed, const ChaosResult& result) {
  const Traffic::Counts& traffic = result.traffic;
  std::printf(
      "{\"seed\": %llu, \"ok\": %s, \"nodes\": %zu, \"hubs\": %zu, \"seconds\": %.1f, "
      "\"messages\": %llu, \"acknowledged\": %llu, \"failed\": %llu, "
      "\"undelivered\": %llu, \"requests\": %llu, \"answered\": %llu, "
      "\"packets_sent\": %llu, \"packets\": %llu, \"streams\": %llu, "
      "\"streams_ended\": %llu, \"streams_broken\": %llu, \"stream_bytes\": %llu, "
      "\"events\": %llu, "
      "\"still_minutes\": %llu, \"recoveries\": [",
      Number{seed}, result.ok() ? "true" : "false", result.nodes, result.hubs,
      std::chrono::duration<double>(result.simulated).count(), Number{traffic.messages},
      Number{traffic.acknowledged}, Number{traffic.failed}, Number{traffic.undelivered},
      Number{traffic.requests}, Number{traffic.answered}, Number{traffic.packets_sent},
      Number{traffic.packets}, Number{result.streams.opened}, Number{result.streams.ended},
      Number{result.streams.aborted}, Number{result.streams.bytes}, Number{result.events},
      Number{result.fault_free_minutes});
  for (std::size_t i = 0; i < result.recoveries.size(); ++i) {
    std::printf("%s%.3f", i == 0 ? "" : ", ",
                std::chrono::duration<double>(result.recoveries[i]).count());
  }
  std::printf("], \"faults\": {");
  for (std::size_t k = 0; k < kFaultKinds; ++k) {
    std::printf("%s\"%s\": %llu", k == 0 ? "" : ", ",
                std::string(fault_name(static_cast<FaultKind>(k))).c_str(),
                Number{result.faults[k]});
  }
  std::printf("}}\n");
}

void print_failure(const Arguments& arguments, std::uint64_t seed, const ChaosResult& result) {
  std::printf(
      "%sreproduce: ./dev sim --seed=0x%llx --minutes=%d --round=%d --faults=%d --planes=%d "
      "--gap=%d --watch-limit=%d\n",
      result.report.c_str(), Number{seed}, arguments.minutes, arguments.round_minutes,
      arguments.faults_per_minute, arguments.planes_percent, arguments.gap_ms,
      arguments.watch_limit);
}

ChaosOptions make_options(const Arguments& arguments, std::uint64_t seed) {
  return {.seed = seed,
          .minutes = arguments.minutes,
          .round_minutes = arguments.round_minutes,
          .faults_per_minute = static_cast<double>(arguments.faults_per_minute),
          .dataplane_ratio = static_cast<double>(arguments.planes_percent) / 100,
          .gap_max = std::chrono::milliseconds(arguments.gap_ms),
          .watch_limit = arguments.watch_limit,
          .trace_lines = arguments.trace_lines};
}

int run(const Arguments& arguments) {
  std::array<std::uint64_t, kFaultKinds> faults{};
  std::uint64_t failed = 0;
  for (std::uint64_t i = 0; i < arguments.seeds; ++i) {
    const std::uint64_t seed = arguments.seed + i;
    // Printed before the run, so that the seed is known even if an assertion fails.
    if (!arguments.json) std::printf("seed 0x%llx: ", Number{seed});
    std::fflush(stdout);
    const ChaosResult result = run_chaos(make_options(arguments, seed));
    if (arguments.json) {
      print_json(seed, result);
    } else {
      print(result);
    }
    if (!result.ok()) print_failure(arguments, seed, result);
    std::fflush(stdout);
    for (std::size_t k = 0; k < kFaultKinds; ++k) faults[k] += result.faults[k];
    failed += result.ok() ? 0 : 1;
  }
  if (arguments.json) return failed == 0 ? 0 : 1;
  std::printf("faults:");
  for (std::size_t k = 0; k < kFaultKinds; ++k) {
    std::printf("%s %llu %s", k == 0 ? "" : ",", static_cast<unsigned long long>(faults[k]),
                std::string(fault_name(static_cast<FaultKind>(k))).c_str());
  }
  std::printf("\n%llu passed, %llu failed\n",
              static_cast<unsigned long long>(arguments.seeds - failed),
              static_cast<unsigned long long>(failed));
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim

int main(int argc, char** argv) {
  const auto arguments = ginnel::sim::parse(argc, argv);
  if (!arguments) {
    std::fputs(ginnel::sim::kUsage, stderr);
    return 2;
  }
  return ginnel::sim::run(*arguments);
}

// ginnel-sim-scale: simulates many peers on one hub. bench/scale tabulates the results.
#include <chrono>
#include <cstdio>
#include <optional>
#include <string_view>

#include "sim/flags.h"
#include "sim/scale/hub_scale.h"

namespace ginnel::sim {
namespace {

constexpr char kScaleUsage[] =
    "usage: ginnel-sim-scale [--peers=N] [--seed=S] [--gossip]\n"
    "Measure endpoint table traffic, restart recovery and memory use of a hub with N peers\n"
    "(default 1000). Prints NAME VALUE lines and exits with 1 if they fail to converge.\n"
    "--gossip enables gossip, as in the daemon.\n";

std::optional<HubScaleOptions> parse_scale(int argc, char** argv) {
  HubScaleOptions out;
  for (int i = 1; i < argc; ++i) {
    const std::string_view text = argv[i];
    if (text == "--gossip") {
      out.gossip = swim::Config::wan();
      continue;
    }
    const bool known = parse_number_flag(text, "--peers=", out.peers) ||
                       parse_number_flag(text, "--seed=", out.seed);
    if (!known) return std::nullopt;
  }
  out.stopwatch = [] { return Nanoseconds(std::chrono::steady_clock::now().time_since_epoch()); };
  return out.peers > out.changed ? std::optional(out) : std::nullopt;
}

double seconds(Nanoseconds time) { return std::chrono::duration<double>(time).count(); }

void print_recovery(const char* name, const HubRecovery& recovery) {
  std::printf("%s_s %.2f\n%s_spread_s %.2f\n%s_busiest_share %.3f\n", name,
              seconds(recovery.duration), name, seconds(recovery.spread), name,
              recovery.peak_fraction);
}

bool recovered(const HubRecovery& recovery) {
  return recovery.duration > 0s && recovery.duration <= 10s;
}

int run_scale(const HubScaleOptions& options) {
  const HubScaleResult result = run_hub_scale(options);
  std::printf("peers %zu\nseed %llu\njoined_s %.2f\n", options.peers,
              static_cast<unsigned long long>(options.seed), result.joined_seconds);
  std::printf("changed_row_bytes %.0f\nadded_row_bytes %.0f\nsnapshot_bytes %.0f\n",
              result.changed_entry_bytes, result.added_entry_bytes, result.snapshot_bytes);
  std::printf("idle_bytes_per_second %.1f\nhub_bytes_per_peer %.0f\nstatus_ms %.2f\n",
              result.idle_bytes_per_second, result.hub_bytes_per_peer, result.status_milliseconds);
  print_recovery("back", result.recovery);
  print_recovery("back_without_state", result.recovery_without_state);
  std::printf("complete %d\n", result.complete ? 1 : 0);
  // The traffic and memory budgets are checked by hub_scale_test.cc.
  const bool passed =
      result.complete && recovered(result.recovery) && recovered(result.recovery_without_state);
  std::printf("%s\n", passed ? "ok" : "FAILED");
  return passed ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim

int main(int argc, char** argv) {
  const auto options = ginnel::sim::parse_scale(argc, argv);
  if (!options) {
    std::fputs(ginnel::sim::kScaleUsage, stderr);
    return 2;
  }
  return ginnel::sim::run_scale(*options);
}

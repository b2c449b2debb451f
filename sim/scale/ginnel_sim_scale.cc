// ginnel-sim-scale: many peers on one hub, in figures; bench/scale makes a table of them.
#include <chrono>
#include <cstdio>
#include <optional>
#include <string_view>

#include "sim/number_argument.h"
#include "sim/scale/hub_scale.h"

namespace ginnel::sim {
namespace {

constexpr char kScaleUsage[] =
    "usage: ginnel-sim-scale [--peers=N] [--seed=S] [--gossip]\n"
    "N (1000) peers on one hub: bytes of the table, how soon all are back when the hub restarts,\n"
    "and the hub's memory. One line of NAME VALUE each; exits 1 if a bound is not held. With "
    "gossip,\n"
    "as in a daemon, bytes are not the table's alone and have no bound.\n";

std::optional<HubScaleOptions> parse_scale(int count, char** texts) {
  HubScaleOptions out;
  for (int i = 1; i < count; ++i) {
    const std::string_view text = texts[i];
    if (text == "--gossip") {
      out.gossip = swim::Config::wan();
      continue;
    }
    const bool known =
        take_number(text, "--peers=", out.peers) || take_number(text, "--seed=", out.seed);
    if (!known) return std::nullopt;
  }
  out.stopwatch = [] { return Nanoseconds(std::chrono::steady_clock::now().time_since_epoch()); };
  return out.peers > out.changed ? std::optional(out) : std::nullopt;
}

double seconds(Nanoseconds time) { return std::chrono::duration<double>(time).count(); }

void print_return(const char* name, const HubReturn& back) {
  std::printf("%s_s %.2f\n%s_spread_s %.2f\n%s_busiest_share %.3f\n", name, seconds(back.all), name,
              seconds(back.spread), name, back.busiest_share);
}

bool returned(const HubReturn& back) { return back.all > 0s && back.all <= 10s; }

int run_scale(const HubScaleOptions& options) {
  const HubScaleResult result = run_hub_scale(options);
  std::printf("peers %zu\nseed %llu\njoined_s %.2f\n", options.peers,
              static_cast<unsigned long long>(options.seed), result.joined_seconds);
  std::printf("changed_row_bytes %.0f\nadded_row_bytes %.0f\nsnapshot_bytes %.0f\n",
              result.changed_row_bytes, result.added_row_bytes, result.snapshot_bytes);
  std::printf("idle_bytes_per_second %.1f\nhub_bytes_per_peer %.0f\nstatus_ms %.2f\n",
              result.idle_bytes_per_second, result.hub_bytes_per_peer, result.status_milliseconds);
  print_return("back", result.back);
  print_return("back_without_state", result.back_without_state);
  std::printf("complete %d\n", result.complete ? 1 : 0);
  // 300 KB for 1 000, of which the session's own start is one.
  const double snapshot_max = 1000 + 299.0 * static_cast<double>(options.peers);
  const bool is_short = result.changed_row_bytes <= 400 && result.added_row_bytes <= 400 &&
                        result.snapshot_bytes <= snapshot_max;
  const bool holds = result.complete && (is_short || options.gossip) &&
                     result.hub_bytes_per_peer <= 8192 && returned(result.back) &&
                     returned(result.back_without_state);
  std::printf("%s\n", holds ? "ok" : "FAILED");
  return holds ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim

int main(int count, char** texts) {
  const auto options = ginnel::sim::parse_scale(count, texts);
  if (!options) {
    std::fputs(ginnel::sim::kScaleUsage, stderr);
    return 2;
  }
  return ginnel::sim::run_scale(*options);
}

// ginnel-sim-mesh: measures the traffic of an idle network by message type.
#include <cstdio>
#include <optional>
#include <string_view>

#include "sim/flags.h"
#include "sim/mesh/idle_mesh.h"

namespace ginnel::sim {
namespace {

constexpr char kMeshUsage[] =
    "usage: ginnel-sim-mesh [options]\n"
    "Measure the traffic of an idle network by message type.\n"
    "  --peers=N      peers behind NATs (default 100)\n"
    "  --hubs=N       hubs (default 3)\n"
    "  --dead-hubs=N  hubs that crash (default 0)\n"
    "  --metered      set network.metered\n"
    "  --seed=N       random seed (default 1)\n"
    "  --minutes=N    time to settle, and then to measure (default 20)\n";

std::optional<IdleMeshOptions> parse_mesh(int argc, char** argv) {
  IdleMeshOptions out;
  int minutes = 20;
  for (int i = 1; i < argc; ++i) {
    const std::string_view text = argv[i];
    out.metered |= text == "--metered";
    const bool known = text == "--metered" ||
                       parse_number_flag(text, "--dead-hubs=", out.dead_hubs) ||
                       parse_number_flag(text, "--peers=", out.peers) ||
                       parse_number_flag(text, "--hubs=", out.hubs) ||
                       parse_number_flag(text, "--seed=", out.seed) ||
                       parse_number_flag(text, "--minutes=", minutes);
    if (!known) return std::nullopt;
  }
  if (out.peers < 1 || out.hubs < 1 || minutes < 1 || minutes > 1440) return std::nullopt;
  if (out.dead_hubs > out.hubs) return std::nullopt;
  out.measure = out.settle = std::chrono::minutes(minutes);
  return out;
}

int run_mesh(const IdleMeshOptions& options) {
  const IdleMeshResult result = run_idle_mesh(options);
  std::printf("peer: %.2f MB/day, at most %zu sessions\n", result.peer_megabytes_per_day,
              result.sessions_max);
  for (const auto& [type, megabytes] : result.by_type)
    std::printf("  %-14s %.2f\n", type.c_str(), megabytes);
  std::printf("membership converged %.0f s after the last join\n",
              std::chrono::duration<double>(result.converged).count());
  std::printf("hub: %.1f MB until then, %.1f kB/s once settled; kB/s by minute:",
              result.join_bytes_per_hub / 1e6, result.hub_bytes_per_second / 1e3);
  for (const double rate : result.settling) std::printf(" %.0f", rate / 1e3);
  std::printf("\n");
  return result.converged > 0s ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim

int main(int argc, char** argv) {
  const auto options = ginnel::sim::parse_mesh(argc, argv);
  if (!options) {
    std::fputs(ginnel::sim::kMeshUsage, stderr);
    return 2;
  }
  return ginnel::sim::run_mesh(*options);
}

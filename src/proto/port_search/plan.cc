#include "proto/port_search/plan.h"

#include <algorithm>
#include <numeric>

namespace ginnel::port_search {
namespace {

using Allocation = wire::PortPattern::Allocation;

constexpr int kFirstPort = 1024;
constexpr int kPorts = 65'536 - kFirstPort;
// Divides the range by the golden ratio. The probes never repeat and spread evenly, so they also
// find a carrier's block of consecutive ports.
constexpr int kSpreadStride = 39'871;
static_assert(std::gcd(kSpreadStride, kPorts) == 1);
// Other hosts' flows leave gaps between our mappings.
constexpr int kGapMax = 32;
constexpr std::size_t kPredictedSockets = 32;
constexpr std::size_t kPredictedProbes = 512;
constexpr std::size_t kGiantSteps = 64;

// The `count` ports that follow `start` at intervals of `stride`.
struct Sweep {
  std::size_t sockets = 1;
  std::size_t count = 0;
  int start = 0;
  int stride = 0;
};

// A private address may belong to the peer in the hub's network and to another host in ours. A NAT
// maps an ephemeral port to an unprivileged one (RFC 4787 REQ-3).
bool is_public_mapping(const Endpoint& mapping) {
  const Address& address = mapping.address;
  return address.is_v4() && !address.is_private() && !address.is_loopback() &&
         !address.is_link_local() && mapping.port >= kFirstPort;
}

Sweep choose_sweep(const PlanInput& input, Rng& rng) {
  const Allocation local = input.local.allocation, remote = input.remote.allocation;
  const bool is_opener = input.side == Side::kOpener;
  const int port = input.remote.latest.port;
  const std::int8_t step = input.remote.step;
  // Baby-step giant-step (Klinec and Matyas, 2014). If other flows have advanced the opener's NAT
  // by a ports and the scanner's by b, the opener's flow a + 2b meets the scanner's flow a + b.
  if (local == Allocation::kSequential && remote == Allocation::kSequential) {
    return is_opener ? Sweep{2 * kGiantSteps, 2 * kGiantSteps, port, step}
                     : Sweep{kGiantSteps, kGiantSteps, port - step, 2 * step};
  }
  const Allocation opener = is_opener ? local : remote, scanner = is_opener ? remote : local;
  if (opener == Allocation::kFixed || scanner != Allocation::kFixed) return {};
  if (opener == Allocation::kSequential) {
    return is_opener ? Sweep{kPredictedSockets, kPredictedSockets, port, 0}
                     : Sweep{1, kPredictedProbes, port, step};
  }
  return is_opener ? Sweep{input.sockets_max, input.sockets_max, port, 0}
                   : Sweep{1, kBirthdayProbes, static_cast<int>(rng.below(kPorts)), kSpreadStride};
}

}  // namespace

wire::PortPattern infer_pattern(std::span<const Endpoint> mappings) {
  const int direction = mappings[1].port > mappings[0].port ? 1 : -1;
  int step = 0;
  for (std::size_t i = 1; i < mappings.size(); ++i) {
    const int gap = direction * (mappings[i].port - mappings[i - 1].port);
    if (gap <= 0 || gap > kGapMax) return {Allocation::kRandom, 0, mappings.back()};
    step = std::gcd(step, gap);
  }
  return {Allocation::kSequential, static_cast<std::int8_t>(direction * step), mappings.back()};
}

std::vector<Flow> plan_flows(const PlanInput& input, Rng& rng) {
  if (!is_public_mapping(input.remote.latest)) return {};
  const Sweep sweep = choose_sweep(input, rng);
  std::vector<Flow> out;
  int port = sweep.start;
  for (std::size_t i = 0; i < sweep.count; ++i) {
    if (sweep.stride != 0) port = kFirstPort + (port + sweep.stride - kFirstPort + kPorts) % kPorts;
    out.push_back({i % std::min(sweep.sockets, input.sockets_max),
                   {input.remote.latest.address, static_cast<std::uint16_t>(port)}});
  }
  return out;
}

}  // namespace ginnel::port_search

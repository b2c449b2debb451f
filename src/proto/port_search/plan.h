// Decides which ports each side of a port search probes, and from how many sockets.
#pragma once
#include <span>
#include <vector>

#include "base/rng.h"
#include "proto/wire/port_search.h"

namespace ginnel::port_search {

inline constexpr std::size_t kSocketsMax = 256;
// They all miss 256 of the 64,512 unprivileged ports with a probability of 0.25%.
inline constexpr std::size_t kBirthdayProbes = 1500;

// The opener is behind a symmetric NAT and creates mappings in it. The scanner looks for them.
enum class Side : std::uint8_t { kOpener, kScanner };

struct Flow {
  std::size_t socket = 0;  // below kSocketsMax
  Endpoint remote;
  friend bool operator==(const Flow&, const Flow&) = default;
};

// Classifies a symmetric NAT by two or more of its mappings, in order of creation.
wire::PortPattern infer_pattern(std::span<const Endpoint> mappings);

struct PlanInput {
  Side side = Side::kOpener;
  wire::PortPattern local;
  wire::PortPattern remote;
  std::size_t sockets_max = kSocketsMax;  // at least 1
};

// Returns the flows to probe, in order, or none if a search cannot succeed.
std::vector<Flow> plan_flows(const PlanInput& input, Rng& rng);

}  // namespace ginnel::port_search

#include "sim/compare/uplink_scenario.h"

#include <array>
#include <cmath>
#include <sstream>

#include "base/rng.h"

namespace ginnel::sim::compare {
namespace {

constexpr Stream kVoice{.name = "voice", .interval = 20ms, .frame_bytes = 160, .slack = 100ms};
constexpr Stream kTelemetry{.name = "telemetry", .interval = 1s, .frame_bytes = 60, .slack = 500ms};

Stream camera(double mbits) {
  return {.name = "camera",
          .interval = 40ms,
          .frame_bytes = 3750 * mbits,
          .key_frame_bytes = 65'000 * mbits,
          .slack = 200ms};
}

Stream game(double mbits) {
  return {.name = "game",
          .interval = 16'667us,
          .frame_bytes = 1736 * mbits,
          .parity = 0.2,
          .slack = 25ms};
}

Stream in_quic(Stream stream) {
  stream.is_in_quic = true;
  return stream;
}

enum class Mix { kBulk, kMedia, kMediaAndBulk, kMediaAndPages, kCount };

}  // namespace

UplinkScenario random_uplink_scenario(std::uint64_t seed) {
  Rng rng = Rng::from_seed(seed).fork("uplink");
  const auto draw = [&](double low, double high) {
    return low * std::pow(high / low, rng.uniform());
  };
  UplinkScenario out{.name = "random",
                     .seed = seed,
                     .mbits = draw(3, 12),
                     .rtt = 1ms * std::lround(draw(20, 150)),
                     .queue = 1ms * std::lround(draw(25, 250)),
                     .jitter = rng.chance(0.5) ? rng.between(1ms, 10ms) : 0ns,
                     .peers = static_cast<std::size_t>(draw(1, 13)),
                     .is_upload = rng.chance(0.6),
                     .has_bystander = rng.chance(0.5)};
  const auto mix = static_cast<Mix>(rng.below(static_cast<int>(Mix::kCount)));
  if (mix != Mix::kBulk) {
    const double mbits = out.mbits * draw(0.1, 0.4);
    out.streams.push_back(rng.chance(0.5) ? camera(mbits) : game(mbits));
  }
  if (mix == Mix::kMediaAndPages) out.transfers = {Transfer::kPages};
  if (mix == Mix::kBulk || mix == Mix::kMediaAndBulk)
    out.transfers.assign(out.peers, rng.chance(0.2) ? Transfer::kQuic : Transfer::kTcp);
  if (rng.chance(0.4)) out.streams.push_back(kVoice);
  while (out.streams.size() < out.peers) out.streams.push_back(kTelemetry);
  return out;
}

UplinkScenario random_bottleneck_scenario(std::uint64_t seed) {
  UplinkScenario out = random_uplink_scenario(seed);
  out.name = "bottleneck";
  out.bottleneck =
      std::array{Bottleneck::kTailDrop, Bottleneck::kCoDel, Bottleneck::kPolicer}[seed % 3];
  out.uses_bbr = out.bottleneck == Bottleneck::kTailDrop;
  out.transfers.assign(out.peers, Transfer::kTcp);
  out.streams.clear();
  return out;
}

std::vector<UplinkScenario> named_uplink_scenarios(std::uint64_t seed) {
  using enum Transfer;
  std::vector<UplinkScenario> out = {
      // Each direction takes 30 ms, give or take 8.
      {.name = "camera", .rtt = 44ms, .queue = 150ms, .jitter = 16ms, .streams = {camera(2)}},
      {.name = "game", .mbits = 50, .rtt = 40ms, .loss = 0.005, .streams = {game(9)}},
      {.name = "quic-camera",
       .rtt = 44ms,
       .queue = 150ms,
       .jitter = 16ms,
       .streams = {in_quic(camera(2))}},
      {.name = "quic-camera-shared",
       .queue = 150ms,
       .streams = {in_quic(camera(3))},
       .has_bystander = true},
      {.name = "quic-game", .mbits = 50, .rtt = 40ms, .loss = 0.005, .streams = {in_quic(game(9))}},
      {.name = "housemate", .peers = 3, .transfers = std::vector(3, kTcp), .has_bystander = true},
      // Each pause of the host yields RTT samples far above those of a full queue.
      {.name = "busy-host",
       .mbits = 8,
       .host = {.period = 400ms, .pause = 150ms, .is_irregular = true},
       .transfers = {kTcp},
       .has_bystander = true},
      {.name = "eight-uploads",
       .peers = 8,
       .transfers = std::vector(8, kTcp),
       .queue_loss_max = 0.05,
       .goodput_ratio_min = 0.9},
      {.name = "eight-downloads",
       .peers = 8,
       .is_upload = false,
       .transfers = std::vector(8, kTcp),
       .queue_loss_max = 0.05,
       .goodput_ratio_min = 0.9},
      // Each transfer's share is about three packets, so the queue never drains by itself.
      {.name = "crowded",
       .mbits = 4,
       .rtt = 40ms,
       .queue = 60ms,
       .jitter = 5ms,
       .peers = 8,
       .transfers = std::vector(8, kTcp),
       .queue_loss_max = 0.12},
      {.name = "lossy-quic",
       .rtt = 100ms,
       .loss = 0.02,
       .transfers = {kQuic},
       .goodput_ratio_min = 2.35},
      {.name = "bloated-quic",
       .queue = 300ms,
       .transfers = {kQuic},
       .streams = {kVoice},
       .late_max = 0.01},
      {.name = "flood",
       .mbits = 4,
       .streams = {camera(0.5), kVoice},
       .flood_mbits = 8,
       .late_max = 0.01},
      {.name = "flood-slight",
       .mbits = 4,
       .queue = 300ms,
       .transfers = {kTcp},
       .streams = {kVoice},
       .flood_mbits = 4.1,
       .late_max = 0.01},
      // There is room for the call and one copy, but not for two.
      {.name = "thin-call",
       .mbits = 0.256,
       .rtt = 80ms,
       .queue = 300ms,
       .loss = 0.02,
       .streams = {kVoice},
       .settling = 0s},
      {.name = "call", .streams = {kVoice}},
      // These need complete nodes, because the transport alone never steps aside.
      {.name = "nodes-policed-server",
       .mbits = 5,
       .rtt = 80ms,
       .queue = 80ms,
       .bottleneck = Bottleneck::kPolicer,
       .peers = 4,
       .transfers = std::vector(4, kTcp),
       .queue_loss_max = 0.09},
      {.name = "nodes-codel-housemate",
       .queue = 300ms,
       .bottleneck = Bottleneck::kCoDel,
       .peers = 3,
       .transfers = std::vector(3, kTcp),
       .has_bystander = true,
       .bystander_ratio_min = 0.6},
      {.name = "nodes-bbr-host",
       .transfers = {kTcp},
       .has_bystander = true,
       .uses_bbr = true,
       .goodput_ratio_min = 0.6},
      {.name = "nodes-lossy-uploads",
       .mbits = 20,
       .rtt = 100ms,
       .loss = 0.03,
       .peers = 3,
       .transfers = std::vector(3, kTcp),
       .goodput_ratio_min = 4},
      {.name = "nodes-bloated-call",
       .queue = 300ms,
       .transfers = {kTcp},
       .streams = {kVoice},
       .late_max = 0.01},
  };
  for (UplinkScenario& scenario : out) scenario.seed = seed;
  return out;
}

std::string describe(const UplinkScenario& scenario) {
  constexpr std::array kTransfers = {"TCP", "QUIC", "pages"};
  constexpr std::array kBottlenecks = {"", "CoDel, ", "policer, "};
  std::ostringstream out;
  out.precision(3);
  out << scenario.mbits << " Mbit/s " << scenario.rtt / 1ms << "+" << scenario.queue / 1ms
      << " ms, jitter " << scenario.jitter / 1ms << " ms, "
      << kBottlenecks[static_cast<std::size_t>(scenario.bottleneck)]
      << (scenario.uses_bbr ? "BBR, " : "") << (scenario.is_upload ? "to " : "from ")
      << scenario.peers << " peers:";
  if (!scenario.transfers.empty())
    out << " " << kTransfers[static_cast<std::size_t>(scenario.transfers.front())];
  std::string_view previous;
  for (const Stream& stream : scenario.streams) {
    if (stream.name != previous) out << " " << stream.name;
    previous = stream.name;
  }
  return out.str();
}

}  // namespace ginnel::sim::compare

#include "sim/compare/scenario.h"

#include <cmath>
#include <sstream>

#include "base/rng.h"

namespace ginnel::sim::compare {
namespace {

double log_uniform(Rng& rng, double low, double high) {
  return low * std::pow(high / low, rng.uniform());
}

Route random_route(Rng& rng) {
  return {.mbits = log_uniform(rng, 0.8, 8),
          .rtt = 1ms * std::lround(log_uniform(rng, 20, 300)),
          .loss = rng.chance(0.3) ? log_uniform(rng, 0.003, 0.05) : 0,
          .queue = rng.between(40ms, 250ms)};
}

Starvation random_starvation(Rng& rng) {
  if (rng.chance(0.3)) return {.timer_tick = rng.between(2ms, 20ms)};
  const Nanoseconds period = rng.between(20ms, 200ms);
  return {period, rng.between(period / 5, period * 3 / 5), rng.chance(0.5)};
}

enum class Change { kRoute, kRate, kLoss, kStarvation, kPolicer, kNone, kCount };

Phase random_successor(Rng& rng, Phase phase) {
  phase.activity = rng.chance(0.3) ? Activity::kNewTransfer : Activity::kTransfer;
  phase.policer_mbits.reset();
  phase.restarts_near = false;
  Route& route = rng.chance(0.7) ? phase.direct : phase.relayed;
  switch (static_cast<Change>(rng.below(static_cast<int>(Change::kCount)))) {
    case Change::kRoute: route = random_route(rng); break;
    case Change::kRate: route.mbits = random_route(rng).mbits; break;
    case Change::kLoss: route.loss = route.loss > 0 ? 0 : log_uniform(rng, 0.01, 0.08); break;
    case Change::kStarvation:
      (rng.chance(0.5) ? phase.sender : phase.receiver) = random_starvation(rng);
      break;
    case Change::kPolicer:
      phase.policer_mbits = rng.chance(0.3) ? 0 : log_uniform(rng, 0.2, 0.8);
      phase.restarts_near = rng.chance(0.25);
      if (phase.restarts_near) phase.activity = Activity::kNewTransfer;
      break;
    default: break;
  }
  return phase;
}

void scale_rates(Scenario& scenario, double scale) {
  scenario.access_mbits *= scale;
  for (Phase& phase : scenario.phases) {
    phase.direct.mbits *= scale;
    phase.relayed.mbits *= scale;
    if (phase.policer_mbits) *phase.policer_mbits *= scale;
  }
}

std::ostream& operator<<(std::ostream& out, const Route& route) {
  return out << route.mbits << " Mbit/s " << route.rtt / 1ms << "+" << route.queue / 1ms << " ms "
             << 100 * route.loss << "%";
}

void describe_host(std::ostream& out, const char* name, const Starvation& host) {
  if (host.timer_tick > 0ns) out << ", " << name << " ticks " << host.timer_tick / 1ms << " ms";
  if (host.pause == 0ns) return;
  out << ", " << name << " pauses " << (host.is_irregular ? "up to " : "") << host.pause / 1ms
      << " of " << host.period / 1ms << " ms";
}

}  // namespace

Scenario random_scenario(std::uint64_t seed, double scale) {
  Rng rng = Rng::from_seed(seed).fork("scenario");
  Scenario out{.name = "random", .seed = seed};
  if (rng.chance(0.4)) out.near_nat = NatKind::kOpen;
  out.is_far_hub = rng.chance(0.3);
  if (rng.chance(0.3) && !out.is_far_hub) out.far_nat = NatKind::kPortrestricted;
  out.is_upload = rng.chance(0.3);
  out.uses_messages = rng.chance(0.2);
  if (rng.chance(0.2)) out.access_mbits = log_uniform(rng, 0.8, 4);
  out.phases.push_back({.duration = rng.between(10s, 25s),
                        .activity = rng.chance(0.4) ? Activity::kPings : Activity::kTransfer,
                        .direct = random_route(rng),
                        .relayed = random_route(rng)});
  if (rng.chance(0.2)) out.phases.push_back(random_successor(rng, out.phases.back()));
  out.phases.push_back(random_successor(rng, out.phases.back()));
  out.phases.back().duration = 30s;
  scale_rates(out, scale);
  return out;
}

std::vector<Scenario> named_scenarios(std::uint64_t seed, double scale) {
  using enum Activity;
  constexpr Route kLong{5, 150ms}, kClean{5, 100ms}, kThinNear{0.75, 30ms}, kThinFar{0.5, 300ms};
  const Phase clean{10s, kTransfer, kClean, kThinFar};
  Phase throttled = clean, blocked = clean;
  throttled.duration = blocked.duration = 20s;
  throttled.policer_mbits = 0.25;
  blocked.policer_mbits = 0;
  Phase restarted = throttled;
  restarted.activity = kNewTransfer;
  restarted.restarts_near = true;
  const auto after_pings = [](const Route& direct, const Route& relayed) {
    return std::vector<Phase>{{20s, kPings, direct, relayed}, {20s, kTransfer, direct, relayed}};
  };
  std::vector<Scenario> out = {
      {.name = "starved-sender", .phases = {{20s, kTransfer, kLong, kThinFar, {60ms, 30ms}}}},
      {.name = "sudden-loss",
       .phases = {clean,
                  {60s, kPings, kClean, kThinFar},
                  {10s, kNewTransfer, {5, 100ms, 0.03}, kThinFar}},
       .settling = 0s},
      {.name = "thin-relay", .phases = after_pings(kLong, kThinNear)},
      {.name = "thinned-direct",
       .phases = {{10s, kTransfer, {5, 30ms}, kLong}, {20s, kTransfer, kThinNear, kLong}}},
      // With a small window, goodput shows the RTT.
      {.name = "far-hub",
       .is_far_hub = true,
       .window_bytes = 8000,
       .phases = after_pings({5, 260ms}, {5, 70ms})},
      {.name = "throttled-flow", .phases = {clean, throttled}},
      {.name = "throttled-restart", .phases = {clean, restarted}},
      {.name = "throttled-hub", .is_far_hub = true, .phases = {clean, throttled}},
      {.name = "throttled-again", .phases = {clean, throttled, throttled, throttled}},
      {.name = "blocked-flow", .phases = {clean, blocked}},
      {.name = "blocked-hub", .is_far_hub = true, .phases = {clean, blocked}},
      {.name = "full-path", .phases = {{60s, kTransfer, {2, 100ms}, kThinFar}}, .settling = 0s},
  };
  for (Scenario& scenario : out) {
    scenario.seed = seed;
    scale_rates(scenario, scale);
  }
  return out;
}

std::string describe(const Scenario& scenario) {
  constexpr std::array kActivities = {"pings", "transfer", "new transfer"};
  std::ostringstream out;
  out.precision(3);
  out << "  " << (scenario.uses_messages ? "messages" : "TCP") << ", "
      << nat_name(scenario.near_nat) << (scenario.is_upload ? " to " : " from ")
      << (scenario.is_far_hub ? "hub" : nat_name(scenario.far_nat));
  if (scenario.access_mbits > 0) out << ", access link " << scenario.access_mbits << " Mbit/s";
  for (const Phase& phase : scenario.phases) {
    out << "\n  " << phase.duration / 1s << " s " << kActivities[static_cast<int>(phase.activity)]
        << ": direct " << phase.direct << ", relayed " << phase.relayed;
    describe_host(out, "sender", phase.sender);
    describe_host(out, "receiver", phase.receiver);
    if (phase.policer_mbits) out << ", old flows limited to " << *phase.policer_mbits << " Mbit/s";
    if (phase.restarts_near) out << ", restart";
  }
  return out.str();
}

}  // namespace ginnel::sim::compare

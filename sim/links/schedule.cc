#include "sim/links/schedule.h"

#include <cstdio>

#include "sim/links/link_experiment.h"

namespace ginnel::sim::links {
namespace {

constexpr int kChanges = 12;
constexpr Nanoseconds kStep = 100ms;
constexpr int kStalledStepsMax = 30;
constexpr double kUtilizationMin = 0.25;
constexpr double kDropRatioMax = 0.1;
constexpr Nanoseconds kRecoveryTimeout = 30s;
constexpr double kTcpWindowMin = 32'000;  // bytes

LossyLinkConfig random_link(Rng& rng) {
  LossyLinkConfig out{.rate = 1e5 * static_cast<double>(1 + rng.below(120)),
                      .queue = rng.between(10ms, 200ms),
                      .delay = rng.between(1ms, 200ms)};
  if (rng.chance(0.6)) out.loss = rng.uniform() * 0.15;
  if (rng.chance(0.2)) {
    out.burst_enter = 0.005;
    out.burst_leave = 0.2;
  }
  if (rng.chance(0.3)) out.jitter = rng.between(0ms, 20ms);
  if (rng.chance(0.2)) out.policer = out.rate / 2;
  return out;
}

void print_links(const LinkExperiment& experiment) {
  for (const SharedLink* wire : {&experiment.uplink, &experiment.downlink}) {
    const LossyLinkConfig& c = wire->link.config();
    std::printf("%s: %.1f Mb/s, delay %.0f + %.0f ms, queue %.0f ms, loss %.3f%s%s\n",
                wire == &experiment.uplink ? "uplink" : "downlink", c.rate * 8e-6,
                seconds(c.delay) * 1e3, seconds(c.jitter) * 1e3, seconds(c.queue) * 1e3, c.loss,
                c.burst_enter > 0 ? ", bursts" : "", c.policer > 0 ? ", policed to half" : "");
  }
}

std::string format_failure(std::uint64_t seed, const LinkExperiment& experiment,
                           const char* reason) {
  return "seed " + std::to_string(seed) + " at " +
         std::to_string((experiment.scheduler.now() - Instant{}) / 1ms) + " ms: " + reason;
}

// Waits for an `interval` with at least `min_rate` bytes per second and few congestion drops.
// Returns null on success, or the reason for failure.
const char* wait_for_recovery(LinkExperiment& experiment, double min_rate, Nanoseconds interval) {
  const LossyLink::Counts& counts = experiment.uplink.link.counts;
  bool is_utilized = false;
  for (Nanoseconds waited = 0s; waited < kRecoveryTimeout; waited += interval) {
    const std::uint64_t delivered = experiment.delivered_bytes();
    const LossyLink::Counts before = counts;
    experiment.run(interval);
    is_utilized = static_cast<double>(experiment.delivered_bytes() - delivered) >=
                  min_rate * seconds(interval);
    const auto drops = static_cast<double>(counts.queue_drops - before.queue_drops +
                                           counts.policer_drops - before.policer_drops);
    if (is_utilized &&
        drops <= kDropRatioMax * static_cast<double>(counts.packets - before.packets))
      return nullptr;
  }
  return is_utilized ? "link is persistently flooded" : "link is persistently underutilized";
}

// Temporarily takes down one or both directions, or suspends a host.
void inject_outage(LinkExperiment& experiment, Rng& rng) {
  const std::uint64_t kind = rng.below(4);
  const LossyLinkConfig uplink = experiment.uplink.link.config();
  const LossyLinkConfig downlink = experiment.downlink.link.config();
  LossyLinkConfig down = uplink;
  down.is_down = true;
  if (kind < 2) experiment.uplink.link.set(down);
  if (kind == 0 || kind == 2) experiment.downlink.link.set(down);
  const Nanoseconds time = rng.between(50ms, 12s);
  TunnelEnd& sleeper = time.count() % 2 == 0 ? experiment.near : experiment.far;
  sleeper.is_suspended = kind == 3;
  experiment.run(time);
  experiment.uplink.link.set(uplink);
  experiment.downlink.link.set(downlink);
  if (kind == 3) sleeper.resume();
}

void change_links(LinkExperiment& experiment, Rng& rng) {
  experiment.uplink.link.set(random_link(rng));
  experiment.downlink.link.set(random_link(rng));
  if (rng.chance(0.3)) {
    experiment.near.path.restart();
    experiment.far.path.restart();
  }
}

}  // namespace

std::string run_schedule(std::uint64_t seed, Nanoseconds print_interval) {
  Rng rng = Rng::from_seed(seed);
  LinkExperiment experiment({.link = random_link(rng),
                             .load = Load::kGreedy,
                             .seed = seed,
                             .print_interval = print_interval});
  if (print_interval > 0ns) print_links(experiment);
  experiment.run(3s);
  for (int change = 0; change < kChanges; ++change) {
    if (rng.chance(0.4)) inject_outage(experiment, rng);
    if (rng.chance(0.7)) change_links(experiment, rng);
    if (print_interval > 0ns) print_links(experiment);
    const Instant end = experiment.scheduler.now() + rng.between(3s, 6s);
    std::uint64_t delivered = experiment.delivered_bytes();
    int steps = 0;
    while (experiment.scheduler.now() < end) {
      experiment.run(kStep);
      steps = experiment.delivered_bytes() > delivered ? 0 : steps + 1;
      delivered = experiment.delivered_bytes();
      if (steps >= kStalledStepsMax)
        return format_failure(seed, experiment, "delivery stalled while the link was up");
    }
    const LossyLinkConfig& link = experiment.uplink.link.config();
    const double min_rate = (link.policer > 0 ? link.policer : link.rate) * kUtilizationMin;
    if (const char* failure = wait_for_recovery(experiment, min_rate, 1s))
      return format_failure(seed, experiment, failure);
  }
  if (experiment.duplicates() > 0)
    return format_failure(seed, experiment, "duplicate packet delivered");
  return "";
}

std::string run_tcp_schedule(std::uint64_t seed, Nanoseconds print_interval) {
  Rng rng = Rng::from_seed(seed);
  const double window = kTcpWindowMin * static_cast<double>(1 << rng.below(7));
  LinkExperiment experiment({.link = random_link(rng),
                             .tcp_window = window,
                             .seed = seed,
                             .print_interval = print_interval});
  for (int change = 0; change < kChanges; ++change) {
    if (print_interval > 0ns) print_links(experiment);
    experiment.run(rng.between(3s, 6s));
    if (const char* failure = wait_for_recovery(experiment, kTcpWindowMin / 2, 3s))
      return format_failure(seed, experiment, failure);
    if (rng.chance(0.3)) inject_outage(experiment, rng);
    change_links(experiment, rng);
  }
  return "";
}

}  // namespace ginnel::sim::links

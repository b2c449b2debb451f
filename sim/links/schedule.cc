#include "sim/links/schedule.h"

#include <cstdio>

#include "sim/links/trial.h"

namespace ginnel::sim::links {
namespace {

constexpr int kChanges = 12;
constexpr Nanoseconds kStep = 100ms;
constexpr int kStepsMax = 30;  // without data, while the link carries some
constexpr double kPartLeast = 0.25;
constexpr double kDropsMost = 0.1;
constexpr Nanoseconds kToGetGoing = 30s;
constexpr double kTcpWindowLeast = 32'000;  // bytes

BadLinkConfig random_link(Rng& rng) {
  BadLinkConfig out{.rate = 1e5 * static_cast<double>(1 + rng.below(120)),
                    .queue = rng.between(10ms, 200ms),
                    .delay = rng.between(1ms, 200ms)};
  if (rng.chance(0.6)) out.loss = rng.uniform() * 0.15;
  if (rng.chance(0.2)) out.burst_enter = 0.005, out.burst_leave = 0.2;
  if (rng.chance(0.3)) out.jitter = rng.between(0ms, 20ms);
  if (rng.chance(0.2)) out.policer = out.rate / 2;
  return out;
}

void print_links(const Trial& trial) {
  for (const Wire* wire : {&trial.there, &trial.back}) {
    const BadLinkConfig& c = wire->link.config();
    std::printf("%s: %.1f Mb/s, delay %.0f + %.0f ms, queue %.0f ms, loss %.3f%s%s\n",
                wire == &trial.there ? "there" : "back", c.rate * 8e-6, seconds(c.delay) * 1e3,
                seconds(c.jitter) * 1e3, seconds(c.queue) * 1e3, c.loss,
                c.burst_enter > 0 ? ", bursts" : "", c.policer > 0 ? ", policed to half" : "");
  }
}

std::string complaint(std::uint64_t seed, const Trial& trial, const char* what) {
  return "seed " + std::to_string(seed) + " at " +
         std::to_string((trial.agenda.now() - Instant{}) / 1ms) + " ms: " + what;
}

// Soon there must be a `look` in which `least` bytes arrive each second, and the link's queue and
// its policer drop little. What was wrong in the last one; nullptr: there was one.
const char* get_going(Trial& trial, double least, Nanoseconds look) {
  const BadLink::Counts& counts = trial.there.link.counts;
  bool is_used = false;
  for (Nanoseconds waited = 0s; waited < kToGetGoing; waited += look) {
    const std::uint64_t arrived = trial.arrived_bytes();
    const BadLink::Counts before = counts;
    trial.run(look);
    is_used = static_cast<double>(trial.arrived_bytes() - arrived) >= least * seconds(look);
    const auto drops = static_cast<double>(counts.queue_drops - before.queue_drops +
                                           counts.policer_drops - before.policer_drops);
    if (is_used && drops <= kDropsMost * static_cast<double>(counts.packets - before.packets))
      return nullptr;
  }
  return is_used ? "the link stays flooded" : "the link stays nearly unused";
}

// Both directions, or one, carry nothing for a while; or a host stands still.
void interrupt(Trial& trial, Rng& rng) {
  const std::uint64_t kind = rng.below(4);
  const BadLinkConfig there = trial.there.link.config();
  const BadLinkConfig back = trial.back.link.config();
  BadLinkConfig down = there;
  down.is_down = true;
  if (kind < 2) trial.there.link.set(down);
  if (kind == 0 || kind == 2) trial.back.link.set(down);
  const Nanoseconds time = rng.between(50ms, 12s);
  TunnelEnd& sleeper = time.count() % 2 == 0 ? trial.near : trial.far;
  sleeper.is_asleep = kind == 3;
  trial.run(time);
  trial.there.link.set(there);
  trial.back.link.set(back);
  if (kind == 3) sleeper.wake();
}

void change_links(Trial& trial, Rng& rng) {
  trial.there.link.set(random_link(rng));
  trial.back.link.set(random_link(rng));
  if (rng.chance(0.3))
    trial.near.pace.restart(trial.agenda.now()), trial.far.pace.restart(trial.agenda.now());
}

}  // namespace

std::string run_schedule(std::uint64_t seed, Nanoseconds prints_each) {
  Rng rng = Rng::from_seed(seed);
  Trial trial(
      {.link = random_link(rng), .load = Load::kGreedy, .seed = seed, .prints_each = prints_each});
  if (prints_each > 0ns) print_links(trial);
  trial.run(3s);
  for (int change = 0; change < kChanges; ++change) {
    if (rng.chance(0.4)) interrupt(trial, rng);
    if (rng.chance(0.7)) change_links(trial, rng);
    if (prints_each > 0ns) print_links(trial);
    const Instant end = trial.agenda.now() + rng.between(3s, 6s);
    std::uint64_t arrived = trial.arrived_bytes();
    int steps = 0;
    while (trial.agenda.now() < end) {
      trial.run(kStep);
      steps = trial.arrived_bytes() > arrived ? 0 : steps + 1;
      arrived = trial.arrived_bytes();
      if (steps >= kStepsMax)
        return complaint(seed, trial, "nothing arrives, though the link carries data");
    }
    const BadLinkConfig& link = trial.there.link.config();
    const double least = (link.policer > 0 ? link.policer : link.rate) * kPartLeast;
    if (const char* wrong = get_going(trial, least, 1s)) return complaint(seed, trial, wrong);
  }
  if (trial.repeated() > 0) return complaint(seed, trial, "a packet came out twice");
  return "";
}

std::string run_tcp_schedule(std::uint64_t seed, Nanoseconds prints_each) {
  Rng rng = Rng::from_seed(seed);
  const double window = kTcpWindowLeast * static_cast<double>(1 << rng.below(7));
  Trial trial(
      {.link = random_link(rng), .tcp_window = window, .seed = seed, .prints_each = prints_each});
  for (int change = 0; change < kChanges; ++change) {
    if (prints_each > 0ns) print_links(trial);
    trial.run(rng.between(3s, 6s));
    if (const char* wrong = get_going(trial, kTcpWindowLeast / 2, 3s))
      return complaint(seed, trial, wrong);
    if (rng.chance(0.3)) interrupt(trial, rng);
    change_links(trial, rng);
  }
  return "";
}

}  // namespace ginnel::sim::links

#include "sim/links/score.h"

#include <algorithm>
#include <cstdio>
#include <set>

namespace ginnel::sim::links {
namespace {

constexpr std::uint64_t kGeneratedLinks = 9;
// A shorter run would measure only Startup, so a short recording is repeated, as in mahimahi.
constexpr Nanoseconds kScoredDurationMin = 10s;

// Recordings say nothing about the queue, and most say nothing about the delay.
LossyLinkConfig replay(const LinkTrace::Ptr& trace, Nanoseconds offset) {
  return {.queue = trace->has_delay() ? 125ms : 500ms,
          .delay = trace->has_delay() ? 0ms : 25ms,
          .trace = trace,
          .trace_offset = offset};
}

void print_distribution(const char* name, const std::vector<double>& values) {
  std::printf(" | %s %.2f %.3f %.2f", name, quantile(values, 0.1), quantile(values, 0.5),
              quantile(values, 0.9));
}

}  // namespace

std::vector<ScoredLink> generated_links(LinkSet set) {
  std::vector<ScoredLink> out;
  const std::uint64_t first = set == LinkSet::kTuning ? 0 : 300;
  for (std::uint64_t seed = first; seed < first + kGeneratedLinks; ++seed) {
    const LinkTrace::Ptr trace = LinkTrace::generate(seed);
    out.push_back({"seed " + std::to_string(seed), replay(trace, 0s), replay(trace, 0s)});
  }
  return out;
}

std::vector<ScoredLink> recorded_links(LinkSet set, const std::filesystem::path& directory) {
  std::error_code error;
  const std::set<std::filesystem::path> files(std::filesystem::directory_iterator(directory, error),
                                              {});
  std::vector<ScoredLink> out;
  for (std::filesystem::path file : files) {
    if (file.extension() != ".down" && file.extension() != ".rate") continue;
    const LinkTrace::Ptr down = LinkTrace::load(file);
    const LinkTrace::Ptr up =
        files.contains(file.replace_extension(".up")) ? LinkTrace::load(file) : down;
    if (!down || !up) return {};
    for (const int quarter : {0, 1}) {
      const Nanoseconds offset =
          down->duration() / 4 * (quarter + (set == LinkSet::kTuning ? 0 : 2));
      out.push_back({file.stem().string() + " at " + std::to_string(offset / 1s) + " s",
                     replay(down, offset), replay(up, offset)});
      out.back().duration =
          std::clamp(down->duration() / 4, kScoredDurationMin, out.back().duration);
    }
  }
  return out;
}

Score score(LinkExperimentConfig config, const ScoredLink& link, double loss) {
  config.link = link.forward;
  config.reverse_link = link.reverse;
  config.link.loss = config.reverse_link->loss = loss;
  config.pings = true;
  LinkExperiment experiment(config);
  experiment.run(link.duration);
  const std::uint64_t bytes = std::max<std::uint64_t>(experiment.delivered_bytes(), 1);
  return {to_mbps(bytes, seconds(link.duration)), quantile(experiment.pings(), 0.95),
          static_cast<double>(experiment.wire_bytes()) / static_cast<double>(bytes)};
}

void print_scores(const char* title, const LinkExperimentConfig& config,
                  const std::vector<ScoredLink>& links, bool is_verbose) {
  for (const double loss : {0., 0.01}) {
    std::vector<double> goodput, delay, overhead;
    for (const ScoredLink& link : links) {
      const Score bbr =
          score({.route = Route::kBare, .uses_bbr = true, .seed = config.seed}, link, loss);
      const Score own = score(config, link, loss);
      goodput.push_back(own.mbits / bbr.mbits);
      delay.push_back(own.delay_ms / std::max(bbr.delay_ms, 1.));
      overhead.push_back(own.overhead);
      if (!is_verbose) continue;
      std::printf("  %-32s %5.1f Mb/s %5.0f ms %.2f | BBR %5.1f Mb/s %5.0f ms %.2f\n",
                  link.name.c_str(), own.mbits, own.delay_ms, own.overhead, bbr.mbits, bbr.delay_ms,
                  bbr.overhead);
    }
    std::printf("%-9s %.0f%% loss", title, loss * 100);
    print_distribution("goodput", goodput);
    print_distribution("delay", delay);
    print_distribution("overhead", overhead);
    std::printf("\n");
  }
}

Nanoseconds stall_after_pause(LinkExperiment& experiment, Nanoseconds pause) {
  constexpr Nanoseconds kTick = 200ms;
  for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
    wire->link.hold(experiment.scheduler.now(), pause);
  const auto progress = [&] { return experiment.delivered_bytes() + experiment.reverse_bytes(); };
  Nanoseconds stalled{0};
  for (Nanoseconds elapsed{0}; elapsed < pause + 20s; elapsed += kTick) {
    const std::uint64_t before = progress();
    experiment.run(kTick);
    if (progress() == before) stalled += kTick;
  }
  return stalled;
}

}  // namespace ginnel::sim::links

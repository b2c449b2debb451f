// ginnel-sim-links: simulates link repair over impaired links.
#include <algorithm>
#include <cstdio>

#include "sim/flags.h"
#include "sim/links/link_experiment.h"
#include "sim/links/schedule.h"
#include "sim/links/score.h"
#include "sim/scenarios/node_schedule.h"

namespace ginnel::sim::links {
namespace {

// Each link is a preset name or "RTT/RATE/LOSS", in ms, Mbit/s and percent.
constexpr std::string_view kDefaultLinks[] = {
    "20/100/1",  "100/100/0", "100/100/1", "100/100/5", "200/100/1", "200/100/10", "20/20/3",
    "100/20/3",  "200/20/5",  "200/20/10", "200/20/0",  "100/20/30", "bursts",     "policer",
    "satellite", "jitter",    "reorder",   "falling",   "pauses"};

std::optional<LossyLinkConfig> parse_link(std::string_view spec) {
  using Link = LossyLinkConfig;
  if (spec == "bursts") return Link{.rate = 2.5e6, .burst_enter = 0.005, .burst_leave = 0.2};
  if (spec == "policer") return Link{.delay = 25ms, .policer = 2.5e6};
  if (spec == "satellite")
    return Link{.delay = 150ms, .loss_at_rate = {{1.25e6, 0}, {5e6, 0.014}, {12.5e6, 0.1}}};
  if (spec == "jitter")
    return Link{.rate = 2.5e6, .jitter = 50ms, .preserves_order = true, .loss = 0.1};
  if (spec == "reorder") return Link{.rate = 2.5e6, .jitter = 20ms, .loss = 0.03};
  if (spec == "pauses")
    return Link{.rate = 2.5e6, .delay = 20ms, .pause = 100ms, .pause_period = 500ms, .loss = 0.01};
  // The rate drops to a tenth when measurement starts.
  if (spec == "falling") return Link{.rate = 3.75e6, .queue = 500ms, .loss = 0.01};
  if (std::uint64_t seed = 0; parse_number_flag(spec, "varying", seed)) {
    const LinkTrace::Ptr trace = LinkTrace::generate(seed);
    return Link{.rate = trace->mean_rate(), .queue = 500ms, .delay = 25ms, .trace = trace};
  }
  int rtt = 0;
  double mbits = 0, loss = 0;
  if (std::sscanf(std::string(spec).c_str(), "%d/%lf/%lf", &rtt, &mbits, &loss) != 3) return {};
  return Link{.rate = mbits * 125'000, .delay = rtt * 500us, .loss = loss / 100};
}

struct Options {
  std::uint64_t seed = 1;
  std::uint64_t seconds = 10;
  std::uint64_t warmup = 4;
  std::uint64_t verbose = 0;
  std::uint64_t route = 1;
  std::uint64_t repair = 1;
  std::uint64_t bbr = 0;
  std::uint64_t upload = 0;
  std::uint64_t reverse_rate = 0;
  std::uint64_t greedy = 0;
  std::uint64_t pings = 0;
  std::uint64_t cross_traffic = 0;
  std::uint64_t cross_traffic_start = 0;
  std::uint64_t cross_tunnels = 1;
  std::uint64_t queue = 0;
  std::uint64_t messages = 0;
  std::uint64_t stream = 0;
  std::uint64_t load_start = 0;
  std::uint64_t download = 0;
  std::uint64_t bulk = 1;
  std::uint64_t late = 0;
  std::uint64_t window = 4;
  std::uint64_t pause = 0;
  std::uint64_t schedules = 0;
  std::uint64_t nodes = 0;
  std::uint64_t tcp = 0;
  std::optional<LinkSet> link_set;
  std::string_view traces;
  std::vector<std::string_view> link_specs;
};

struct Option {
  const char* prefix;
  std::uint64_t Options::* value;
  const char* help;
};

constexpr Option kOptions[] = {
    {"--seed=", &Options::seed, "random seed"},
    {"--seconds=", &Options::seconds, "measurement duration"},
    {"--warmup=", &Options::warmup, "warm-up time in seconds"},
    {"--verbose=", &Options::verbose, "print stats every N ms"},
    {"--route=", &Options::route,
     "0: no tunnel, 1: transport only; nodes: 2: hub, 3: direct, 4: relayed"},
    {"--repair=", &Options::repair, "0: turn link repair off in the nodes"},
    {"--bbr=", &Options::bbr, "1: TCP uses BBR instead of CUBIC"},
    {"--upload=", &Options::upload, "1: add a TCP transfer in the reverse direction"},
    {"--reverse-rate=", &Options::reverse_rate, "reverse bandwidth in Mbit/s (0: the same)"},
    {"--pause=", &Options::pause, "finally hold all packets for N seconds and report the stall"},
    {"--bulk=", &Options::bulk, "1: run a bulk TCP transfer"},
    {"--window=", &Options::window, "maximum TCP window in MB"},
    {"--greedy=", &Options::greedy, "1: use an always-backlogged sender instead of TCP"},
    {"--messages=", &Options::messages, "1: send messages between nodes instead of TCP"},
    {"--stream=", &Options::stream, "1: send a stream beside small messages instead of TCP"},
    {"--load-start=", &Options::load_start, "start the stream or the greedy sender after N s"},
    {"--download=", &Options::download, "only time a first download of N kB"},
    {"--pings=", &Options::pings, "1: also measure ping latency"},
    {"--cross-traffic=", &Options::cross_traffic, "cross traffic (1: CUBIC, 2: BBR, 3: tunnels)"},
    {"--cross-traffic-start=", &Options::cross_traffic_start, "start cross traffic after N ms"},
    {"--cross-tunnels=", &Options::cross_tunnels, "number of competing tunnels"},
    {"--queue=", &Options::queue, "queue length in ms (0: the link's default)"},
    {"--host-delay=", &Options::late, "maximum host scheduling delay in ms"},
    {"--schedules=", &Options::schedules,
     "run N random link schedules instead, starting at --seed"},
    {"--nodes=", &Options::nodes, "1: run the schedules with full nodes"},
    {"--tcp=", &Options::tcp, "1: run the schedules with TCP in the tunnel"},
};

int print_help() {
  std::puts(
      "usage: ginnel-sim-links [OPTION...] [LINK...]\n"
      "       ginnel-sim-links --score=tuning|validation [--traces=DIRECTORY] [OPTION...]\n"
      "Simulate the transport over impaired links, or score it on generated links and on the\n"
      "recordings in DIRECTORY (NAME.down or NAME.rate, with optional NAME.up and NAME.delay).\n");
  for (const Option& option : kOptions) {
    const std::string with_default = option.prefix + std::to_string(Options{}.*option.value);
    std::printf("  %-18s %s\n", with_default.c_str(), option.help);
  }
  std::puts(
      "\n"
      "LINK is RTT_MS/MBITS/LOSS_PERCENT, varyingSEED or a preset name. Defaults:");
  for (const std::string_view spec : kDefaultLinks)
    std::printf("  %s\n", std::string(spec).c_str());
  return 0;
}

// Prints packet counters for one direction of the tunnel.
void print_packets(const char* name, const TunnelEnd& from, const TunnelEnd& to) {
  const tunnel_arq::Sender::Stats& s = from.sender.stats();
  const tunnel_arq::Receiver::Stats& r = to.receiver.stats();
  const auto n = [](std::uint64_t count) { return static_cast<unsigned long long>(count); };
  std::printf(
      "  %s: %llu packets, %llu lost, %llu retransmitted, %llu duplicated, %llu FEC, %llu saved, "
      "%llu abandoned, %llu marked, %llu dropped, %llu ACKs | %llu duplicates, %llu buffered, %llu "
      "recovered, %llu gaps, %llu dropped\n",
      name, n(s.packets), n(s.lost), n(s.retransmitted), n(s.duplicated), n(s.fec_packets),
      n(s.recovered), n(s.abandoned), n(s.marked), n(s.dropped), n(to.acks_sent), n(r.duplicates),
      n(r.buffered), n(r.recovered), n(r.skipped_gaps), n(r.dropped));
}

void run(std::string_view name, const LinkExperimentConfig& config, const Options& options) {
  LossyLinkConfig link = config.link;
  if (name == "falling") link.rate /= 10;
  const double loss = link.loss + link.burst_enter / (link.burst_enter + link.burst_leave);
  const double limit = (link.policer > 0 ? link.policer : link.rate) * 8e-6 * (1 - loss) * 0.962;
  LinkExperiment experiment(config);
  std::uint64_t warmup_bytes = 0;
  std::uint64_t warmup_wire_bytes = 0;
  std::uint64_t warmup_cross_bytes = 0;
  std::ptrdiff_t pings = 0;
  std::vector<std::uint64_t> warmup_tunnel_bytes;
  LossyLink::Counts baseline;
  for (std::uint64_t s = 0; s < options.warmup + options.seconds; ++s) {
    if (s == options.warmup) {
      experiment.uplink.link.set(link);
      pings = std::ssize(experiment.pings());
      baseline = experiment.uplink.link.counts;
      warmup_tunnel_bytes = experiment.cross_tunnel_bytes();
      warmup_bytes = experiment.delivered_bytes();
      warmup_wire_bytes = experiment.wire_bytes();
      warmup_cross_bytes = experiment.cross_traffic_bytes();
    }
    experiment.run(1s);
  }
  if (options.verbose > 0) {
    print_packets("uplink", experiment.near, experiment.far);
    print_packets("downlink", experiment.far, experiment.near);
  }
  const double goodput =
      to_mbps(experiment.delivered_bytes() - warmup_bytes, static_cast<double>(options.seconds));
  const double cost = static_cast<double>(experiment.wire_bytes() - warmup_wire_bytes) /
                      static_cast<double>(experiment.delivered_bytes() - warmup_bytes);
  LossyLink::Counts counts = experiment.uplink.link.counts;
  counts.packets -= baseline.packets;
  counts.lost -= baseline.lost;
  counts.queue_drops -= baseline.queue_drops;
  counts.policer_drops -= baseline.policer_drops;
  const auto percent = [&](std::uint64_t drops) {
    return 100. * static_cast<double>(drops) / static_cast<double>(counts.packets);
  };
  std::printf(
      "%-12.*s %6.2f Mb/s %5.3f | extra %6.3f | drops: queue %5.2f %%, lost %5.2f %%, policer "
      "%5.2f %%",
      static_cast<int>(name.size()), name.data(), goodput, goodput / limit,
      cost - 1.039 / (1 - loss), percent(counts.queue_drops), percent(counts.lost),
      percent(counts.policer_drops));
  if (config.cross_traffic != CrossTraffic::kNone) {
    const double cross_traffic = to_mbps(experiment.cross_traffic_bytes() - warmup_cross_bytes,
                                         static_cast<double>(options.seconds));
    std::printf(" | cross %6.2f, share %.2f", cross_traffic, goodput / (goodput + cross_traffic));
    for (std::size_t i = 0; i < warmup_tunnel_bytes.size(); ++i) {
      std::printf(" [%.2f]", to_mbps(experiment.cross_tunnel_bytes()[i] - warmup_tunnel_bytes[i],
                                     static_cast<double>(options.seconds)));
    }
  }
  if (config.pings) {
    const std::vector<double> times(experiment.pings().begin() + pings, experiment.pings().end());
    std::printf(" | ping %3.0f/%3.0f/%4.0f ms", quantile(times, 0.5), quantile(times, 0.99),
                quantile(times, 1));
  }
  if (config.reverse_tcp) {
    std::printf(
        " | reverse %.2f Mb/s",
        to_mbps(experiment.reverse_bytes(), static_cast<double>(options.warmup + options.seconds)));
  }
  if (options.pause > 0) {
    std::printf(" | stalled %.1f s",
                seconds(stall_after_pause(experiment, 1s * static_cast<int>(options.pause))));
  }
  std::printf("\n");
  std::fflush(stdout);
}

void time_download(std::string_view name, LinkExperimentConfig config, std::uint64_t bytes) {
  constexpr double kInitialCwnd = 32;  // as on the daemon's routes
  config.load = Load::kNone;
  std::printf("%-12.*s %6.2f s\n", static_cast<int>(name.size()), name.data(),
              seconds(LinkExperiment(config).download(bytes, kInitialCwnd)));
}

LinkExperimentConfig make_config(const Options& options, const LossyLinkConfig& link) {
  LossyLinkConfig reverse = link;
  if (options.reverse_rate > 0) reverse.rate = 125'000 * static_cast<double>(options.reverse_rate);
  return {.link = link,
          .reverse_link = reverse,
          .route = static_cast<Route>(options.route),
          .repair = options.repair > 0,
          .load = options.messages > 0 ? Load::kMessages
                  : options.stream > 0 ? Load::kStream
                  : options.greedy > 0 ? Load::kGreedy
                  : options.bulk > 0   ? Load::kTcp
                                       : Load::kNone,
          .uses_bbr = options.bbr > 0,
          .reverse_tcp = options.upload > 0,
          .load_start = 1s * static_cast<int>(options.load_start),
          .pings = options.pings > 0,
          .cross_traffic = static_cast<CrossTraffic>(options.cross_traffic),
          .cross_traffic_start = 1ms * static_cast<int>(options.cross_traffic_start),
          .cross_tunnels = static_cast<int>(options.cross_tunnels),
          .scheduling_jitter = 1ms * static_cast<int>(options.late),
          .tcp_window = 1e6 * static_cast<double>(options.window),
          .seed = options.seed,
          .print_interval = 1ms * static_cast<int>(options.verbose)};
}

int run_links(Options options) {
  if (options.link_specs.empty())
    options.link_specs.assign(std::begin(kDefaultLinks), std::end(kDefaultLinks));
  for (const std::string_view spec : options.link_specs) {
    auto link = parse_link(spec);
    if (!link) {
      std::fprintf(stderr, "unknown option or link: %s (see --help)\n", std::string(spec).c_str());
      return 2;
    }
    if (options.queue > 0) link->queue = 1ms * static_cast<int>(options.queue);
    if (options.download > 0) {
      time_download(spec, make_config(options, *link), 1000 * options.download);
    } else {
      run(spec, make_config(options, *link), options);
    }
  }
  return 0;
}

int run_score(const Options& options) {
  LinkExperimentConfig config = make_config(options, {});
  config.print_interval = 0ns;
  const auto recorded = recorded_links(*options.link_set, options.traces);
  if (!options.link_specs.empty() || (recorded.empty() && !options.traces.empty())) {
    std::fputs("unknown option, or missing or malformed traces (see --help)\n", stderr);
    return 2;
  }
  std::puts(
      "Percentiles 10, 50 and 90. Goodput and p95 delay are relative to BBR without a tunnel.");
  if (!recorded.empty()) print_scores("recorded", config, recorded, options.verbose > 0);
  print_scores("generated", config, generated_links(*options.link_set), options.verbose > 0);
  return 0;
}

int run_schedules(const Options& options) {
  if (!options.link_specs.empty()) {
    std::fprintf(stderr, "%s cannot be used with --schedules\n",
                 std::string(options.link_specs[0]).c_str());
    return 2;
  }
  int failed = 0;
  for (std::uint64_t seed = options.seed; seed < options.seed + options.schedules; ++seed) {
    const Nanoseconds interval = 1ms * static_cast<int>(options.verbose);
    const std::string failure = options.nodes > 0 ? run_node_schedule(seed, interval)
                                : options.tcp > 0 ? run_tcp_schedule(seed, interval)
                                                  : run_schedule(seed, interval);
    if (!failure.empty()) std::printf("%s\n", failure.c_str());
    std::fflush(stdout);
    failed += !failure.empty();
  }
  std::printf("%d schedules, %d failed\n", static_cast<int>(options.schedules), failed);
  return failed > 0 ? 1 : 0;
}

}  // namespace
}  // namespace ginnel::sim::links

int main(int argc, char** argv) {
  using namespace ginnel::sim;
  links::Options options;
  for (int i = 1; i < argc; ++i) {
    const std::string_view text = argv[i];
    if (text == "--help") return links::print_help();
    const auto matches = [&](const links::Option& option) {
      return parse_number_flag(text, option.prefix, options.*option.value);
    };
    if (text == "--score=tuning" || text == "--score=validation") {
      options.link_set =
          text.ends_with("tuning") ? links::LinkSet::kTuning : links::LinkSet::kValidation;
    } else if (text.starts_with("--traces=")) {
      options.traces = text.substr(text.find('=') + 1);
    } else if (std::ranges::none_of(links::kOptions, matches)) {
      options.link_specs.push_back(text);
    }
  }
  if (options.route > 4 || (options.messages + options.stream > 0 && options.route < 2) ||
      (options.greedy > 0 && options.route != 1)) {
    std::fputs("this workload cannot use this route (see --help)\n", stderr);
    return 2;
  }
  if (options.link_set) return links::run_score(options);
  return options.schedules > 0 ? links::run_schedules(options) : links::run_links(options);
}

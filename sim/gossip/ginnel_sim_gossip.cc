// ginnel-sim-gossip: runs deterministic gossip experiments and prints one CSV row per run.
#include <algorithm>
#include <charconv>
#include <cstdio>
#include <string_view>

#include "sim/gossip/lifeguard.h"
#include "sim/gossip/scale.h"
#include "sim/gossip/spread.h"

namespace ginnel::sim {
namespace {

constexpr char kUsage[] =
    "usage: ginnel-sim-gossip interval|threshold|scale|spread [--seed=N] [--runs=N] "
    "[--members=N,…]\n"
    "         [--part=SWIM|LHA-Probe|LHA-Suspicion|Buddy|Lifeguard] [--rules=memberlist|paper]\n"
    "         [--silence=blocked|stalled] [--concurrent=C,…] [--silent=MS,…] [--between=MS,…]\n"
    "         [--killed=N] [--quiet=SECONDS] [--partition=SECONDS]\n"
    "         [--keys=N] [--changes=N] [--loss=PERCENT]\n\n"
    "  interval, threshold  experiments from the Lifeguard paper (default: all parts)\n"
    "  scale                joins, idle traffic, failure detection and partition recovery\n"
    "  spread               propagation of shared data and anti-entropy overhead\n\n"
    "Output starts with a header row. Times are in milliseconds; lists are space-separated.\n";

using List = std::vector<std::uint32_t>;

struct Arguments {
  std::string_view experiment;
  List seed{1}, runs{1}, members{}, concurrent{16}, anomaly_duration{8192, 32768},
      anomaly_interval{64};
  List killed{10}, idle_time{120}, partition{0}, keys{10'000}, changes{20}, loss{0};
  std::vector<LifeguardPart> parts;
  LifeguardRules rules = LifeguardRules::kMemberlist;
  AnomalyKind silence = AnomalyKind::kBlocked;
};

bool parse_list_flag(std::string_view text, std::string_view prefix, List& out) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  out.clear();
  while (true) {
    std::uint32_t number = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
    if (read.ec != std::errc()) return false;
    out.push_back(number);
    text.remove_prefix(static_cast<std::size_t>(read.ptr - text.data()));
    if (text.empty()) return true;
    if (text[0] != ',') return false;
    text.remove_prefix(1);
  }
}

std::vector<LifeguardPart> all_parts() {
  std::vector<LifeguardPart> out;
  for (std::size_t p = 0; p < static_cast<std::size_t>(LifeguardPart::kCount); ++p) {
    out.push_back(static_cast<LifeguardPart>(p));
  }
  return out;
}

bool parse_enum_flag(std::string_view text, Arguments& out) {
  constexpr std::string_view kPart = "--part=";
  if (text == "--rules=memberlist") {
    out.rules = LifeguardRules::kMemberlist;
    return true;
  }
  if (text == "--rules=paper") {
    out.rules = LifeguardRules::kPaper;
    return true;
  }
  if (text == "--silence=blocked") {
    out.silence = AnomalyKind::kBlocked;
    return true;
  }
  if (text == "--silence=stalled") {
    out.silence = AnomalyKind::kStalled;
    return true;
  }
  if (!text.starts_with(kPart)) return false;
  for (const LifeguardPart part : all_parts()) {
    if (name_of(part) != text.substr(kPart.size())) continue;
    out.parts.push_back(part);
    return true;
  }
  return false;
}

bool is_valid(const Arguments& a) {
  const auto positive = [](const List& list) { return std::ranges::min(list) > 0; };
  return positive(a.runs) && positive(a.members) && positive(a.anomaly_duration) &&
         positive(a.anomaly_interval) && positive(a.idle_time) &&
         std::ranges::max(a.concurrent) < std::ranges::min(a.members) &&
         a.killed[0] < std::ranges::min(a.members);
}

std::optional<Arguments> parse(int argc, char** argv) {
  if (argc < 2) return std::nullopt;
  Arguments out;
  out.experiment = argv[1];
  constexpr std::string_view kExperiments[] = {"interval", "threshold", "scale", "spread"};
  if (std::ranges::find(kExperiments, out.experiment) == std::end(kExperiments))
    return std::nullopt;
  const bool large = out.experiment == "scale" || out.experiment == "spread";
  out.members = {large ? 1000u : 128u};
  for (int i = 2; i < argc; ++i) {
    const std::string_view text = argv[i];
    const bool known = parse_list_flag(text, "--seed=", out.seed) ||
                       parse_list_flag(text, "--runs=", out.runs) ||
                       parse_list_flag(text, "--members=", out.members) ||
                       parse_list_flag(text, "--concurrent=", out.concurrent) ||
                       parse_list_flag(text, "--silent=", out.anomaly_duration) ||
                       parse_list_flag(text, "--between=", out.anomaly_interval) ||
                       parse_list_flag(text, "--killed=", out.killed) ||
                       parse_list_flag(text, "--quiet=", out.idle_time) ||
                       parse_list_flag(text, "--partition=", out.partition) ||
                       parse_list_flag(text, "--keys=", out.keys) ||
                       parse_list_flag(text, "--changes=", out.changes) ||
                       parse_list_flag(text, "--loss=", out.loss) || parse_enum_flag(text, out);
    if (!known) return std::nullopt;
  }
  if (out.parts.empty()) out.parts = all_parts();
  return is_valid(out) ? std::optional(std::move(out)) : std::nullopt;
}

using Count = unsigned long long;  // for %llu

double milliseconds(Nanoseconds d) { return std::chrono::duration<double, std::milli>(d).count(); }

std::string format_times(std::vector<Nanoseconds> times) {
  std::ranges::sort(times);
  std::string out;
  for (const Nanoseconds time : times) {
    if (!out.empty()) out += ' ';
    out += std::to_string(static_cast<long long>(milliseconds(time) + 0.5));
  }
  return out;
}

void print_traffic(const GossipTraffic& t) {
  std::printf("%llu,%llu,%llu,%llu", static_cast<Count>(t.datagrams),
              static_cast<Count>(t.datagram_bytes), static_cast<Count>(t.streams),
              static_cast<Count>(t.stream_bytes));
}

// Prints a row for every combination of parameters and seed.
template <class PrintColumns>
void print_lifeguard(const Arguments& a, const char* columns, PrintColumns&& print_columns) {
  std::printf("rules,silence,part,members,concurrent,silent,between,seed,%s\n", columns);
  const auto row = [&](const LifeguardOptions& o) {
    std::printf("%s,%s,%s,%u,%u,%.0f,%.0f,%llu,",
                o.rules == LifeguardRules::kPaper ? "paper" : "memberlist",
                o.anomaly == AnomalyKind::kBlocked ? "blocked" : "stalled",
                std::string(name_of(o.part)).c_str(), o.members, o.concurrent,
                milliseconds(o.anomaly_duration), milliseconds(o.anomaly_interval),
                static_cast<Count>(o.seed));
    print_columns(o);
    std::printf("\n");
    std::fflush(stdout);
  };
  for (const LifeguardPart part : a.parts) {
    for (const std::uint32_t c : a.concurrent) {
      for (const std::uint32_t d : a.anomaly_duration) {
        for (const std::uint32_t i : a.anomaly_interval) {
          for (std::uint32_t run = 0; run < a.runs[0]; ++run) {
            row({.seed = a.seed[0] + run,
                 .members = a.members[0],
                 .part = part,
                 .rules = a.rules,
                 .anomaly = a.silence,
                 .concurrent = c,
                 .anomaly_duration = std::chrono::milliseconds(d),
                 .anomaly_interval = std::chrono::milliseconds(i)});
          }
        }
      }
    }
  }
}

void print_interval(const Arguments& a) {
  print_lifeguard(a,
                  "false_positives,false_positives_at_healthy,suspicions,seconds,datagrams,"
                  "datagram_bytes,streams,stream_bytes",
                  [](const LifeguardOptions& o) {
                    const IntervalResult r = run_interval(o);
                    std::printf("%llu,%llu,%llu,%.0f,", static_cast<Count>(r.false_positives),
                                static_cast<Count>(r.false_positives_at_healthy),
                                static_cast<Count>(r.suspicions), milliseconds(o.duration) / 1000);
                    print_traffic(r.traffic);
                  });
}

void print_threshold(const Arguments& a) {
  print_lifeguard(a, "missed,first,all", [](const LifeguardOptions& o) {
    const ThresholdResult r = run_threshold(o);
    std::printf("%u,%s,%s", r.missed, format_times(r.first_detection).c_str(),
                format_times(r.full_dissemination).c_str());
  });
}

void print_scale(const Arguments& a) {
  std::printf(
      "members,seed,joined,newcomer,quiet,datagrams,datagram_bytes,streams,stream_bytes,first,all,"
      "false_positives,partition,healed\n");
  for (const std::uint32_t members : a.members) {
    for (std::uint32_t run = 0; run < a.runs[0]; ++run) {
      const ScaleOptions options{.seed = a.seed[0] + run,
                                 .members = members,
                                 .idle_time = std::chrono::seconds(a.idle_time[0]),
                                 .killed = a.killed[0],
                                 .partition = std::chrono::seconds(a.partition[0])};
      const ScaleResult r = run_scale(options);
      const auto or_never = [](std::optional<Nanoseconds> d) {
        return d ? format_times({*d}) : std::string("never");
      };
      std::printf("%u,%llu,%s,%s,%u,", members, static_cast<Count>(options.seed),
                  or_never(r.initial_convergence).c_str(), or_never(r.join_convergence).c_str(),
                  a.idle_time[0]);
      print_traffic(r.idle);
      std::printf(",%s,%s,%llu,%u,%s\n", format_times(r.first_detection).c_str(),
                  format_times(r.full_dissemination).c_str(), static_cast<Count>(r.false_positives),
                  a.partition[0],
                  options.partition == 0ns ? "" : or_never(r.partition_recovery).c_str());
      std::fflush(stdout);
    }
  }
}

double median(std::vector<double> list) {
  if (list.empty()) return 0;
  std::ranges::sort(list);
  return list[list.size() / 2];
}

double worst(const std::vector<double>& list) {
  return list.empty() ? 0 : *std::ranges::max_element(list);
}

void print_spread(const Arguments& a) {
  std::printf(
      "| members | keys | loss | initial sync | rounds to 99 %%: median | worst | to all: median | "
      "worst | missed by rumor | bytes per idle exchange | exchanges/s | mismatches |\n"
      "|---|---|---|---|---|---|---|---|---|---|---|---|\n");
  for (const std::uint32_t members : a.members) {
    const SpreadResult r = run_spread({.seed = a.seed[0],
                                       .members = members,
                                       .keys = a.keys[0],
                                       .loss = a.loss[0] / 100.0,
                                       .changes = a.changes[0]});
    std::printf(
        "| %u | %u | %u %% | %s | %.2f | %.2f | %.2f | %.2f | %u of %llu "
        "| %.1f | %.3f | %llu |\n",
        members, a.keys[0], a.loss[0], r.initial_sync_complete ? "yes" : "no", median(r.rounds_p99),
        worst(r.rounds_p99), median(r.rounds_all), worst(r.rounds_all), r.missed_by_rumor,
        static_cast<unsigned long long>(a.changes[0]) * members, r.bytes_per_exchange,
        r.exchanges_per_second, static_cast<unsigned long long>(r.digest_mismatches));
    std::fflush(stdout);
  }
}

}  // namespace
}  // namespace ginnel::sim

int main(int argc, char** argv) {
  const auto arguments = ginnel::sim::parse(argc, argv);
  if (!arguments) {
    std::fputs(ginnel::sim::kUsage, stderr);
    return 2;
  }
  if (arguments->experiment == "interval") {
    ginnel::sim::print_interval(*arguments);
  } else if (arguments->experiment == "threshold") {
    ginnel::sim::print_threshold(*arguments);
  } else if (arguments->experiment == "spread") {
    ginnel::sim::print_spread(*arguments);
  } else {
    ginnel::sim::print_scale(*arguments);
  }
  return 0;
}

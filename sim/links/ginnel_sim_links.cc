// ginnel-sim-links: what goes through a tunnel with repair on bad links, in virtual time.
#include <algorithm>
#include <cstdio>

#include "sim/links/schedule.h"
#include "sim/links/trial.h"
#include "sim/node_schedule.h"
#include "sim/number_argument.h"

namespace ginnel::sim::links {
namespace {

// Round trip in ms / Mb/s / loss in %, or a word. Any three numbers may be given as an argument.
constexpr std::string_view kRows[] = {
    "20/100/1",  "100/100/0", "100/100/1", "100/100/5", "200/100/1", "200/100/10", "20/20/3",
    "100/20/3",  "200/20/5",  "200/20/10", "200/20/0",  "100/20/30", "bursts",     "policer",
    "satellite", "jitter",    "reorder",   "falling",   "pauses"};

std::optional<BadLinkConfig> link_of(std::string_view row) {
  using Link = BadLinkConfig;
  if (row == "bursts") return Link{.rate = 2.5e6, .burst_enter = 0.005, .burst_leave = 0.2};
  if (row == "policer") return Link{.delay = 25ms, .policer = 2.5e6};
  if (row == "satellite")
    return Link{.delay = 150ms, .loss_at_rate = {{1.25e6, 0}, {5e6, 0.014}, {12.5e6, 0.1}}};
  if (row == "jitter") return Link{.rate = 2.5e6, .jitter = 50ms, .keeps_order = true, .loss = 0.1};
  if (row == "reorder") return Link{.rate = 2.5e6, .jitter = 20ms, .loss = 0.03};
  if (row == "pauses")
    return Link{.rate = 2.5e6, .delay = 20ms, .pause = 100ms, .pause_each = 500ms, .loss = 0.01};
  // To a tenth, when the measurement begins.
  if (row == "falling") return Link{.rate = 3.75e6, .queue = 500ms, .loss = 0.01};
  int trip = 0;
  double mbits = 0, loss = 0;
  if (std::sscanf(std::string(row).c_str(), "%d/%lf/%lf", &trip, &mbits, &loss) != 3) return {};
  return Link{.rate = mbits * 125'000, .delay = trip * 500us, .loss = loss / 100};
}

struct Options {
  std::uint64_t seed = 1;
  std::uint64_t seconds = 10;
  std::uint64_t warm = 4;
  std::uint64_t verbose = 0;
  std::uint64_t tunnel = 1;
  std::uint64_t greedy = 0;
  std::uint64_t pings = 0;
  std::uint64_t rival = 0;
  std::uint64_t rival_starts = 0;
  std::uint64_t rival_tunnels = 1;
  std::uint64_t queue = 0;
  std::uint64_t lane = 0;
  std::uint64_t bulk = 1;
  std::uint64_t late = 0;
  std::uint64_t window = 4;
  std::uint64_t starts = 0;
  std::uint64_t schedules = 0;
  std::uint64_t nodes = 0;
  std::uint64_t tcp = 0;
  std::vector<std::string_view> rows;
};

struct Option {
  const char* prefix;
  std::uint64_t Options::* value;
  const char* meaning;
};

constexpr Option kOptions[] = {
    {"--seed=", &Options::seed, "of all that is random"},
    {"--seconds=", &Options::seconds, "that are measured"},
    {"--warm=", &Options::warm, "seconds before those"},
    {"--verbose=", &Options::verbose, "a line every so many ms"},
    {"--tunnel=", &Options::tunnel, "0: the bare link"},
    {"--starts=", &Options::starts, "the tunnel, after so many seconds"},
    {"--bulk=", &Options::bulk, "1: a transfer by TCP"},
    {"--window=", &Options::window, "of that TCP, in MB"},
    {"--greedy=", &Options::greedy, "1: a sender that always has data, in its place"},
    {"--lane=", &Options::lane, "1: a stream without repair, in its place"},
    {"--pings=", &Options::pings, "1: small messages, too"},
    {"--rival=", &Options::rival, "1: cubic, 2: bbr, 3: other tunnels, 4: a stream without repair"},
    {"--rival-starts=", &Options::rival_starts, "after so many ms"},
    {"--rival-tunnels=", &Options::rival_tunnels, "how many"},
    {"--queue=", &Options::queue, "in ms; 0: that of the link"},
    {"--late=", &Options::late, "hosts are up to so many ms late"},
    {"--schedules=", &Options::schedules, "so many random links instead, from the seed on"},
    {"--nodes=", &Options::nodes, "1: these are for whole nodes"},
    {"--tcp=", &Options::tcp, "1: or for TCP in the tunnel"},
};

int print_help() {
  std::puts("ginnel-sim-links [OPTION...] [LINK...]: a tunnel on bad links, in virtual time\n");
  for (const Option& option : kOptions) {
    const std::string with_default = option.prefix + std::to_string(Options{}.*option.value);
    std::printf("  %-18s %s\n", with_default.c_str(), option.meaning);
  }
  std::puts(
      "\nA link is round trip in ms / Mbit/s / loss in %, or a word. Without any, these run:");
  for (const std::string_view row : kRows) std::printf("  %s\n", std::string(row).c_str());
  return 0;
}

// What the tunnel's packets were, of each end.
void print_packets(const char* name, const TunnelEnd& from, const TunnelEnd& to) {
  const repair::Sender::Figures& s = from.sender.figures();
  const repair::Receiver::Figures& r = to.receiver.figures();
  const auto n = [](std::uint64_t count) { return static_cast<unsigned long long>(count); };
  std::printf(
      "  %s: %llu packets, %llu lost, %llu repeated, %llu copied, %llu coded, %llu saved, %llu "
      "given "
      "up, %llu marked, %llu dropped, %llu receipts back | %llu came twice, %llu waited, %llu "
      "recovered, %llu holes, %llu dropped\n",
      name, n(s.packets), n(s.lost), n(s.repeated), n(s.copied), n(s.coded), n(s.saved),
      n(s.given_up), n(s.marked), n(s.dropped), n(to.receipts), n(r.duplicates), n(r.waited),
      n(r.recovered), n(r.holes), n(r.dropped));
}

void run(std::string_view name, const TrialConfig& config, const Options& options) {
  BadLinkConfig link = config.link;
  if (name == "falling") link.rate /= 10;
  const double loss = link.loss + link.burst_enter / (link.burst_enter + link.burst_leave);
  const double limit = (link.policer > 0 ? link.policer : link.rate) * 8e-6 * (1 - loss) * 0.962;
  Trial trial(config);
  std::uint64_t warm = 0;
  std::uint64_t wire = 0;
  std::uint64_t rival_warm = 0;
  std::ptrdiff_t pings = 0;
  BadLink::Counts before_all;
  for (std::uint64_t s = 0; s < options.warm + options.seconds; ++s) {
    if (s == options.warm) {
      trial.there.link.set(link);
      pings = std::ssize(trial.pings());
      before_all = trial.there.link.counts;
      warm = trial.arrived_bytes(), wire = trial.wire_bytes(), rival_warm = trial.rival_bytes();
    }
    trial.run(1s);
  }
  if (options.verbose > 0) {
    print_packets("there", trial.near, trial.far);
    print_packets("back", trial.far, trial.near);
  }
  const double got = mbits_of(trial.arrived_bytes() - warm, static_cast<double>(options.seconds));
  const double cost = static_cast<double>(trial.wire_bytes() - wire) /
                      static_cast<double>(trial.arrived_bytes() - warm);
  BadLink::Counts counts = trial.there.link.counts;
  counts.packets -= before_all.packets;
  counts.lost -= before_all.lost;
  counts.queue_drops -= before_all.queue_drops;
  counts.policer_drops -= before_all.policer_drops;
  const auto share = [&](std::uint64_t drops) {
    return 100. * static_cast<double>(drops) / static_cast<double>(counts.packets);
  };
  std::printf(
      "%-12.*s %6.2f Mb/s %5.3f | extra %6.3f | drops: queue %5.2f %%, lost %5.2f %%, policer "
      "%5.2f %%",
      static_cast<int>(name.size()), name.data(), got, got / limit, cost - 1.039 / (1 - loss),
      share(counts.queue_drops), share(counts.lost), share(counts.policer_drops));
  if (config.rival != Rival::kNone) {
    const double rival =
        mbits_of(trial.rival_bytes() - rival_warm, static_cast<double>(options.seconds));
    std::printf(" | rival %6.2f, share %.2f", rival, got / (got + rival));
  }
  if (config.pings) {
    const std::vector<double> times(trial.pings().begin() + pings, trial.pings().end());
    std::printf(" | ping %3.0f/%3.0f/%4.0f ms", quantile(times, 0.5), quantile(times, 0.99),
                quantile(times, 1));
  }
  std::printf("\n");
  std::fflush(stdout);
}

TrialConfig config_of(const Options& options, const BadLinkConfig& link) {
  return {.link = link,
          .load = options.lane > 0     ? Load::kLane
                  : options.greedy > 0 ? Load::kGreedy
                  : options.bulk > 0   ? Load::kTcp
                                       : Load::kNone,
          .pings = options.pings > 0,
          .rival = static_cast<Rival>(options.rival),
          .rival_starts = 1ms * static_cast<int>(options.rival_starts),
          .rival_tunnels = static_cast<int>(options.rival_tunnels),
          .tunnel_starts = 1s * (options.tunnel == 0 ? 3600 : static_cast<int>(options.starts)),
          .lateness = 1ms * static_cast<int>(options.late),
          .tcp_window = 1e6 * static_cast<double>(options.window),
          .seed = options.seed,
          .prints_each = 1ms * static_cast<int>(options.verbose)};
}

int run_rows(Options options) {
  if (options.rows.empty()) options.rows.assign(std::begin(kRows), std::end(kRows));
  for (const std::string_view row : options.rows) {
    auto link = link_of(row);
    if (!link) {
      std::fprintf(stderr, "no such option or link: %s (see --help)\n", std::string(row).c_str());
      return 2;
    }
    if (options.queue > 0) link->queue = 1ms * static_cast<int>(options.queue);
    run(row, config_of(options, *link), options);
  }
  return 0;
}

int run_schedules(const Options& options) {
  if (!options.rows.empty()) {
    std::fprintf(stderr, "%s is no option of schedules\n", std::string(options.rows[0]).c_str());
    return 2;
  }
  int failed = 0;
  for (std::uint64_t seed = options.seed; seed < options.seed + options.schedules; ++seed) {
    const Nanoseconds each = 1ms * static_cast<int>(options.verbose);
    const std::string wrong = options.nodes > 0 ? run_node_schedule(seed, each)
                              : options.tcp > 0 ? run_tcp_schedule(seed, each)
                                                : run_schedule(seed, each);
    if (!wrong.empty()) std::printf("%s\n", wrong.c_str());
    std::fflush(stdout);
    failed += !wrong.empty();
  }
  std::printf("%d schedules, %d failed\n", static_cast<int>(options.schedules), failed);
  return failed > 0 ? 1 : 0;
}

}  // namespace
}  // namespace ginnel::sim::links

int main(int count, char** texts) {
  using namespace ginnel::sim;
  links::Options options;
  for (int i = 1; i < count; ++i) {
    const std::string_view text = texts[i];
    if (text == "--help") return links::print_help();
    const auto takes = [&](const links::Option& option) {
      return take_number(text, option.prefix, options.*option.value);
    };
    if (std::ranges::none_of(links::kOptions, takes)) options.rows.push_back(text);
  }
  return options.schedules > 0 ? links::run_schedules(options) : links::run_rows(options);
}

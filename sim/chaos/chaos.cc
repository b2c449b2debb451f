// Phases of a run:
//
// 1. Create the hubs, sites and peers, enrolling one node at a time.
// 2. Run traffic and faults for one round.
// 3. Pause the faults. A message, a request and a stream must succeed between every pair of nodes.
//    Repeat from step 2.
// 4. Stop the traffic and collect violations from the checkers.
#include "sim/chaos/chaos.h"

#include <algorithm>
#include <numeric>

#include "node/messaging/messaging.h"
#include "sim/chaos/fault_injector.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kNodesMin = 5;
constexpr std::size_t kNodesMax = 12;
constexpr std::size_t kHubsMax = 3;
// Time allowed for full recovery after the last fault.
constexpr Nanoseconds kLivenessTimeout = 5s;
// Fault-free time between rounds.
constexpr Nanoseconds kRecoveryPeriod = 15s;
constexpr Nanoseconds kFallbackFaultWindow = 10s;  // at the end of each minute
// Time allowed for queued messages after the traffic stops.
constexpr Nanoseconds kDrainTime = 25s;
// Some runs rekey six times as often as WireGuard's default.
constexpr double kFastRekeyProbability = 0.25;
constexpr Nanoseconds kFastRekey = 20s;
// Time allowed for gossip to recover. Dead members are retried within a minute, after which the
// update has to propagate.
constexpr Nanoseconds kGossipRecoveryTimeout = 3min;
constexpr Nanoseconds kJoinTimeout = 30s;
constexpr Nanoseconds kStep = 10ms;  // polling interval
// Candidates for the send interval, of which the seed picks one. The list favors light traffic,
// which is four times cheaper to simulate.
constexpr std::array kGaps = {Nanoseconds(3s), Nanoseconds(15s), Nanoseconds(15s), Nanoseconds(60s),
                              Nanoseconds(60s)};
constexpr std::size_t kFaultsReported = 10;

constexpr std::array kKinds = {NatKind::kOpen,       NatKind::kFirewall,       NatKind::kFullcone,
                               NatKind::kRestricted, NatKind::kPortrestricted, NatKind::kLinuxclash,
                               NatKind::kSymmetric,  NatKind::kSymseq,         NatKind::kCgnat,
                               NatKind::kCgnatsym,   NatKind::kSamelan,        NatKind::kSamelanhp,
                               NatKind::kCgnatpair};

TrafficOptions traffic_options(const ChaosOptions& options, World& world) {
  const Nanoseconds chosen = kGaps[world.fork("gap").below(kGaps.size())];
  TrafficOptions out;
  out.gap_max = options.gap_max > 0ns ? options.gap_max : chosen;
  out.gap_min = out.gap_max / 10;
  return out;
}

// Checks that session counts and queued bytes stay bounded.
class BoundChecker : public Checker {
 public:
  explicit BoundChecker(Network& network) : network_(network) {}
  void on_step(const World& world) override {
    if (world.now() < next_) return;
    next_ = world.now() + 1s;
    for (const MachineId id : network_.nodes()) {
      const node::Node* node = network_.node(id);
      if (!node) continue;
      const std::string& name = world.machine(id).name();
      if (node->sessions().count() > 2 * network_.nodes().size())
        report_violation("too many sessions: " + name);
      if (node->messages().outstanding() > node::kNodeBudgetBytes)
        report_violation("send queue over budget: " + name);
    }
  }

 private:
  Network& network_;
  Instant next_{};
};

class Chaos {
 public:
  explicit Chaos(const ChaosOptions& options)
      : options_(options),
        world_({.seed = options.seed,
                .trace_entries = options.trace_lines,
                .report_lines = options.trace_lines}),
        rng_(world_.fork("chaos")),
        sites_(world_),
        traffic_(world_, traffic_options(options, world_)),
        network_(world_, traffic_, options.dataplane_ratio),
        bounds_(network_),
        faults_(world_),
        takeovers_(world_, network_, faults_.plan()) {
    world_.watch(bounds_);
    traffic_.set_takeovers(takeovers_);
    if (world_.fork("rekey").chance(kFastRekeyProbability)) network_.set_rekey_after(kFastRekey);
    // Half of the seeds enable gossip, which must not affect sessions or paths.
    if (world_.fork("gossip").chance(0.5)) network_.set_gossip(swim::Config::lan());
    if (options.watch_limit >= 0 || options.seed % 2 == 0)
      network_.set_watch_limit(static_cast<std::uint32_t>(std::max(options.watch_limit, 0)));
  }

  ChaosResult run();

 private:
  bool build();
  bool add_hubs();
  bool add_peers(std::size_t count);
  LinkPair random_access_link();
  void inject_faults(int minutes);
  void inject_fallback_fault();
  void check_recovery();
  void finish();
  void report_faults();
  void collect_result();

  ChaosOptions options_;
  World world_;
  Rng rng_;
  SiteBuilder sites_;
  Traffic traffic_;
  Network network_;
  BoundChecker bounds_;
  FaultInjector faults_;
  TakeoverMonitor takeovers_;
  ChaosResult result_;
  std::vector<std::string> problems_;
};

LinkPair Chaos::random_access_link() {
  LinkConfig config{.delay = rng_.between(1ms, 60ms), .jitter = rng_.between(0ns, 4ms)};
  if (rng_.chance(0.5)) config.loss = 0.02 * rng_.uniform();
  if (rng_.chance(0.3)) config.reorder = 0.02 * rng_.uniform();
  if (rng_.chance(0.3)) config.duplicate = 0.02 * rng_.uniform();
  return symmetric_link(config);
}

bool Chaos::add_hubs() {
  const std::size_t hubs = 1 + rng_.below(kHubsMax);
  for (std::size_t i = 0; i < hubs; ++i) {
    const Site site = sites_.add_site(NatKind::kOpen, {.wan = random_access_link()});
    const MachineId id = network_.add_hub("hub" + std::to_string(i + 1), sites_, site);
    if (!network_.wait(kJoinTimeout, [&] { return network_.node(id) != nullptr; })) return false;
  }
  return true;
}

bool Chaos::add_peers(std::size_t count) {
  Site site;
  std::size_t free_slots = 0;  // at the current site
  std::size_t home = 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (free_slots == 0) {
      const NatKind kind = kKinds[rng_.below(kKinds.size())];
      site = sites_.add_site(kind, {.wan = random_access_link()});
      free_slots =
          kind == NatKind::kSamelan || kind == NatKind::kSamelanhp || kind == NatKind::kCgnatpair
              ? 2
              : 1;
      home = 0;
    }
    --free_slots;
    const std::string name = "peer" + std::to_string(i + 1);
    const Placement placement{.home = site.kind == NatKind::kCgnatpair ? home++ : 0};
    const MachineId id = network_.add_peer(name, sites_, site, placement);
    if (!network_.wait(kJoinTimeout, [&] { return network_.node(id) != nullptr; })) return false;
  }
  return true;
}

bool Chaos::build() {
  // Favor small networks, since the cost is quadratic in the node count.
  const std::size_t range = kNodesMax - kNodesMin + 1;
  const std::size_t nodes = kNodesMin + std::min(rng_.below(range), rng_.below(range));
  if (!add_hubs() || !add_peers(nodes - network_.hubs().size())) {
    problems_.push_back("a node could not join");
    return false;
  }
  if (!network_.wait(kJoinTimeout, [&] { return network_.all_peers_online(); }, kStep)) {
    problems_.push_back("peer discovery did not converge before the first fault");
    return false;
  }
  return true;
}

void Chaos::inject_faults(int minutes) {
  const Instant start = world_.now();
  const FaultPlanOptions plan{.start = start,
                              .stop = start + std::chrono::minutes(minutes),
                              .per_minute = options_.faults_per_minute};
  faults_.add(
      make_fault_plan(plan, collect_fault_targets(world_, network_.hubs()), world_.fork("faults")));
  while (world_.now() < plan.stop && !world_.failed()) {
    const std::uint64_t before = faults_.applied_total();
    world_.run_for(1min - kFallbackFaultWindow);
    if (faults_.applied_total() == before) inject_fallback_fault();
    world_.run_for(kFallbackFaultWindow);
    if (faults_.applied_total() == before) ++result_.fault_free_minutes;
  }
}

// Injects a partition, which always takes effect. Used when every fault in this minute hit a target
// that was already down.
void Chaos::inject_fallback_fault() {
  FaultPlanOptions plan{.start = world_.now(),
                        .stop = world_.now() + kFallbackFaultWindow,
                        .per_minute = 1min / kFallbackFaultWindow};
  plan.weights.fill(0);
  plan.weights[static_cast<std::size_t>(FaultKind::kPartition)] = 1;
  faults_.add(
      make_fault_plan(plan, collect_fault_targets(world_, network_.hubs()), world_.fork("still")));
}

void Chaos::check_recovery() {
  const Instant start = world_.now();
  traffic_.start_liveness_check(kLivenessTimeout);
  const auto has_recovered = [&] {
    return traffic_.liveness_confirmed() && network_.all_peers_online();
  };
  const bool alive = network_.wait(kLivenessTimeout, has_recovered, kStep);
  result_.recoveries.push_back(world_.now() - start);
  if (!alive) {
    for (std::string& text : traffic_.pending_probes()) problems_.push_back(std::move(text));
    if (!network_.all_peers_online()) problems_.push_back("peer discovery did not reconverge");
  }
  world_.run_until(start + kRecoveryPeriod);
}

void Chaos::finish() {
  traffic_.stop();
  world_.run_for(kDrainTime);
  network_.watch_all();
  if (!network_.wait(kGossipRecoveryTimeout, [&] { return network_.gossip_converged(); }, kStep)) {
    problems_.push_back("gossip membership did not reconverge");
  }
}

// Appends the most recently started faults to the report.
void Chaos::report_faults() {
  std::vector<Fault> started = faults_.plan();
  std::erase_if(started, [&](const Fault& fault) { return fault.at > world_.now(); });
  const std::size_t first = started.size() - std::min(started.size(), kFaultsReported);
  for (std::size_t i = first; i < started.size(); ++i) {
    result_.report += "fault " + started[i].describe() + "\n";
  }
}

void Chaos::collect_result() {
  // Skip the final checks if the run was aborted: messages may still be in flight.
  const bool ok = problems_.empty() && !world_.failed() && world_.finish();
  result_.hubs = network_.hubs().size();
  result_.nodes = network_.nodes().size();
  result_.traffic = traffic_.counts();
  result_.streams = traffic_.streams();
  result_.simulated = world_.now() - Instant{};
  result_.events = world_.events();
  result_.hash = world_.trace().hash();
  for (std::size_t i = 0; i < kFaultKinds; ++i) result_.faults[i] = faults_.applied(FaultKind(i));
  if (ok) return;
  for (const std::string& text : problems_) result_.report += "violated: " + text + "\n";
  report_faults();
  result_.report += world_.failure_report("");
}

ChaosResult Chaos::run() {
  if (build()) {
    traffic_.start(network_);
    for (int left = options_.minutes; left > 0 && problems_.empty() && !world_.failed();
         left -= options_.round_minutes) {
      inject_faults(std::min(left, options_.round_minutes));
      if (!world_.failed()) check_recovery();
    }
    if (!world_.failed()) finish();
  }
  collect_result();
  return std::move(result_);
}

}  // namespace

std::uint64_t ChaosResult::faults_total() const {
  return std::accumulate(faults.begin(), faults.end(), std::uint64_t{0});
}

ChaosResult run_chaos(const ChaosOptions& options) { return Chaos(options).run(); }

}  // namespace ginnel::sim

// The flow of a run:
//
//   1. build   hubs, sites, peers; everybody joins by token, one after the other
//   2. rage    traffic and faults for a round
//   3. calm    traffic continues without faults: a message, a request and a stream must succeed
//              between every two nodes; then the next round
//   4. judge   traffic stops; the checkers report, and every node must know every other one
#include "sim/chaos.h"

#include <algorithm>
#include <numeric>

#include "sim/fault_injector.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kNodesMin = 5;
constexpr std::size_t kNodesMax = 12;
constexpr std::size_t kHubsMax = 3;
// After the faults are over, everything must work again within this time.
constexpr Nanoseconds kLiveness = 5s;
// The time without faults before the next round.
constexpr Nanoseconds kCalm = 15s;
constexpr Nanoseconds kMakeUpTime = 10s;  // at the end of a minute in which nothing went wrong yet
// Messages that still wait when the traffic stops get this much time.
constexpr Nanoseconds kLastWords = 25s;
// Some networks renew their keys six times as often as WireGuard does.
constexpr double kFastRekeyShare = 0.25;
constexpr Nanoseconds kFastRekey = 20s;
// A member that was declared dead is contacted again within a minute; then the news must spread.
constexpr Nanoseconds kGossipHeals = 3min;
constexpr Nanoseconds kJoinTime = 30s;
constexpr Nanoseconds kStep = 10ms;  // the precision of these measurements
// A seed chooses one of these. Most are quiet: an hour with a busy network costs as much as four
// quiet ones.
constexpr std::array kGaps = {Nanoseconds(3s), Nanoseconds(15s), Nanoseconds(15s), Nanoseconds(60s),
                              Nanoseconds(60s)};
constexpr std::size_t kFaultsTold = 10;  // the last faults that a failed run reports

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

// Checks that the nodes never hold more than this, whatever happens.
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
        violated("too many sessions: " + name);
      if (node->messages().outstanding() > node::kNodeBudgetBytes)
        violated("too much waits: " + name);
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
        places_(world_),
        traffic_(world_, traffic_options(options, world_)),
        network_(world_, traffic_, options.planes),
        bounds_(network_),
        faults_(world_) {
    world_.watch(bounds_);
    if (world_.fork("rekey").chance(kFastRekeyShare)) network_.set_rekey_after(kFastRekey);
    // Half of the seeds use gossip. It must not affect sessions and paths, so everything must hold
    // with and without it.
    if (world_.fork("gossip").chance(0.5)) network_.set_gossip(swim::Config::lan());
  }

  ChaosResult run();

 private:
  bool build();
  bool add_hubs();
  bool add_peers(std::size_t count);
  LinkPair wire();
  void rage(int minutes);
  void make_up_for_stillness();
  void calm();
  void finish();
  void tell_faults();
  void judge();

  ChaosOptions options_;
  World world_;
  Rng rng_;
  Places places_;
  Traffic traffic_;
  Network network_;
  BoundChecker bounds_;
  FaultInjector faults_;
  ChaosResult result_;
  std::vector<std::string> problems_;
};

// The properties of an access line: near or far, clean or lossy.
LinkPair Chaos::wire() {
  LinkConfig config{.delay = rng_.between(1ms, 60ms), .jitter = rng_.between(0ns, 4ms)};
  if (rng_.chance(0.5)) config.loss = 0.02 * rng_.uniform();
  if (rng_.chance(0.3)) config.reorder = 0.02 * rng_.uniform();
  if (rng_.chance(0.3)) config.duplicate = 0.02 * rng_.uniform();
  return both(config);
}

bool Chaos::add_hubs() {
  const std::size_t hubs = 1 + rng_.below(kHubsMax);
  for (std::size_t i = 0; i < hubs; ++i) {
    const Site site = places_.add_site(NatKind::kOpen, {.wan = wire()});
    const MachineId id = network_.add_hub("hub" + std::to_string(i + 1), places_, site);
    if (!network_.wait(kJoinTime, [&] { return network_.node(id) != nullptr; })) return false;
  }
  return true;
}

bool Chaos::add_peers(std::size_t count) {
  Site site;
  std::size_t spots = 0;  // left at the site
  std::size_t home = 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (spots == 0) {
      const NatKind kind = kKinds[rng_.below(kKinds.size())];
      site = places_.add_site(kind, {.wan = wire()});
      spots =
          kind == NatKind::kSamelan || kind == NatKind::kSamelanhp || kind == NatKind::kCgnatpair
              ? 2
              : 1;
      home = 0;
    }
    --spots;
    const std::string name = "peer" + std::to_string(i + 1);
    const Spot spot{.home = site.kind == NatKind::kCgnatpair ? home++ : 0};
    const MachineId id = network_.add_peer(name, places_, site, spot);
    if (!network_.wait(kJoinTime, [&] { return network_.node(id) != nullptr; })) return false;
  }
  return true;
}

bool Chaos::build() {
  // Small networks are chosen more often than large ones: the number of pairs, and so the cost,
  // grows with the square.
  const std::size_t spread = kNodesMax - kNodesMin + 1;
  const std::size_t nodes = kNodesMin + std::min(rng_.below(spread), rng_.below(spread));
  if (!add_hubs() || !add_peers(nodes - network_.hubs().size())) {
    problems_.push_back("a node could not join");
    return false;
  }
  if (!network_.wait(kJoinTime, [&] { return network_.all_know_each_other(); }, kStep)) {
    problems_.push_back("not everybody knew everybody before the first fault");
    return false;
  }
  return true;
}

void Chaos::rage(int minutes) {
  const Instant start = world_.now();
  const FaultPlanOptions plan{.start = start,
                              .stop = start + std::chrono::minutes(minutes),
                              .per_minute = options_.faults_per_minute};
  faults_.add(make_fault_plan(plan, targets_of(world_, network_.hubs()), world_.fork("faults")));
  while (world_.now() < plan.stop && !world_.failed()) {
    const std::uint64_t before = faults_.done_total();
    world_.run_for(1min - kMakeUpTime);
    if (faults_.done_total() == before) make_up_for_stillness();
    world_.run_for(kMakeUpTime);
    if (faults_.done_total() == before) ++result_.still_minutes;
  }
}

// In this minute every fault found its target down already. A network can always be partitioned, so
// do that.
void Chaos::make_up_for_stillness() {
  FaultPlanOptions plan{
      .start = world_.now(), .stop = world_.now() + kMakeUpTime, .per_minute = 1min / kMakeUpTime};
  plan.weights.fill(0);
  plan.weights[static_cast<std::size_t>(FaultKind::kPartition)] = 1;
  faults_.add(make_fault_plan(plan, targets_of(world_, network_.hubs()), world_.fork("still")));
}

void Chaos::calm() {
  const Instant start = world_.now();
  traffic_.ask_everybody(kLiveness);
  const auto is_whole = [&] {
    return traffic_.is_everybody_answered() && network_.all_know_each_other();
  };
  const bool alive = network_.wait(kLiveness, is_whole, kStep);
  result_.recoveries.push_back(world_.now() - start);
  if (!alive) {
    for (std::string& text : traffic_.unanswered()) problems_.push_back(std::move(text));
    if (!network_.all_know_each_other()) problems_.push_back("not everybody knows everybody again");
  }
  world_.run_until(start + kCalm);
}

void Chaos::finish() {
  traffic_.stop();
  world_.run_for(kLastWords);
  if (!network_.wait(kGossipHeals, [&] { return network_.all_are_members(); }, kStep)) {
    problems_.push_back("not everybody is a member to everybody again");
  }
}

// Reports the last faults that had begun.
void Chaos::tell_faults() {
  std::vector<Fault> begun = faults_.plan();
  std::erase_if(begun, [&](const Fault& fault) { return fault.at > world_.now(); });
  const std::size_t first = begun.size() - std::min(begun.size(), kFaultsTold);
  for (std::size_t i = first; i < begun.size(); ++i) {
    result_.report += "fault " + begun[i].text() + "\n";
  }
}

void Chaos::judge() {
  // In the middle of a run, messages may still be missing.
  const bool ok = problems_.empty() && !world_.failed() && world_.finish();
  result_.hubs = network_.hubs().size();
  result_.nodes = network_.nodes().size();
  result_.traffic = traffic_.counts();
  result_.streams = traffic_.streams();
  result_.simulated = world_.now() - Instant{};
  result_.events = world_.events();
  result_.hash = world_.trace().hash();
  for (std::size_t i = 0; i < kFaultKinds; ++i) result_.faults[i] = faults_.done(FaultKind(i));
  if (ok) return;
  for (const std::string& text : problems_) result_.report += "violated: " + text + "\n";
  tell_faults();
  result_.report += world_.failure_report("");
}

ChaosResult Chaos::run() {
  if (build()) {
    traffic_.start(network_);
    for (int left = options_.minutes; left > 0 && problems_.empty() && !world_.failed();
         left -= options_.round_minutes) {
      rage(std::min(left, options_.round_minutes));
      if (!world_.failed()) calm();
    }
    if (!world_.failed()) finish();
  }
  judge();
  return std::move(result_);
}

}  // namespace

std::uint64_t ChaosResult::faults_total() const {
  return std::accumulate(faults.begin(), faults.end(), std::uint64_t{0});
}

ChaosResult run_chaos(const ChaosOptions& options) { return Chaos(options).run(); }

}  // namespace ginnel::sim

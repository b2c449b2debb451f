#include "sim/scale/hub_scale.h"

#include <algorithm>

#include "base/testing/heap.h"
#include "node/hub/registrar.h"
#include "node/reporting/status_view.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kScaleLinkDelay = 12'500us;
constexpr Nanoseconds kSettleTime = 8s;  // time for deltas and their ACKs to arrive
constexpr Nanoseconds kGossipSettleTime = 2min;
constexpr Nanoseconds kPollInterval = 50ms;
constexpr Nanoseconds kRecoveryTimeout = 60s;

struct NullWorkload final : Workload {
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
};

double live_heap_bytes() { return static_cast<double>(ginnel::testing::heap_bytes()); }

class HubScale {
 public:
  explicit HubScale(const HubScaleOptions& options)
      : options_(options),
        world_({.seed = options.seed, .trace_entries = 0, .hash_payloads = false}),
        sites_(world_),
        network_(world_, workload_, 0) {
    network_.set_gossip(options.gossip);
    network_.set_subscribed(false);
  }

  HubScaleResult run() {
    HubScaleResult out;
    out.complete = join(out);
    measure_idle(out);
    measure_changed_entries(out);
    measure_added_entries(out);
    time_status(out);
    world_.run_for(kGossipSettleTime);
    out.recovery = restart_hub(out, false);
    out.complete &= sees_all_peers(peers_.front());
    out.recovery_without_state = restart_hub(out, true);
    out.complete &= sees_all_peers(peers_.back());
    return out;
  }

 private:
  void add_peer() {
    const NatKind kind = peers_.size() % 4 == 0 ? NatKind::kSymmetric : NatKind::kPortrestricted;
    const Site site = sites_.add_site(kind, {.wan = symmetric_link({.delay = kScaleLinkDelay})});
    peers_.push_back(network_.add_peer("p" + std::to_string(peers_.size()), sites_, site));
  }
  bool join(HubScaleResult& out) {
    hub_ = network_.add_hub(
        "hub", sites_,
        sites_.add_site(NatKind::kOpen, {.wan = symmetric_link({.delay = kScaleLinkDelay})}));
    world_.run_for(1s);
    // Until glibc has freed a large block, it rounds such blocks up to pages. The first hub of a
    // process would therefore seem larger than the one that it is compared with.
    world_.crash(hub_);
    world_.start(hub_);
    world_.run_for(1s);
    empty_hub_ = crash_hub();
    world_.start(hub_);
    for (std::size_t i = 0; i < options_.peers; ++i) {
      add_peer();
      world_.run_for(options_.join_interval);
    }
    const Instant started = world_.now();
    const bool all = wait_for_all(kRecoveryTimeout);
    out.joined_seconds = std::chrono::duration<double>(world_.now() - started).count();
    world_.run_for(30s);  // let NAT discovery and reports finish
    return all && sees_all_peers(peers_.front()) && sees_all_peers(peers_.back());
  }
  // Returns the heap bytes freed.
  double crash_hub() {
    const double before = live_heap_bytes();
    world_.crash(hub_);
    return before - live_heap_bytes();
  }
  double changes() {
    return static_cast<double>(network_.node(hub_)->registrar()->directory().changes());
  }
  std::size_t registered() {
    const node::Node* node = network_.node(hub_);
    return node ? node->registrar()->registered_count() : 0;
  }
  bool wait_for_all(Nanoseconds limit) {
    const Instant end = world_.now() + limit;
    while (registered() < peers_.size() && world_.now() < end) world_.run_for(kPollInterval);
    return registered() == peers_.size();
  }
  bool sees_all_peers(MachineId at) {
    return std::ranges::all_of(
        peers_, [&](MachineId peer) { return peer == at || network_.sees_online(at, peer); });
  }

  // Runs for `time` and returns the mean bytes received by the first `count` peers.
  double received_per_peer(std::size_t count, Nanoseconds time) {
    const auto sum = [&] {
      std::uint64_t bytes = 0;
      for (std::size_t i = 0; i < count; ++i) bytes += network_.host(peers_[i]).received_bytes();
      return bytes;
    };
    const std::uint64_t before = sum();
    world_.run_for(time);
    return static_cast<double>(sum() - before) / static_cast<double>(count);
  }
  void measure_idle(HubScaleResult& out) {
    idle_ = received_per_peer(peers_.size(), kSettleTime);
    out.idle_bytes_per_second = idle_ / std::chrono::duration<double>(kSettleTime).count();
  }
  // Restarts the last few peers. They receive snapshots, and the rest receive deltas.
  void measure_changed_entries(HubScaleResult& out) {
    const std::size_t others = peers_.size() - options_.changed;
    const double changes_before = changes();
    for (std::size_t i = others; i < peers_.size(); ++i) {
      world_.crash(peers_[i]);
      world_.start(peers_[i]);
    }
    const NodeHost& last = network_.host(peers_.back());
    const std::uint64_t before = last.received_bytes();
    const double received = received_per_peer(others, kSettleTime) - idle_;
    out.changed_entry_bytes = received / (changes() - changes_before);
    out.snapshot_bytes = static_cast<double>(last.received_bytes() - before);
    out.complete &= sees_all_peers(peers_.back());
  }
  void measure_added_entries(HubScaleResult& out) {
    const std::size_t others = peers_.size();
    const double changes_before = changes();
    for (std::size_t i = 0; i < options_.changed; ++i) add_peer();
    const double received = received_per_peer(others, kSettleTime) - idle_;
    out.added_entry_bytes = received / (changes() - changes_before);
    out.complete &= sees_all_peers(peers_.front());
  }
  void time_status(HubScaleResult& out) {
    const auto begin = options_.stopwatch ? options_.stopwatch() : 0ns;
    const std::size_t seen = network_.node(hub_)->status().snapshot(world_.now()).peers.size();
    const auto elapsed = options_.stopwatch ? options_.stopwatch() - begin : 0ns;
    out.status_milliseconds = std::chrono::duration<double, std::milli>(elapsed).count();
    out.complete &= seen == peers_.size();
  }

  HubRecovery restart_hub(HubScaleResult& out, bool lose_state) {
    const double heap = crash_hub() - empty_hub_;
    if (!lose_state) out.hub_bytes_per_peer = heap / static_cast<double>(peers_.size());
    if (lose_state) network_.host(hub_).erase(node::kRegistrationRowPrefix);
    world_.run_for(1s);
    world_.start(hub_);
    const HubRecovery recovery = measure_recovery();
    world_.run_for(kSettleTime);
    return recovery;
  }
  HubRecovery measure_recovery() {
    HubRecovery out;
    const Instant started = world_.now();
    std::optional<Instant> first;
    std::size_t seen = 0;
    std::size_t peak = 0;
    while (seen < peers_.size() && world_.now() < started + kRecoveryTimeout) {
      world_.run_for(kPollInterval);
      const std::size_t now_registered = registered();
      if (!first && now_registered > 0) first = world_.now() - kPollInterval;
      peak = std::max(peak, now_registered - std::min(seen, now_registered));
      seen = now_registered;
    }
    out.peak_fraction = static_cast<double>(peak) / static_cast<double>(peers_.size());
    if (seen < peers_.size()) return out;
    out.duration = world_.now() - started;
    out.spread = world_.now() - first.value_or(started);
    return out;
  }

  HubScaleOptions options_;
  NullWorkload workload_;
  World world_;
  SiteBuilder sites_;
  Network network_;
  MachineId hub_;
  std::vector<MachineId> peers_;
  double empty_hub_ = 0;  // baseline heap bytes
  double idle_ = 0;       // baseline bytes per peer in kSettleTime
};

}  // namespace

HubScaleResult run_hub_scale(const HubScaleOptions& options) { return HubScale(options).run(); }

}  // namespace ginnel::sim

#include "sim/scale/hub_scale.h"

#include <algorithm>

#include "base/testing/heap.h"
#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kScaleLeg = 12'500us;
constexpr Nanoseconds kQuietTime = 8s;   // by then deltas and their acknowledgements have arrived
constexpr Nanoseconds kRestTime = 2min;  // by then gossip has told everybody about new members
constexpr Nanoseconds kReturnStep = 50ms;
constexpr Nanoseconds kReturnLimit = 60s;

struct NoPrograms final : Programs {
  void message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void packet(MachineId, ConstBytes) override {}
  void settled(MachineId, const node::AckSettled&) override {}
};

double live_heap_bytes() { return static_cast<double>(ginnel::testing::heap_bytes()); }

class HubScale {
 public:
  explicit HubScale(const HubScaleOptions& options)
      : options_(options),
        world_({.seed = options.seed, .trace_entries = 0, .hash_payloads = false}),
        places_(world_),
        network_(world_, programs_, 0) {
    network_.set_gossip(options.gossip);
  }

  HubScaleResult run() {
    HubScaleResult out;
    out.complete = join(out);
    count_idle(out);
    count_changed_rows(out);
    count_added_rows(out);
    time_status(out);
    world_.run_for(kRestTime);
    out.back = restart_hub(out, false);
    out.complete &= all_know(peers_.front());
    out.back_without_state = restart_hub(out, true);
    out.complete &= all_know(peers_.back());
    return out;
  }

 private:
  void add_peer() {
    const NatKind kind = peers_.size() % 4 == 0 ? NatKind::kSymmetric : NatKind::kPortrestricted;
    const Site site = places_.add_site(kind, {.wan = both({.delay = kScaleLeg})});
    peers_.push_back(network_.add_peer("p" + std::to_string(peers_.size()), places_, site));
  }
  bool join(HubScaleResult& out) {
    hub_ = network_.add_hub("hub", places_,
                            places_.add_site(NatKind::kOpen, {.wan = both({.delay = kScaleLeg})}));
    world_.run_for(1s);
    empty_hub_ = crash_hub();
    world_.start(hub_);
    for (std::size_t i = 0; i < options_.peers; ++i) {
      add_peer();
      world_.run_for(options_.join_interval);
    }
    const Instant started = world_.now();
    const bool all = wait_for_all(kReturnLimit);
    out.joined_seconds = std::chrono::duration<double>(world_.now() - started).count();
    world_.run_for(30s);  // now NATs are known, and all peers have reported to the hub
    return all && all_know(peers_.front()) && all_know(peers_.back());
  }
  // Returns how many bytes the hub had on its heap.
  double crash_hub() {
    const double before = live_heap_bytes();
    world_.crash(hub_);
    return before - live_heap_bytes();
  }
  double changes() { return network_.node(hub_)->hub().table_position().sequence; }
  std::size_t attached() {
    const node::Node* node = network_.node(hub_);
    return node ? node->hub().attached_count() : 0;
  }
  bool wait_for_all(Nanoseconds limit) {
    const Instant end = world_.now() + limit;
    while (attached() < peers_.size() && world_.now() < end) world_.run_for(kReturnStep);
    return attached() == peers_.size();
  }
  bool all_know(MachineId at) {
    return std::ranges::all_of(
        peers_, [&](MachineId peer) { return peer == at || network_.knows(at, peer); });
  }

  // The average number of bytes that each peer before `count` received in `time`.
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
  void count_idle(HubScaleResult& out) {
    idle_ = received_per_peer(peers_.size(), kQuietTime);
    out.idle_bytes_per_second = idle_ / std::chrono::duration<double>(kQuietTime).count();
  }
  // The last peers restart: the others hear of their new runs, and the last one gets a snapshot.
  void count_changed_rows(HubScaleResult& out) {
    const std::size_t others = peers_.size() - options_.changed;
    const double told = changes();
    for (std::size_t i = others; i < peers_.size(); ++i) {
      world_.crash(peers_[i]);
      world_.start(peers_[i]);
    }
    const NodeHost& last = network_.host(peers_.back());
    const std::uint64_t before = last.received_bytes();
    const double received = received_per_peer(others, kQuietTime) - idle_;
    out.changed_row_bytes = received / (changes() - told);
    out.snapshot_bytes = static_cast<double>(last.received_bytes() - before);
    out.complete &= all_know(peers_.back());
  }
  void count_added_rows(HubScaleResult& out) {
    const std::size_t others = peers_.size();
    const double told = changes();
    for (std::size_t i = 0; i < options_.changed; ++i) add_peer();
    const double received = received_per_peer(others, kQuietTime) - idle_;
    out.added_row_bytes = received / (changes() - told);
    out.complete &= all_know(peers_.front());
  }
  void time_status(HubScaleResult& out) {
    const auto begin = options_.stopwatch ? options_.stopwatch() : 0ns;
    const std::size_t seen = network_.node(hub_)->look().status(world_.now()).peers.size();
    const auto took = options_.stopwatch ? options_.stopwatch() - begin : 0ns;
    out.status_milliseconds = std::chrono::duration<double, std::milli>(took).count();
    out.complete &= seen == peers_.size();
  }

  HubReturn restart_hub(HubScaleResult& out, bool forgets) {
    const double heap = crash_hub() - empty_hub_;
    if (!forgets) out.hub_bytes_per_peer = heap / static_cast<double>(peers_.size());
    if (forgets) network_.host(hub_).erase("peers");
    world_.run_for(1s);
    world_.start(hub_);
    const HubReturn back = watch_return();
    world_.run_for(kQuietTime);
    return back;
  }
  HubReturn watch_return() {
    HubReturn out;
    const Instant started = world_.now();
    std::optional<Instant> first;
    std::size_t seen = 0;
    std::size_t busiest = 0;
    while (seen < peers_.size() && world_.now() < started + kReturnLimit) {
      world_.run_for(kReturnStep);
      const std::size_t now_attached = attached();
      if (!first && now_attached > 0) first = world_.now() - kReturnStep;
      busiest = std::max(busiest, now_attached - std::min(seen, now_attached));
      seen = now_attached;
    }
    out.busiest_share = static_cast<double>(busiest) / static_cast<double>(peers_.size());
    if (seen < peers_.size()) return out;
    out.all = world_.now() - started;
    out.spread = world_.now() - first.value_or(started);
    return out;
  }

  HubScaleOptions options_;
  NoPrograms programs_;
  World world_;
  Places places_;
  Network network_;
  MachineId hub_;
  std::vector<MachineId> peers_;
  double empty_hub_ = 0;  // bytes of its heap
  double idle_ = 0;       // bytes that a peer gets in kQuietTime
};

}  // namespace

HubScaleResult run_hub_scale(const HubScaleOptions& options) { return HubScale(options).run(); }

}  // namespace ginnel::sim

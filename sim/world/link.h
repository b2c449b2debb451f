// Models one direction of a link. Loss, duplication and arrival time are decided when a packet
// enters.
//
//   Link link({.delay = 20ms, .loss = 0.01}, Rng::from_seed(1));
//   const Transit transit = link.enter(now, ip_bytes);   // zero, one or two arrivals
//
// LinkConfig is the baseline. Impairments are temporary faults that may overlap and expire
// automatically.
#pragma once
#include <array>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "base/instant.h"
#include "base/rng.h"
#include "sim/world/drop.h"
#include "sim/world/packet.h"

namespace ginnel::sim {

// Gilbert-Elliott burst loss. LinkConfig::loss applies in the good state. Probabilities are per
// packet.
struct BurstLoss {
  double enter = 0;  // good to bad
  double leave = 1;  // bad to good
  double loss = 1;   // in the bad state
};

struct LinkConfig {
  Nanoseconds delay{0};   // one way
  Nanoseconds jitter{0};  // uniform in [0, jitter]; preserves order
  double loss = 0;        // probabilities, per packet
  BurstLoss burst;
  double reorder = 0;  // probability of an extra reorder_delay
  Nanoseconds reorder_delay = 10ms;
  double duplicate = 0;
  double corrupt = 0;                // single-bit error undetected by lower layers
  std::uint64_t rate_bits = 0;       // per second; 0: unlimited
  std::size_t queue_bytes = 65'536;  // tail-drop limit
  std::size_t mtu_bytes = 1500;      // maximum IP packet size
};

// Both directions, as seen from the machine or box: up is what it sends.
struct LinkPair {
  LinkConfig up;
  LinkConfig down;
};
inline LinkPair symmetric_link(const LinkConfig& config) { return {config, config}; }

// A temporary link fault. Overlapping impairments combine.
struct Impairment {
  Instant until;
  bool down = false;     // drop all packets
  bool clogged = false;  // buffer all packets until expiry
  double loss = 0;
  double duplicate = 0;
  double corrupt = 0;
  double reorder = 0;
  Nanoseconds delay{0};       // added to the configured delay
  std::size_t mtu_bytes = 0;  // 0: unchanged
};
inline constexpr Instant kForever{INT64_MAX};

// The outcome of sending one packet over a link.
struct Transit {
  struct Copy {
    Instant at;
    bool corrupted = false;
  };
  std::array<Copy, 2> copies{};
  std::size_t count = 0;  // 0: dropped
  DropReason reason = DropReason::kLoss;
};

class Link {
 public:
  Link(const LinkConfig& config, Rng rng);

  // `ip_bytes` includes the IP and UDP headers.
  Transit enter(Instant now, std::size_t ip_bytes);

  // Replaces the configuration and impairments. Returns the arrival time, or nullopt for a drop.
  using Model = std::function<std::optional<Instant>(Instant now, std::size_t ip_bytes)>;
  void set_model(Model model) { model_ = std::move(model); }
  // Drops the packets for which `filter` returns false, before they enter the link.
  using Filter = std::function<bool(Instant now, const Packet& packet)>;
  void set_filter(Filter filter) { filter_ = std::move(filter); }
  bool admit(Instant now, const Packet& packet) { return !filter_ || filter_(now, packet); }

  void set_config(const LinkConfig& config);
  const LinkConfig& config() const { return config_; }
  // Adds an impairment. At kImpairmentsMax, evicts the one that expires first. An impairment that
  // sets `clogged` must have a finite end time.
  void impair(Instant now, const Impairment& impairment);
  void heal() { impairments_.clear(); }
  std::size_t mtu_bytes(Instant now) const;
  bool is_down(Instant now) const;

  static constexpr std::size_t kImpairmentsMax = 64;

 private:
  void remove_expired(Instant now);
  // Returns the configuration with active impairments applied.
  LinkConfig effective(Instant now) const;
  bool should_drop(const LinkConfig& config);
  std::optional<Instant> departure(Instant now, const LinkConfig& config, std::size_t ip_bytes);
  Transit::Copy arrival(Instant departs, const LinkConfig& config);

  LinkConfig config_;
  Model model_;
  Filter filter_;
  bool is_ideal_ = false;                // fast path: delay and MTU only
  std::vector<Impairment> impairments_;  // may include expired ones
  Rng rng_;
  bool in_burst_ = false;
  Instant free_at_{};       // when the queue will be empty
  Instant last_arrival_{};  // of the last in-order packet
};

}  // namespace ginnel::sim

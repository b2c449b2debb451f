// A path through a relay. It is usable without validation, but is probed for RTT and liveness.
// Never allocates.
#pragma once
#include <ginnel/types.h>

#include "base/core.h"
#include "base/timers.h"
#include "proto/path/liveness.h"
#include "proto/path/mtu_search.h"
#include "proto/path/prober.h"

namespace ginnel::path {

// A node that can relay to the peer.
struct Relay {
  PathId path;          // not kSocket
  Endpoint endpoint;    // of the relay
  bool stream = false;  // over TCP
  // WireGuard, relay, UDP and IP overhead.
  std::size_t overhead_bytes = 96;
  bool is_hub = true;
  friend bool operator==(const Relay&, const Relay&) = default;
};

class RelayPath {
 public:
  static constexpr Nanoseconds kProbeInterval = 10s;  // while in use
  static constexpr Nanoseconds kUnresponsiveProbeInterval = 2s;
  static constexpr Nanoseconds kNominateInterval = 200ms;
  static constexpr int kNominateMax = 5;  // after that, rely on the peer's own timeout

  RelayPath(const Relay& relay, std::size_t mtu_bytes, std::uint64_t transaction)
      : relay_(relay), prober_(transaction), mtu_(mtu_bytes) {}

  const Relay& relay() const { return relay_; }
  PathKind path_kind() const { return relay_.stream ? PathKind::kRelayTcp : PathKind::kRelayUdp; }
  std::optional<Nanoseconds> rtt() const { return prober_.rtt(); }
  const Prober& prober() const { return prober_; }
  std::uint64_t transaction() const { return prober_.transaction(); }
  bool is_unresponsive() const { return unresponsive_; }
  bool is_nominating() const { return nominations_ > 0; }

  void on_data_sent(Instant now) { liveness_.on_sent(now); }
  void on_received(Instant now) {
    liveness_.on_received(now);
    unresponsive_ = false;
  }
  // Announces this path in probes until the peer responds.
  void nominate() {
    nominations_ = kNominateMax;
    last_probe_.reset();
  }
  // `mtu_bytes` is the padded size, or 0 for a regular probe.
  std::uint32_t on_probe_sent(Instant now, std::size_t mtu_bytes) {
    if (mtu_bytes == 0) {
      last_probe_ = now;
      liveness_.on_sent(now);
      if (nominations_ > 0) --nominations_;
    }
    return prober_.on_probe_sent(now, mtu_bytes);
  }
  bool handle_response(Instant now, std::uint64_t transaction, std::uint32_t sequence) {
    const auto sample = prober_.handle_response(now, transaction, sequence);
    if (!sample) return false;
    if (sample->mtu_bytes != 0) mtu_.on_probe_acked(now, sample->mtu_bytes);
    on_received(now);
    nominations_ = 0;
    return true;
  }

  struct Usage {
    bool selected = false;
    bool in_use = false;
  };
  std::optional<Instant> next_timeout(const Usage& usage) const {
    const auto mtu = usage.selected && usage.in_use ? mtu_.next() : std::nullopt;
    return earlier(earlier(probe_due(usage), mtu),
                   unresponsive_ ? std::nullopt : liveness_.deadline(rtt()));
  }
  MtuSearch& mtu() { return mtu_; }
  const MtuSearch& mtu() const { return mtu_; }
  bool probe_is_due(Instant now, const Usage& usage) const {
    const auto due = probe_due(usage);
    return due && *due <= now;
  }
  // Returns true when the path becomes unresponsive.
  bool check_liveness(Instant now) {
    const auto deadline = liveness_.deadline(rtt());
    if (unresponsive_ || !deadline || *deadline > now) return false;
    unresponsive_ = true;
    return true;
  }

 private:
  std::optional<Instant> probe_due(const Usage& usage) const {
    if (is_nominating()) return last_probe_ ? *last_probe_ + kNominateInterval : Instant{};
    if (!usage.in_use) return std::nullopt;
    if (!last_probe_) return Instant{};
    if (unresponsive_) return *last_probe_ + kUnresponsiveProbeInterval;
    Instant due = *last_probe_ + kProbeInterval;
    const auto since = liveness_.awaiting_reply_since();
    if (usage.selected && since) due = std::min(due, std::max(*since, *last_probe_) + 400ms);
    return due;
  }

  Relay relay_;
  Prober prober_;
  Liveness liveness_;
  MtuSearch mtu_;
  std::optional<Instant> last_probe_;
  int nominations_ = 0;
  bool unresponsive_ = false;
};

}  // namespace ginnel::path

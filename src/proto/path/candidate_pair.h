// A candidate pair (RFC 8445). The remote endpoint identifies it and determines the local socket.
//
//              start_probing                     probe response
//   kWaiting ----------------> kProbing ----------------------------------> kValidated
//      ^                          |  probes exhausted                          |   ^
//      | new round                v                     liveness timeout       |   | response
//      +----------------------- kFailed <--- kDead <---------------------------+   |
//                                  |  2 min    |                                   |
//                                  +-----------+-----------------------------------+
//
// The pair schedules probes; PathAgent budgets and sends them.
#pragma once
#include "proto/path/candidate.h"
#include "proto/path/probed_path.h"
#include "proto/path/reason.h"

namespace ginnel::path {

enum class PairState : std::uint8_t { kWaiting, kProbing, kValidated, kFailed, kDead };

class CandidatePair : public ProbedPath {
 public:
  // Per-round limit for an unresponsive candidate.
  static constexpr int kPacketsMax = 5;
  // A private address outside our subnets rarely works and may belong to an unrelated host.
  static constexpr int kOffLinkPrivatePacketsMax = 2;
  // Packet limit once an authenticated packet has arrived from the remote address.
  static constexpr int kAuthenticatedPacketsMax = 10;
  // Initial probe interval; doubles each time.
  static constexpr Nanoseconds kPacing = 20ms;
  // How long to wait for a response after the last probe.
  static constexpr Nanoseconds kResponseTimeout = 500ms;
  // Delay before probing a path whose reply is overdue. It leaves time for two or three probes
  // before the path is declared dead.
  static constexpr Nanoseconds kFirstCheckAfter = 500ms;
  static constexpr Nanoseconds kCheckInterval = 200ms;
  static constexpr Nanoseconds kSuspectCheckInterval = 100ms;
  // Dead paths are still probed, so that recovery is detected within 5 s.
  static constexpr Nanoseconds kDeadProbeInterval = 2s;
  static constexpr Nanoseconds kDeadProbeDuration = 120s;
  // For validated but unselected paths, while the peer is active.
  static constexpr Nanoseconds kBackupProbeInterval = 10s, kSparseBackupProbeInterval = 25s;
  static constexpr Nanoseconds kRttProbeInterval = 2s;
  static constexpr Nanoseconds kHeartbeatInterval = 1s;  // of silence on the path in use

  struct Options {
    Endpoint remote;
    CandidateKind kind = CandidateKind::kHost;
    PathKind path_kind = PathKind::kPunched;
    std::size_t mtu_bytes = 1500;
    std::uint64_t transaction = 0;
  };
  // Agent state that determines the probe schedule.
  struct Usage {
    bool selected = false;
    bool in_use = false;
    Nanoseconds keepalive{15s};
    double stretch = 1;      // of the routine intervals
    bool is_sparse = false;  // keepalives replace heartbeats
    bool has_acks = false;   // they supply the RTT
  };

  CandidatePair(Instant now, const Options& options)
      : ProbedPath{options.transaction, MtuSearch(options.mtu_bytes)},
        options_(options),
        since_(now) {}

  // --- inputs
  void start_round(Instant now);         // resets an unvalidated pair
  void start_probing(Instant now);       // no-op if validated
  void on_primer_sent() { ++packets_; }  // a low-TTL probe
  // Records an authenticated packet. With `trigger_check`, probes an unvalidated pair.
  void on_received(Instant now, bool trigger_check);
  void on_probe_sent(Instant now);  // even if the budget denied it
  void validate(Instant now);
  void mark_dead(Instant now);
  void reset(Instant now);  // back to kWaiting on idle timeout
  void mark_suspect(Instant now);
  void upgrade_kind(CandidateKind kind, PathKind path_kind);  // the peer advertised this endpoint

  // --- outputs
  std::optional<Instant> next_timeout(const Usage& usage) const;
  // Applies timeouts. Returns true if a probe is due.
  bool poll_due(Instant now, const Usage& usage);

  // --- queries
  PairState state() const { return state_; }
  Instant since() const { return since_; }
  const Endpoint& remote() const { return options_.remote; }
  CandidateKind kind() const { return options_.kind; }
  PathKind path_kind() const { return options_.path_kind; }
  std::optional<Instant> last_received() const { return monitor.last_received(); }
  bool is_validated() const { return state_ == PairState::kValidated; }
  bool has_received() const { return has_received_; }
  bool has_died() const { return died_; }
  int packets() const { return packets_; }
  int packets_max() const;

 private:
  void set_state(PairState state, Instant now);
  std::optional<Instant> probe_due(const Usage& usage) const;
  Instant validated_probe_due(const Usage& usage) const;

  Options options_;
  PairState state_ = PairState::kWaiting;
  Instant since_;              // when state_ was entered
  Instant last_probe_;         // valid after the first probe
  bool has_received_ = false;  // in this round
  bool died_ = false;          // was validated, then failed
  int packets_ = 0;            // sent in this round, including primers
  Nanoseconds pacing_{kPacing};
  std::optional<Instant> next_probe_;  // always set in kProbing; otherwise a triggered check
};

}  // namespace ginnel::path

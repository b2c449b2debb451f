// Chooses the path to one peer, in the manner of ICE (RFC 8445). Traffic starts on a relay, moves
// to a direct path once one is validated, and falls back when that fails. The result is the default
// path. A much better relay, called a detour, may replace it.
//
// Guarantees (docs/design/paths.md has the reasons and examples):
// - A direct endpoint is validated only by a response to one of our probes, from the address that
//   was probed, or by adopt(). An unvalidated one is selected only while there is no relay and no
//   validated path.
// - Probes to an endpoint that has never answered are limited per round, per peer and, through the
//   shared ProbeBudget, per address and per node.
// - If a reply on the direct path does not arrive within 1 s, or 3 RTTs if that is longer, the
//   agent moves to another path. If that is a relay, it tells the peer, whose direction may still
//   work.
// - Only the leader, which is one of the two ends, decides on detours and trials.
// - All containers are bounded.
//
//   agent.set_relays(now, relays);
//   agent.set_remote_candidates(now, candidates);
//   agent.request_direct(now);            // there is traffic for this peer
//   drain(agent, now, sink, on_event);
//   agent.selected();                     // where to send data
//
// The agent handles only plaintext inner frames; the caller encrypts its output and authenticates
// its input. Not thread-safe.
#pragma once
#include <ginnel/result.h>

#include <array>
#include <map>
#include <variant>
#include <vector>

#include "base/core.h"
#include "base/rate_cap.h"
#include "base/rng.h"
#include "base/timers.h"
#include "proto/path/candidate_pair.h"
#include "proto/path/delivery_meter.h"
#include "proto/path/drop.h"
#include "proto/path/measurement_budget.h"
#include "proto/path/outgoing.h"
#include "proto/path/probe_budget.h"
#include "proto/path/reason.h"
#include "proto/path/relay_path.h"
#include "proto/path/trial.h"

namespace ginnel::path {

struct Config {
  bool punch = true;             // [punch] enable
  bool search = true;            // [punch] search
  Nanoseconds keepalive{15s};    // idle probe interval; below the usual 30 s NAT timeout
  Nanoseconds idle_after{600s};  // idle time after which direct paths are dropped
  std::size_t mtu_bytes = 1500;  // of the outgoing interface
  std::vector<Prefix> overlay;   // excluded from candidates
  Preference preference = Preference::kAuto;
  bool is_leader = false;  // true at exactly one end
  bool is_to_hub = false;  // its addresses need no hole punching, and may be the only paths
  // Shared by all agents of a node, and outlives them. Null for no limit.
  MeasurementBudget* measurement_budget = nullptr;
};

// The leader's latest measurement of one path, for `ginnel why`.
struct Measurement {
  PathId path;
  Nanoseconds rtt{};
  double loss = 0;
  bool carries_less = false;  // than the path in use
  Instant at;
};

struct TrialRequest {
  SelectedPath route;
  TrialPlan plan;
};

struct PathSelected {
  SelectedPath selected;
};
struct StatusChanged {};  // reason() or the MTU

enum class AttemptResult : std::uint8_t {
  kSelected,
  kValidated,
  kProbing,
  kWaiting,
  kNoResponse,
  kDied
};
std::string_view attempt_result_name(AttemptResult result);  // "no answer"

// The state of one candidate path, for `ginnel why`.
struct Attempt {
  PathId path;
  Endpoint local;  // best matching local candidate; zero if unknown
  Endpoint remote;
  PathKind kind = PathKind::kNone;
  AttemptResult result = AttemptResult::kWaiting;
  Reason reason = Reason::kProbing;
  std::optional<Nanoseconds> rtt;
  Instant at;  // last state change
};

// `size` is the size of the datagram in which the probe arrived.
ProbeResponse response_to(const Probe& probe, PathId path, const Endpoint& from, std::size_t size);

class PathAgent {
 public:
  using Event = std::variant<PathSelected, StatusChanged>;
  // At this limit, new candidates and probes from new addresses are ignored.
  static constexpr std::size_t kPairsMax = 24;
  static constexpr std::size_t kRelaysMax = 8;  // further ones are ignored
  // Per-round limits on traffic to unvalidated addresses.
  static constexpr std::size_t kPunchPacketsMax = 32;
  static constexpr std::size_t kPunchBytesMax = 4096;
  // Per-peer limit across rounds, which bounds the cost of an unreachable peer.
  static constexpr std::size_t kUnvalidatedProbesPerMinute = 40;

  // `budget` outlives the agent and is shared by all agents of a node.
  PathAgent(Instant now, const Config& config, ProbeBudget& budget, Rng rng);
  PathAgent(const PathAgent&) = delete;
  PathAgent& operator=(const PathAgent&) = delete;

  // --- inputs
  void set_local_candidates(Instant now, std::vector<Candidate> local, stun::NatClass nat);
  void set_local_subnets(std::vector<Prefix> subnets) {
    filter_.set_local_subnets(std::move(subnets));
  }
  // Drops paths that would be routed through these tunnels.
  void set_tunnels(Instant now, const TunnelRanges& tunnels);
  void set_udp_blocked(bool blocked) { udp_blocked_ = blocked; }
  // Applies to paths created later.
  void set_interface_mtu(std::size_t bytes) { config_.mtu_bytes = bytes; }
  // Sets the candidates learned from hubs. Host candidates are ignored; they are only exchanged end
  // to end.
  void set_remote_candidates(Instant now, const std::vector<Candidate>& remote);
  // Sets the candidates of a hub. They are not filtered, since handshakes go there anyway.
  void set_hub_endpoints(Instant now, const std::vector<Endpoint>& endpoints);
  // Selects the direct path that the session is already using. Call before setting any other.
  void adopt(Instant now, const Endpoint& remote);
  // Starts a round even without traffic, unless the last one started less than `interval` ago.
  void probe_candidates(Instant now, Nanoseconds interval);
  // Sets the available relays in order of preference.
  void set_relays(Instant now, const std::vector<Relay>& relays);
  // These take effect with the next measurement or round.
  void set_preference(Preference preference) { config_.preference = preference; }
  void set_punch(bool is_enabled) { config_.punch = is_enabled; }
  void set_search(bool is_enabled) { config_.search = is_enabled; }
  // Moves to a relay at once, because the peer's NAT does not know our new address.
  void uplink_changed(Instant now);
  // Revalidates all paths after a local interface change.
  void network_changed(Instant now);
  // Validates an endpoint that a port search has found.
  void add_punched(Instant now, const Endpoint& remote);

  // --- traffic
  // Signals pending data for this peer and starts a hole punching round if one is due. Cheap.
  void request_direct(Instant now);
  // `used_at` is the time of the last application traffic in either direction.
  void set_traffic(Instant now, Instant used_at, const Traffic& traffic);
  // Reports that data was sent.
  void handle_sent(Instant now, PathId path, const Endpoint& to);
  // These report on the selected path: a packet that a smaller MTU would drop, the RTT of
  // acknowledged data, and lost data.
  void handle_large_sent(Instant now);
  void handle_acked(Instant now, Nanoseconds rtt);
  void handle_lost(Instant now);
  // Reports an authenticated packet. A new source address is validated before use, unless there is
  // no other path.
  void handle_authenticated(Instant now, PathId path, const Endpoint& from);

  // --- frame handlers (bodies only)
  Result<void, Drop> handle_call_me_maybe(Instant now, ConstBytes body);
  // `size` is the size of the enclosing datagram.
  Result<void, Drop> handle_probe(Instant now, PathId path, const Endpoint& from, ConstBytes body,
                                  std::size_t size, const Address& reply_source = {});
  Result<void, Drop> handle_probe_response(Instant now, PathId path, const Endpoint& from,
                                           ConstBytes body);
  Result<void, Drop> handle_measure(Instant now, PathId path, const Endpoint& from, ConstBytes body,
                                    const Address& reply_source = {});
  Result<void, Drop> handle_measure_ack(Instant now, PathId path, const Endpoint& from,
                                        ConstBytes body);

  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event();
  std::optional<Instant> next_timeout() const;

  // --- trials. The caller runs each one, and must report its result.
  std::optional<TrialRequest> poll_trial();
  void handle_trial_result(Instant now, const TrialResult& result);
  // Instead of a result: the trial has not started, and may be requested again without a backoff.
  void cancel_trial() { trial_.reset(); }
  bool has_minor_traffic(Instant now) const { return share_.is_minor(now); }
  // Either end has changed its port. `remote` replaces the direct path once it is validated.
  void handle_port_change(Instant now, const Endpoint& remote);
  // Returns the endpoint of the direct path, or else the one most likely to work.
  std::optional<Endpoint> direct_endpoint() const;
  // Whether this end leads, and the NATs do not explain why there is no direct path.
  bool suspects_blocked_flow() const;
  bool is_peer_harder_to_reach() const;

  // --- queries
  bool is_sparse(Instant now) const { return share_.is_sparse(now); }
  const std::optional<SelectedPath>& selected() const { return active_; }
  const std::optional<SelectedPath>& default_path() const { return selected_; }
  PathKind kind() const { return active_ ? active_->kind : PathKind::kNone; }
  Reason reason() const { return reason_; }
  // Returns true even if a better relay carries the data.
  bool has_direct_path() const { return selected_ && selected_->path == kSocket; }
  // Returns true if the direct path to `remote` is known to work.
  bool is_validated(const Endpoint& remote) const;
  // Returns why the last hole punching round failed, if it did.
  std::optional<Reason> punch_failure() const;
  std::optional<Instant> last_received_from(const Endpoint& remote) const;
  // Returns our public IPv4 endpoint as the peer claims to see it, while a direct path works.
  std::optional<Endpoint> observed() const { return has_direct_path() ? observed_ : std::nullopt; }
  bool is_peer_search_disabled() const { return is_peer_search_disabled_; }
  // Returns the monitor and the MTU search of selected(), or null.
  const ProbedPath* active_path() const { return active_ ? find_path(*active_) : nullptr; }
  ProbedPath* active_path() { return active_ ? find_path(*active_) : nullptr; }
  std::vector<Attempt> attempts() const;
  const Explanation& explanation() const { return explanation_; }
  const std::optional<PathId>& detour() const { return detour_; }
  // Whether the detour avoids a direct path. It still does for a minute after that path fails.
  bool is_avoiding_direct() const { return detour_ && is_avoiding_direct_; }
  // Whether there is traffic that another relay could serve better.
  bool wants_relays(Instant now) const;
  // Returns how much lower the RTT of `path` is than that of the current path, if it is lower.
  std::optional<Nanoseconds> lead_of(PathId path) const;
  std::vector<Measurement> measurements(Instant now) const;
  const CandidateFilter& filter() const { return filter_; }

 private:
  // The minimum time between moves for a lower cost.
  static constexpr Nanoseconds kDwellTime = 10s;

  enum class Timer { kCall, kRoundEnd, kRetry, kIdle, kMeasure, kCount };
  // The input of select_path(), and the path that each option stands for.
  struct Options {
    std::vector<SelectedPath> routes;
    std::vector<Option> options;
    Option& add(const SelectedPath& route, const Option& option);
    std::size_t index_of(const std::optional<SelectedPath>& route) const;
  };
  // An alternative is tried routinely, and early if there is a reason to expect that it wins.
  struct TrialBackoff {
    Instant routine_at, early_at;
    Nanoseconds routine_interval{}, early_interval{};
    std::optional<Instant> lost_at;  // of the last trial, unless it won
    bool is_due(Instant now, bool is_promising) const;
    void extend(Instant now, const TrialPlan& plan, const TrialResult& result);
  };
  enum class TrialReason {
    kNone,
    kRelayed,
    kThrottled,  // the node's total rate has collapsed, or the path is policed
  };
  struct PendingTrial {
    TrialRequest request;
    PathId compared_with;
    bool is_running = false;
  };
  // The MEASURE exchange on a relay or on the direct path, and the trials of that path.
  struct Survey {
    HoldDown hold;  // on returning to the relay, or on leaving the direct path
    std::optional<Measurement> result;
    std::optional<Instant> probed_at;
    Instant tried_until;  // a trial vouches for the capacity until then
    TrialBackoff backoff;
    int probes = 0;
  };
  template <std::size_t N>
  struct ReplayCache {
    // Returns false if the value is among the last N.
    bool insert(std::uint64_t value) {
      if (std::ranges::count(values, value) > 0) return false;
      values[next++ % N] = value;
      return true;
    }
    std::array<std::uint64_t, N> values{};
    std::size_t next = 0;
  };

  // One hole punching attempt, started by either side.
  struct PunchRound {
    bool running = false;
    bool primed = false;      // our NAT is open toward the peer's candidates
    bool peer_ready = false;  // the peer's NAT is open
    bool reply_due = false;
    bool call_sent = false;
    bool sent_unprimed = false;  // our CALL_ME_MAYBE lacked the primed flag
    bool budget_exhausted = false;
    int calls_left = 0;
    std::size_t packets = 0;
    std::size_t bytes = 0;
  };

  // agent_punch.cc
  void maybe_start_round(Instant now);
  bool is_lan_retry_due(Instant now) const;
  void start_round(Instant now);
  void init_round(Instant now);
  void merge_candidates(Instant now);
  void prime_all(Instant now);
  void prime(Instant now, CandidatePair& pair);
  void on_call_timer(Instant now);
  void send_call_me_maybe(bool reply);
  void on_peer_ready(Instant now);
  void end_round(Instant now);
  void on_candidates_changed(Instant now);
  bool is_directly_reachable(const CandidatePair& pair) const;
  bool consume_probe_budget(Instant now, const CandidatePair& pair);
  std::vector<std::uint8_t> prime_ttls() const;
  std::vector<Candidate> advertised_candidates() const;

  // agent.cc
  CandidatePair* find_pair(const Endpoint& remote) const;
  RelayPath* find_relay(PathId path) const;
  ProbedPath* find_path(PathId path, const Endpoint& endpoint) const;
  ProbedPath* find_path(const SelectedPath& at) const { return find_path(at.path, at.endpoint); }
  CandidatePair* selected_pair() const;
  CandidatePair* add_pair(Instant now, const Candidate& candidate);
  void fail_over(Instant now);
  std::optional<Instant> next_probe(const RelayPath& relay) const;
  std::optional<Instant> next_padded_probe(const ProbedPath& path) const;
  std::optional<std::size_t> poll_padded_probe(Instant now, ProbedPath& path);
  void service_relay(Instant now, RelayPath& relay);
  void send_probe(Instant now, CandidatePair& pair, std::size_t mtu_bytes, std::uint8_t ttl = 0);
  void on_relay_nominated(Instant now);
  CandidatePair::Usage usage_of(const CandidatePair& pair) const;
  bool in_use() const;
  void on_used(Instant now);

  // agent_detour.cc
  void investigate_change(Instant now, const ProbedPath& path, const std::optional<Quality>& known,
                          Nanoseconds rtt);
  void on_measured(Instant now);
  bool should_measure(Instant now) const;
  Preference joint_preference() const { return std::max(config_.preference, remote_preference_); }
  bool is_pinned() const;
  void set_detour(Instant now, std::optional<PathId> path, Verdict verdict);
  void follow(Instant now, PathId path, const Measure& measure);
  Options detour_options(Instant now);
  void compare_paths(Instant now);
  void measure_if_due(Instant now, const SelectedPath& route, Verdict verdict);
  Load load_on(Instant now, const ProbedPath& path) const;
  void record_throughput(Instant now, PathMonitor& monitor, const Load& load);
  bool is_saturated(Instant now) const;
  std::optional<Measurement> measurement(PathId path) const;

  // agent_trial.cc
  void detect_policer(Instant now, Nanoseconds rtt);
  TrialReason trial_reason(Instant now) const;
  bool may_change_port() const;
  bool is_fresh_port_due(Instant now) const;
  bool is_tcp_due(Instant now) const;
  void try_cheaper_port(Instant now);
  bool is_worth_moving(Instant now, const ProbedPath& other, double gain) const;
  void request_trial(const SelectedPath& route, TrialPlan plan);
  bool verify_capacity(Instant now, const SelectedPath& route);
  void try_alternatives(Instant now, const Options& all);
  void complete_port_change(Instant now, const Endpoint& validated);

  // agent_selection.cc
  Options relay_options(Instant now) const;
  const RelayPath* best_relay() const;
  std::optional<SelectedPath> last_resort() const;
  void reselect(Instant now);
  void select(Instant now, const std::optional<SelectedPath>& next, Verdict verdict);
  void update_active(Instant now, Verdict verdict);
  void refresh_reason();
  Reason compute_reason() const;
  Reason diagnose_failure() const;
  Attempt describe_attempt(const CandidatePair& pair) const;
  Attempt describe_attempt(const RelayPath& relay) const;

  Config config_;
  ProbeBudget& budget_;
  MeasurementShare share_;
  Rng rng_;
  CandidateFilter filter_;
  stun::NatClass local_nat_;
  stun::NatClass remote_nat_;
  std::optional<Endpoint> observed_;
  bool udp_blocked_ = false;
  bool is_peer_punch_disabled_ = false, is_peer_search_disabled_ = false;
  std::vector<Candidate> table_candidates_;     // from hubs, filtered
  std::vector<Candidate> signaled_candidates_;  // from the last CALL_ME_MAYBE, filtered
  std::vector<CandidatePair> pairs_;            // at most kPairsMax, one per remote endpoint
  std::vector<RelayPath> relays_;               // at most kRelaysMax, one per path id
  PunchRound round_;
  std::optional<Instant> round_started_at_;  // on the current network
  // The network has changed. The peer learns LAN candidates only from CALL_ME_MAYBE, so one is due
  // even if a direct path works.
  bool must_announce_ = false;
  std::size_t failures_ = 0;              // consecutive failed rounds
  Reason failure_ = Reason::kNoResponse;  // cause of the last failure
  RateCap<kUnvalidatedProbesPerMinute> unvalidated_probes_{60s};
  Timers<Timer> timers_;
  // After the idle timeout we respond to probes but send none. Otherwise two idle nodes would keep
  // probing each other forever.
  bool dormant_ = false;
  std::optional<SelectedPath> selected_;  // the default path
  std::optional<SelectedPath> active_;    // the detour, or else the default path
  Explanation explanation_;
  Instant selected_at_;  // of the last reselect()
  Instant switched_at_;  // last switch to a direct path
  Reason reason_ = Reason::kIdle;
  Instant now_;           // time of the last call, for in_use()
  Instant demand_until_;  // failed rounds are retried until then
  std::optional<Instant> used_at_;
  OutgoingQueue outgoing_;
  bool has_moved_ = false, has_status_changed_ = false;  // pending events
  ReplayCache<8> seen_calls_;                            // CALL_ME_MAYBE transactions
  ReplayCache<64> seen_probes_;  // transactions mixed with their sequence numbers

  std::optional<PathId> detour_;
  bool is_avoiding_direct_ = false;
  std::map<PathId, Survey> surveys_;  // an entry outlives its relay until the hold is forgotten
  Preference remote_preference_ = Preference::kAuto;
  Traffic traffic_, remote_traffic_;
  DeliveryMeter meter_;
  Instant measure_until_, direct_seen_at_;
  Instant unsaturated_at_;  // when the active path last had spare capacity
  Instant ramping_until_;   // the winner of a trial is kept until then
  std::optional<PendingTrial> trial_;
  TrialBackoff port_backoff_, cost_backoff_, tcp_backoff_;
  // What is known about the selected path. A move resets it.
  struct Observations {
    bool has_carried_traffic = false;
    std::optional<Instant> acked_at, queued_at, policed_at;
    std::optional<Nanoseconds> min_rtt;
  } observations_;
  double peak_since_port_trial_ = 0;
  std::optional<Endpoint> successor_;  // of the direct path
  std::uint64_t compared_bytes_ = 0;   // traffic at the last compare_paths()
  std::optional<Instant> detour_changed_at_, followed_at_;
  std::uint32_t measure_sequence_ = 0;  // of the last MEASURE sent or followed
};
static_assert(TimedCore<PathAgent>);

}  // namespace ginnel::path

// ICE-like path selection for one peer: start on a relay, switch to a direct path once one is
// validated, and fall back when it fails. That is the default path. A PathComparator may replace it
// with a better relay.
//
//   agent.set_relays(now, relays);
//   agent.set_remote_candidates(now, candidates);
//   agent.request_direct(now);            // there is traffic for this peer
//   drain(agent, now, outbox, on_event);
//   agent.selected();                     // where to send data
//
// The agent handles only plaintext inner frames; the caller encrypts its output and authenticates
// its input. Nothing else changes a peer's endpoint. Not thread-safe. All containers are bounded.
#pragma once
#include <ginnel/result.h>

#include <array>
#include <deque>
#include <variant>
#include <vector>

#include "base/core.h"
#include "base/rng.h"
#include "base/timers.h"
#include "proto/path/candidate_pair.h"
#include "proto/path/comparator.h"
#include "proto/path/outgoing.h"
#include "proto/path/probe_budget.h"
#include "proto/path/rate_cap.h"
#include "proto/path/reason.h"
#include "proto/path/relay_path.h"

namespace ginnel::path {

struct Config {
  bool punch = true;             // [punch] enable
  Nanoseconds heartbeat{1s};     // direct path probe interval while active
  Nanoseconds keepalive{15s};    // idle probe interval; below the usual 30 s NAT timeout
  Nanoseconds idle_after{600s};  // idle time after which direct paths are dropped
  std::size_t mtu_bytes = 1500;  // of the outgoing interface
  // WireGuard (32), UDP (8) and IP (20 or 40) overhead.
  std::size_t overhead_v4_bytes = 60;
  std::size_t overhead_v6_bytes = 80;
  std::vector<Prefix> overlay;  // excluded from candidates
  Preference preference = Preference::kAuto;
  bool is_leader = false;  // true at exactly one end; see PathComparator
};

// The path that carries data to the peer.
struct SelectedPath {
  PathId path;        // kSocket or a relay
  Endpoint endpoint;  // of the peer, or of the relay
  PathKind kind = PathKind::kNone;
  friend bool operator==(const SelectedPath&, const SelectedPath&) = default;
};

struct PathSelected {
  SelectedPath selected;
};
struct PathLost {  // may be followed by PathSelected
  SelectedPath previous;
  Reason reason = Reason::kPathDied;
};
struct ReasonChanged {
  Reason reason = Reason::kIdle;
};
struct MtuChanged {
  SelectedPath path;
  std::size_t mtu_bytes = 0;
};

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

class PathAgent {
 public:
  using Event = std::variant<PathSelected, PathLost, ReasonChanged, MtuChanged>;
  // At this limit, new candidates and probes from new addresses are ignored.
  static constexpr std::size_t kPairsMax = 24;
  static constexpr std::size_t kRelaysMax = 8;   // further ones are ignored
  static constexpr std::size_t kEventsMax = 32;  // at the limit the oldest one is dropped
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
  // Sets the available relays in order of preference.
  void set_relays(Instant now, const std::vector<Relay>& relays);
  // Takes effect with the next measurement.
  void set_preference(Preference preference) { comparator_.set_preference(preference); }
  void relay_lost(Instant now, PathId path);
  // Revalidates all paths after a local interface change.
  void network_changed(Instant now);
  // Reports that packets of `mtu_bytes` are being lost (EMSGSIZE, ICMP packet too big, or a black
  // hole).
  void packet_too_large(Instant now, PathId path, const Endpoint& endpoint, std::size_t mtu_bytes);
  // Reconfirms the MTU of a path the next time that it carries data.
  void expire_mtu(Instant now, PathId path, const Endpoint& endpoint);
  // Validates an endpoint that a port search has found.
  void add_punched(Instant now, const Endpoint& remote);

  // --- traffic
  // Signals pending data for this peer and starts a hole punching round if one is due. Cheap.
  void request_direct(Instant now);
  // See PathComparator::set_traffic().
  void set_traffic(Instant now, Instant used_at, const Traffic& traffic) {
    comparator_.set_traffic(now, used_at, traffic);
  }
  // Reports that data was sent.
  void handle_sent(Instant now, PathId path, const Endpoint& to);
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
  Result<void, Drop> handle_measure_ack(Instant now, PathId path, ConstBytes body);

  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event();
  std::optional<Instant> next_timeout() const;

  // --- queries
  const std::optional<SelectedPath>& selected() const { return active_; }
  PathKind kind() const { return active_ ? active_->kind : PathKind::kNone; }
  Reason reason() const { return reason_; }
  // Returns true even if a better relay carries the data.
  bool has_direct_path() const { return selected_ && selected_->path == kSocket; }
  // Returns why the last hole punching round failed, if it did.
  std::optional<Reason> punch_failure() const;
  std::optional<Instant> last_received_from(const Endpoint& remote) const;
  // Smoothed RTT of the selected path.
  std::optional<Nanoseconds> rtt() const;
  // Recent probe loss rate of the selected path, or nullopt with too few samples.
  std::optional<double> loss(Instant now) const;
  // The largest IP packet that the selected path is known to carry.
  std::size_t mtu_bytes() const;
  // The largest inner packet that needs no fragmentation.
  std::size_t inner_mtu_bytes(MtuEstimate size = MtuEstimate::kConfirmed) const;
  // Returns true if the MTU was measured rather than assumed.
  bool mtu_is_settled() const;
  std::vector<Attempt> attempts() const;
  const PathComparator& comparator() const { return comparator_; }
  const CandidateFilter& filter() const { return filter_; }

 private:
  enum class Timer { kCall, kRoundEnd, kRetry, kIdle, kCount };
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
  CandidatePair* find_pair(const Endpoint& remote);
  const CandidatePair* find_pair(const Endpoint& remote) const;
  const Prober* selected_prober() const;
  const RelayPath* selected_relay() const;
  const MtuSearch* selected_mtu() const;
  RelayPath* find_relay(PathId path);
  MtuSearch* find_mtu(PathId path, const Endpoint& endpoint);
  CandidatePair* add_pair(Instant now, const Candidate& candidate);
  // Returns true if the selected path failed.
  bool service_pair(Instant now, CandidatePair& pair);
  void fail_over(Instant now);
  void service_relay(Instant now, RelayPath& relay);
  void send_probe(Instant now, CandidatePair& pair, std::size_t mtu_bytes, std::uint8_t ttl = 0);
  std::size_t overhead_to(const Endpoint& to) const;
  static std::size_t probe_padding(std::size_t overhead_bytes, std::size_t mtu_bytes);
  void on_relay_nominated(Instant now);
  CandidatePair::Usage usage_of(const CandidatePair& pair) const;
  RelayPath::Usage usage_of(const RelayPath& relay) const;
  bool in_use() const;
  void on_used(Instant now);
  void emit(Event event);

  // agent_detour.cc
  void on_measured(Instant now);
  void update_active(Instant now);

  // agent_selection.cc
  void reselect(Instant now);
  void select(Instant now, const std::optional<SelectedPath>& next);
  const CandidatePair* best_pair(Instant now) const;
  const RelayPath* best_relay() const;
  bool is_better(Instant now, const CandidatePair& challenger, const CandidatePair& current) const;
  void refresh_reason();
  Reason compute_reason() const;
  Reason diagnose_failure() const;
  Attempt describe_attempt(const CandidatePair& pair) const;
  Attempt describe_attempt(const RelayPath& relay) const;

  Config config_;
  ProbeBudget& budget_;
  Rng rng_;
  CandidateFilter filter_;
  stun::NatClass local_nat_;
  stun::NatClass remote_nat_;
  bool udp_blocked_ = false;
  std::vector<Candidate> table_candidates_;     // from hubs, filtered
  std::vector<Candidate> signaled_candidates_;  // from the last CALL_ME_MAYBE, filtered
  std::vector<CandidatePair> pairs_;            // at most kPairsMax, one per remote endpoint
  std::vector<RelayPath> relays_;               // at most kRelaysMax, one per path id
  PunchRound round_;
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
  PathComparator comparator_{config_.is_leader, config_.preference};
  Instant switched_at_;  // last switch to a direct path
  Reason reason_ = Reason::kIdle;
  Instant now_;           // time of the last call, for in_use()
  Instant demand_until_;  // failed rounds are retried until then
  std::optional<Instant> used_at_;
  OutgoingQueue outgoing_;
  std::deque<Event> events_;
  // Replay caches: CALL_ME_MAYBE transactions, and probe transactions mixed with their sequence
  // numbers.
  std::array<std::uint64_t, 8> seen_calls_{};
  std::array<std::uint64_t, 64> seen_probes_{};
  std::size_t next_seen_call_ = 0;
  std::size_t next_seen_probe_ = 0;
};
static_assert(TimedCore<PathAgent>);

}  // namespace ginnel::path

// Decides whether a session takes a *detour*: a relay other than its default path, which is the
// direct path if there is one. See docs/design/paths.md.
//
// One end of the session, the leader, sends MEASURE on each path while there is traffic. These
// frames also carry its results and its choice, which the follower adopts.
//
// Not thread-safe. Holds one entry per relay and one for the direct path.
#pragma once
#include <map>

#include "proto/path/delivery_meter.h"
#include "proto/path/outgoing.h"
#include "proto/path/quality.h"
#include "proto/path/relay_path.h"

namespace ginnel::path {

// The latest measurement of one path, for `ginnel why`.
struct Measurement {
  PathId path;
  Nanoseconds rtt{};
  double loss = 0;
  bool carries_less = false;  // than the default path did
  Instant at;
};

// The end whose `paths.prefer` keeps a session on the direct path. MEASURE does not carry the
// leader's preference, so the follower can only infer it from the absence of probes on the relays.
enum class PinnedBy : std::uint8_t { kNone, kSelf, kPeer, kProbablyPeer };

class PathComparator {
 public:
  // Measuring stops this long after the last traffic.
  static constexpr Nanoseconds kTrafficWindow = 3s;
  static constexpr Nanoseconds kInterval = 500ms;           // the default path and the detour
  static constexpr Nanoseconds kContenderInterval = 250ms;  // relays that may be better
  static constexpr Nanoseconds kSurveyInterval = 15s;       // other relays

  PathComparator(bool is_leader, Preference preference)
      : is_leader_(is_leader), preference_(preference) {}

  void set_preference(Preference value) { preference_ = value; }
  void set_relays(Instant now, const std::vector<RelayPath>& relays);
  // `path` is kSocket or one of the relays.
  void set_default(Instant now, PathId path, const Endpoint& endpoint);
  // `used_at` is the time of the last application traffic in either direction.
  void set_traffic(Instant now, Instant used_at, const Traffic& traffic);
  // Ends the detour, and avoids its relay for a while.
  void detour_failed(Instant now);

  // Returns the response.
  MeasureAck handle_measure(Instant now, PathId path, const Measure& measure);
  // Returns false if the response was not expected.
  bool handle_ack(Instant now, PathId path, const MeasureAck& ack);
  void handle_timeout(Instant now, OutgoingQueue& out);
  std::optional<Instant> next_timeout() const;

  const std::optional<PathId>& detour() const { return detour_; }
  // Whether the detour avoids a direct path. It still does for a minute after that path fails.
  bool is_bypassing() const { return detour_ && is_bypassing_; }
  bool is_active(Instant now) const { return now < active_until_; }
  // Whether there is traffic that another relay could serve better.
  bool wants_relays(Instant now) const;
  // Returns how much lower the RTT of `path` is than that of the current path, if it is lower.
  std::optional<Nanoseconds> lead_of(PathId path) const;
  std::vector<Measurement> measurements(Instant now) const;
  PinnedBy pinned_by(Instant now) const;

 private:
  // Exponential backoff that damps flapping, in the manner of RFC 2439.
  struct HoldDown {
    Instant until;
    Nanoseconds duration{};
    void extend(Instant now);
    bool is_forgotten(Instant now) const;
  };
  struct Throughput {
    double rate = 0;  // bytes per second
    Instant at;
  };
  struct Entry {
    Endpoint endpoint;
    std::optional<Instant> probed_at;  // follower only: the last MEASURE
    QualityEstimator estimator;        // leader only, like the members after `measurement`
    std::optional<Measurement> measurement;
    int first_probes = 0;
    Throughput peak;  // while it was the default path
    Nanoseconds peak_cost{};
    std::optional<Throughput> capacity;  // as a saturated detour
  };

  Preference joint_preference() const { return std::max(preference_, remote_preference_); }
  PathId current() const { return detour_.value_or(default_); }
  std::optional<Quality> quality_of(PathId path) const;
  void enforce_preference();
  void set_detour(Instant now, std::optional<PathId> path);

  Nanoseconds probe_interval(Instant now, PathId path, const Entry& entry) const;
  Measure make_measure(Instant now, PathId path, Entry& entry);
  Load load_on(Instant now, PathId path, const Traffic& remote) const;
  void record_peak(Instant now, Entry& entry);
  void record_capacity(Instant now, Entry& entry, Traffic::Limit limit);
  bool carries_less(Instant now, const Entry& entry) const;
  bool is_contender(Instant now, PathId path, const Entry& entry) const;
  bool has_direct_recovered(Instant now) const;
  void decide(Instant now);

  bool is_leader_;
  Preference preference_;
  Preference remote_preference_ = Preference::kAuto;
  std::map<PathId, Entry> paths_;
  PathId default_ = kSocket;
  std::optional<PathId> detour_;  // a key of paths_
  bool is_bypassing_ = false;
  std::optional<Instant> switched_at_;
  HoldDown hold_;  // on leaving the direct path
  // On returning to a relay. Kept apart from paths_, because an outage withdraws the relay.
  std::map<PathId, HoldDown> relay_holds_;
  Instant direct_failed_at_;

  Traffic traffic_;
  DeliveryMeter meter_;
  Instant active_until_;
  Instant next_tick_;
  Instant unsaturated_at_;      // when the detour last had spare capacity
  Instant uncapped_at_;         // when its rate limit was last not reached
  std::uint32_t sequence_ = 0;  // of the last MEASURE sent or followed
  std::optional<Instant> followed_at_;
};

}  // namespace ginnel::path

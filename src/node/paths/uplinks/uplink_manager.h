// Selects the uplink through which all of this node's paths leave. Each uplink has a PathMonitor,
// fed by PINGs to the hubs on the selected one, and by STUN requests on the others, where a PING
// would make the hub move the session. Hubs select no uplink: they answer where they are contacted.
//
// A dead uplink and a dead hub both cause silence. The node therefore leaves a silent uplink only
// after a hub has answered on another one, and the selected one has had time to answer too. The
// exception is State::kOffline: if nothing has worked for seconds, it also tries the uplinks that
// probes cannot judge, because they may block UDP.
//
// Index 0 is the host's own choice. In this class, a "trial" is the time that an uplink gets to
// carry a session, and has nothing to do with path::Trial.
#pragma once
#include "node/paths/hub_client/hub_client.h"

namespace ginnel::node {

class UplinkManager : Component {
 public:
  UplinkManager(const NodeContext& context, LocalEndpoints& local_endpoints,
                const HubClient& hub_client, Rng& rng)
      : Component(context), local_endpoints_(local_endpoints), hub_client_(hub_client), rng_(rng) {}

  // These two return true if the traffic must move to another uplink.
  bool set_uplinks(Instant now, std::vector<path::Uplink> uplinks);
  bool handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  void handle_stun_response(Instant now, const Endpoint& from, ConstBytes datagram);
  // Call for every received frame.
  void handle_frame(Instant now, const Session& session, const wireguard::Route& from,
                    const wire::Frame& frame);

  // Returns true if the session's packets leave through the selected uplink.
  bool carries(const Session& session) const;
  // Returns an endpoint of the hub that the selected uplink can reach, preferably one that has
  // responded there.
  std::optional<Endpoint> endpoint_of(const Session& hub) const;
  std::vector<path::UplinkStatus> status(Instant now) const;

  // A way to a hub over an uplink that is not selected.
  struct Standby {
    std::string name;
    Address source;
    Endpoint hub_endpoint;
    friend bool operator==(const Standby&, const Standby&) = default;
  };
  // In the order of preference, with those last that seem dead.
  std::vector<Standby> standbys(Instant now, const Session& hub) const;

 private:
  // What works through the selected uplink. The state determines which other uplinks are eligible,
  // and select_path() chooses among those by the estimates of their monitors.
  enum class State {
    kConnected,
    kImpaired,  // probes are answered, but data is dropped or no session has worked for a trial
    kSilent,    // probes are unanswered, because of either the uplink or the hubs
    kOffline,   // neither probes nor sessions have worked for a trial
  };
  struct Entry {
    path::PathMonitor monitor;
    path::HoldDown hold;
    std::optional<Instant> confirmed_at;  // first response since the selected uplink fell silent
    std::optional<Instant> contender_since;
    Endpoint responder;  // of the last STUN probe
    Instant burst_until, bursts_full_at;
    bool ignores_probes = false;  // a hub session works, so UDP is blocked
  };
  bool is_enabled() const { return entries_.size() > 1 && !config_.hub; }
  bool is_metered(std::size_t index) const;
  bool is_metered_backup(std::size_t index) const;
  void hold_down_selected(Instant now, const path::Uplink& next, bool is_outage);
  bool is_busy(Instant now) const;
  bool is_overdue(Instant now, const Entry& entry, Nanoseconds by) const;
  void handle_response(Instant now, std::uint64_t id);
  void review_sessions(Instant now);
  State state(Instant now) const;
  bool is_eligible(Instant now, State state, std::size_t index) const;
  path::Choice choose(Instant now) const;
  path::Verdict judge(Instant now, std::size_t index) const;
  path::Option option(Instant now, std::size_t index) const;
  void move_to(Instant now, std::size_t index, path::Verdict verdict);
  Nanoseconds probe_interval(Instant now, std::size_t index);
  std::vector<Endpoint> targets_of(std::size_t index, const Session& hub) const;
  std::vector<Endpoint> unvalidated_targets(Instant now, std::size_t index) const;
  bool can_reach(std::size_t index, const Endpoint& at) const;
  bool can_probe() const;
  void probe(Instant now, std::size_t index, std::size_t padded_bytes);

  LocalEndpoints& local_endpoints_;
  const HubClient& hub_client_;
  Rng& rng_;
  std::vector<Entry> entries_;                       // in the order of LocalEndpoints::uplinks()
  std::map<std::string, path::HoldDown> withdrawn_;  // uplinks that lost their route while selected
  std::size_t selected_ = 0;
  path::Explanation explanation_;
  path::DeliveryMeter meter_;
  std::optional<Instant> received_at_;  // any packet through an uplink
  Instant ticked_at_, selected_at_, padded_at_;
  Instant connected_at_;  // when a session last worked through the selected uplink
};

}  // namespace ginnel::node

// Selects the uplink through which all of this node's paths leave. Each uplink has a PathMonitor,
// fed by STUN requests to the hubs and, on the selected one, by the sessions' acknowledgments. A
// probe inside a session would make the hub move that session. Hubs select no uplink: they answer
// where they are contacted.
#pragma once
#include "node/hub_client/hub_client.h"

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
  void handle_stun_response(Instant now, ConstBytes datagram);
  // Call for every received frame.
  void handle_frame(Instant now, const Session& session, const wireguard::Route& from,
                    wire::FrameType type);

  // Returns true if the session's packets leave through the selected uplink.
  bool carries(const Session& session) const;
  // Returns an endpoint of the hub that the selected uplink can reach, preferably the current one.
  std::optional<Endpoint> endpoint_of(const Session& hub) const { return target(selected_, hub); }
  std::vector<path::UplinkStatus> status(Instant now) const;

 private:
  struct Entry {
    path::PathMonitor monitor;
    path::HoldDown hold;
    std::optional<Instant> confirmed_at;  // first response since the selected uplink fell silent
    std::optional<Instant> contender_since;
    Instant burst_until, bursts_full_at;
    bool ignores_probes = false;  // sessions work, so UDP is blocked or the hubs are down
  };
  bool is_enabled() const { return entries_.size() > 1 && !config_.hub; }
  bool is_busy(Instant now) const;
  bool is_overdue(Instant now, const Entry& entry, Nanoseconds by) const;
  void review_sessions(Instant now);
  path::Option option(Instant now, std::size_t index) const;
  void move_to(Instant now, std::size_t index, path::Verdict verdict);
  Nanoseconds probe_interval(Instant now, std::size_t index);
  std::optional<Endpoint> target(std::size_t index, const Session& hub) const;
  bool can_probe() const;
  void probe(Instant now, std::size_t index, std::size_t padded_bytes);

  LocalEndpoints& local_endpoints_;
  const HubClient& hub_client_;
  Rng& rng_;
  std::vector<Entry> entries_;  // in the order of LocalEndpoints::uplinks()
  std::size_t selected_ = 0;
  path::Explanation explanation_;
  path::DeliveryMeter meter_;
  std::optional<Instant> received_at_;  // any packet through an uplink
  Instant ticked_at_, selected_at_, padded_at_;
  Instant connected_at_;  // when a session last worked through the selected uplink
};

}  // namespace ginnel::node

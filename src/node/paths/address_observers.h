// Learns this node's public endpoint from peers, where the hubs are behind the same NAT or offer
// only one STUN port. Every PROBE_RESPONSE reports the probe's source (RFC 8445 section 7.2.5.3.1),
// so any peer with a direct path is an observer. Runs only while traffic lacks a direct path.
#pragma once
#include "node/paths/path_manager.h"

namespace ginnel::node {

class AddressObservers : Component {
 public:
  AddressObservers(const NodeContext& context, LocalEndpoints& local_endpoints, PathManager& paths)
      : Component(context),
        opener_(context.services.opener),
        local_endpoints_(local_endpoints),
        paths_(paths) {}

  // Starts to look for observers if hole punching has failed for the session. Cheap.
  void review(Instant now, const Session& session);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_tick_; }

 private:
  struct Observation {
    Endpoint endpoint;
    Instant expires_at;
  };

  void collect(Instant now);
  void recruit(Instant now);
  bool is_untried(const Peer& peer) const;

  Service<SessionOpener> opener_;
  LocalEndpoints& local_endpoints_;
  PathManager& paths_;
  std::map<Id, Observation> observations_;
  std::vector<Id> recruits_;  // whose sessions were opened at the last tick
  Id cursor_;                 // the last peer considered
  Instant recruits_bucket_;
  Instant needed_until_;
  std::optional<Instant> next_tick_;
};

}  // namespace ginnel::node

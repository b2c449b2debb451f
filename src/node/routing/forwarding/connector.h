// Implements the connection policies:
//
//   connect = "eager"         open a session to every online peer
//   when_hubs_lost = "stop"   block peer traffic while no hub is reachable
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

class Connector : Component {
 public:
  explicit Connector(const NodeContext& context)
      : Component(context),
        opener_(context.services.opener),
        stopped_(config_.stop_without_hubs && !config_.hub) {}

  void connect_to_all(Instant now);
  void handle_hubs_changed(Instant now, bool has_online_hub);
  // Returns true if traffic with non-hub peers is blocked.
  bool is_stopped() const { return stopped_; }
  // Hub sessions are exempt so that they can reconnect.
  bool is_stopped(const Session& session) const {
    return stopped_ && !session.is_to_hub() && !session.wg_client;
  }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return retry_at_; }

 private:
  Service<SessionOpener> opener_;
  bool stopped_;
  std::optional<Instant> retry_at_;
};

}  // namespace ginnel::node

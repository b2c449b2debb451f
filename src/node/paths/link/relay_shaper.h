// Shapes all traffic through a hub's relay to the rate that the hub announced in RELAY_RATE.
// Queueing here avoids wasting uplink on packets that the hub would drop.
//
//   const auto permit = shaper.send_permit(now, session);   // before building a packet
//   shaper.on_sent(now, session, route, bytes);             // after sealing it
//   shaper.on_idle(now, session);                           // when it has no more to send
//
// At the limit, sessions are served by deficit round robin and woken in turn. Each may borrow a
// little from its next turns, so that small messages are not delayed.
#pragma once
#include <deque>
#include <map>

#include "base/token_bucket.h"
#include "node/core/component.h"
#include "proto/wire/registration.h"

namespace ginnel::node {

class RelayShaper : Component {
 public:
  explicit RelayShaper(const NodeContext& node) : Component(node) {}

  void handle_frame(Instant now, const Session& hub, ConstBytes body);
  void remove_session(wireguard::PeerHandle session);

  congestion::SendPermit send_permit(Instant now, const Session& session);
  // Probes and probe responses bypass the queue but are rate-limited. Returns false if this one
  // must be dropped.
  bool may_probe(Instant now, const Session& session, const wireguard::Route& route);
  // `bytes` includes the relay headers.
  void on_sent(Instant now, const Session& session, const wireguard::Route& route,
               std::size_t bytes);
  void on_idle(Instant now, const Session& session);
  // Whether the session's IP packets must go through the shaper.
  bool shapes_ip(const Session& session) const;
  // Whether the session may send nothing until woken, even if its timers are due.
  bool is_throttled(const Session& session) const;
  // This node's current share of the hub's relay in bytes per second, if that is limited.
  std::optional<std::uint64_t> share_at(const Session& hub) const;
  // The relay rate limit toward `peer` in bytes per second, if any.
  std::optional<std::uint64_t> rate_to(const Id& peer) const;

  std::optional<Instant> next_timeout() const;
  void handle_timeout(Instant now);

 private:
  struct Waiter {
    wireguard::PeerHandle session;
    std::size_t borrowed_bytes = 0;
    bool is_throttled = false;  // the last permit was empty
  };
  struct HubShaper {
    wire::RelayRate rate;
    std::optional<Instant> fair_share_expires_at;
    Instant free_at;  // when all sent data has drained at the current rate
    std::optional<Instant> next_turn;
    std::deque<Waiter> waiters;  // each session at most once

    bool is_first(wireguard::PeerHandle session) const {
      return !waiters.empty() && waiters.front().session == session;
    }
  };

  void for_each_limited_hub(std::optional<wireguard::Route> route, const auto& visit) const;
  std::optional<wireguard::PeerHandle> bottleneck_hub(
      const std::optional<wireguard::Route>& route) const;
  void set_rate(HubShaper& shaper, const wire::RelayRate& rate);
  void schedule_next(Instant now, HubShaper& shaper);
  void wake_all(const HubShaper& shaper);

  static constexpr TokenBucket kProbes{32, 50ms};

  std::map<wireguard::PeerHandle, HubShaper> shapers_;  // by hub
  KeyedTokenBucket<wireguard::PeerHandle> probes_{kProbes};
};

}  // namespace ginnel::node

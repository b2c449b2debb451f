// Relaying through nodes that are not hubs.
//
//   1. A relay sets a flag in its signed network info, which hubs send to nodes with traffic.
//   2. While two nodes exchange traffic, each finds a direct path to the same few relays.
//   3. Each sends RELAY_BIND with the other's Id, and repeats it to keep its slot.
//   4. RELAY_BOUND returns the slot, and the other node's index once that has a slot too.
//   5. PathManager offers the relay to the session's path agent, as it does with hubs.
//
// A relay grants a slot only to a node that it reaches directly, so peer relays do not form chains.
// Slots expire unless they are renewed, so an idle node costs a relay nothing.
//
// A hub does not know which of its nodes need a relay, so the relay sends it a slot unasked.
#pragma once
#include <set>

#include "node/paths/path_manager.h"
#include "node/paths/relay/relay_server.h"

namespace ginnel::node {

class PeerRelays : Component {
 public:
  static constexpr Nanoseconds kRetryInterval = 1s;
  static constexpr Nanoseconds kRenewInterval = 5s;
  // Slots and bindings expire this long after their last renewal.
  static constexpr Nanoseconds kLifetime = 60s;
  // A binding carries no new traffic this close to its expiry, because the other end's slot may
  // have been renewed earlier.
  static constexpr Nanoseconds kExpiryMargin = 2 * kRenewInterval;
  // A hub that has this many slots ignores further offers.
  static constexpr std::size_t kOffersMax = 256;

  PeerRelays(const NodeContext& context, PathManager& paths, RelayServer& server)
      : Component(context),
        opener_(context.services.opener),
        directory_service_(context.services.directory),
        paths_(paths),
        server_(server) {}

  // Starts to look for relays if the session could use one. Cheap.
  void review(Instant now, const Session& session);
  void handle_bind(Instant now, Session& client, ConstBytes body);
  void handle_bound(Instant now, Session& relay, ConstBytes body);
  void handle_session_closing(const Session& session);

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_tick_; }

  // The sessions with the relays at which this node has a slot.
  const std::set<wireguard::PeerHandle>& in_use() const { return in_use_; }

 private:
  void grant_slot(Instant now, Session& client, const Id& peer);
  void add_user(Instant now, const Session& session);
  void set_slot(Session& relay, const wire::RelayBound& bound);
  void handle_offer(Instant now, Session& relay, const wire::RelayBound& bound);
  bool wants_relays(Instant now, const Session& session) const;
  std::vector<Id> choose_relays(const Id& peer) const;
  void request_bindings(Instant now, Session& session);
  // Returns false if the session needs no further attention.
  bool maintain(Instant now, Session& session);
  void release_unused_slots();

  Service<SessionOpener> opener_;
  Service<DirectoryService> directory_service_;
  PathManager& paths_;
  RelayServer& server_;
  std::set<wireguard::PeerHandle> users_;  // sessions that have or want bindings
  std::set<wireguard::PeerHandle> in_use_;
  std::optional<Instant> next_tick_;
};

}  // namespace ginnel::node

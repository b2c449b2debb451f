// Persists the last known endpoints of a few peers and dials them when no hub responds. That keeps
// them reachable, and they may know where the hubs are now or relay to them. Unused on hubs, which
// persist their registered nodes instead.
#pragma once
#include "node/core/identity/stored_peers.h"
#include "node/paths/path_manager.h"

namespace ginnel::node {

class PeerCache : Component {
 public:
  // The least recently used peers are dropped beyond this.
  static constexpr std::size_t kPeersMax = 64;
  // Peers that were never contacted fill the cache up to this size.
  static constexpr std::size_t kPeersMin = 16;
  // This many peer relays take precedence over other peers.
  static constexpr std::size_t kPeerRelaysMax = 8;
  // These refreshes run while a hub is online, in addition to those after a change.
  static constexpr Nanoseconds kFirstRefreshDelay = 20s;
  static constexpr Nanoseconds kRefreshInterval = 10min;
  // How long to wait for a hub before dialing peers.
  static constexpr Nanoseconds kHubGracePeriod = 3s;
  static constexpr Nanoseconds kRedialInterval = 60s;

  PeerCache(const NodeContext& context, Directory& directory, const LocalEndpoints& local_endpoints,
            PathManager& paths)
      : Component(context),
        session_control_(context.services.session_control),
        admission_(context.services.admission),
        mutable_directory_(directory),
        local_endpoints_(local_endpoints),
        paths_(paths) {}
  void start(Instant now, ConstBytes stored);
  void handle_hubs_changed(Instant now, bool has_online_hub);
  // Call when a session becomes ready or changes its route.
  void handle_session_changed(Instant now, const Session& session);
  void handle_idle_change(Instant now) {
    if (dial_at_ && !idle_.is_idle()) dial_at_ = std::min(*dial_at_, now + kHubGracePeriod);
  }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  // Stores the cache if it has changed.
  void save();

  // Whether this node may contact peers without a hub.
  bool may_dial() const;
  // Returns the session with the holder of a certificate, or null if it is not admitted.
  Session* open_session(Instant now, ConstBytes chain);
  // Discards the session's paths and starts a handshake at `endpoint`, unless a hub can relay.
  void dial(Instant now, Session& session, const Endpoint& endpoint);

 private:
  bool is_enabled() const;
  std::vector<StoredPeer> select_peers() const;
  void prune();
  void dial_all(Instant now);

  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Directory& mutable_directory_;  // aliases directory_
  const LocalEndpoints& local_endpoints_;
  PathManager& paths_;
  std::vector<StoredPeer> peers_;  // most recently used first
  ByteVector stored_;
  std::optional<Instant> refresh_at_, dial_at_;  // at most one is set
  std::optional<Instant> save_at_;
  Instant save_bucket_;
};

}  // namespace ginnel::node

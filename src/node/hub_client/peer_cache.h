// Persists the last known addresses of a few peers and dials them when no hub responds. They may
// know where the hubs are now (see HubAnnouncer), even if all hubs moved while this node was off.
// Unused on hubs, which persist their registered nodes instead.
#pragma once
#include "node/core/component.h"
#include "node/identity/stored_peers.h"

namespace ginnel::node {

class PeerCache : Component {
 public:
  static constexpr std::size_t kPeersMax = 16;
  // Refreshes run while a hub is online.
  static constexpr Nanoseconds kFirstRefreshDelay = 20s;
  static constexpr Nanoseconds kRefreshInterval = 10min;
  // How long to wait for a hub before dialing peers.
  static constexpr Nanoseconds kHubGracePeriod = 3s;
  static constexpr Nanoseconds kRedialInterval = 60s;

  PeerCache(const NodeContext& context, Directory& directory)
      : Component(context),
        session_control_(context.services.session_control),
        admission_(context.services.admission),
        mutable_directory_(directory) {}
  void start(Instant now, ConstBytes stored);
  void handle_hubs_changed(Instant now, bool has_online_hub);
  void handle_idle_change(Instant now) {
    if (dial_at_ && !idle_.is_idle()) dial_at_ = std::min(*dial_at_, now + kHubGracePeriod);
  }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  bool is_enabled() const;
  std::vector<StoredPeer> select_peers() const;
  void dial_all(Instant now);
  void dial(Instant now, const StoredPeer& peer);

  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Directory& mutable_directory_;  // aliases directory_
  std::vector<StoredPeer> peers_;
  ByteVector stored_;
  std::optional<Instant> refresh_at_, dial_at_;  // at most one is set
};

}  // namespace ginnel::node

// Connects the members on a LAN while they have no hub. Such a node broadcasts beacons, and every
// member that receives one dials it. A beacon is only a hint: the handshake authenticates the peer.
#pragma once
#include "base/token_bucket.h"
#include "node/paths/hub_client/peer_cache.h"
#include "proto/wire/beacon.h"

namespace ginnel::node {

class LanDiscovery : Component {
 public:
  // The interval between beacons doubles within these bounds, or up to an idle node's backoff.
  static constexpr Nanoseconds kIntervalMin = 1s;
  static constexpr Nanoseconds kIntervalMax = 15s;

  LanDiscovery(const NodeContext& context, const LocalIdentity& own, std::uint64_t epoch,
               const LocalEndpoints& local_endpoints, PeerCache& cache, Rng& rng)
      : Component(context),
        key_(wire::beacon_key(own.network)),
        epoch_(epoch),
        local_endpoints_(local_endpoints),
        cache_(cache),
        rng_(rng) {}

  void handle_hubs_changed(Instant now, bool has_online_hub);
  // Restarts the backoff, because the network has changed or the node is in use again.
  void expedite(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

  // --- Driver API (Config::lan_discovery)
  // Whether the driver should listen on wire::kBeaconPort.
  bool is_enabled() const;
  void handle_datagram(Instant now, const Address& from, ConstBytes bytes);
  // Returns a datagram to broadcast on every LAN.
  std::optional<ByteVector> poll_beacon() { return std::exchange(beacon_, std::nullopt); }

 private:
  // A session that moves to `endpoint` unless the peer responds where it is.
  struct Suspect {
    Endpoint endpoint;
    Instant since;
  };

  void dial_suspects(Instant now);

  crypto::SymmetricKey key_;
  std::uint64_t epoch_;
  const LocalEndpoints& local_endpoints_;
  PeerCache& cache_;
  Rng& rng_;
  std::optional<Instant> beacon_at_;  // set while no hub is online
  Nanoseconds interval_ = kIntervalMin;
  std::optional<ByteVector> beacon_;
  Instant receive_bucket_;
  KeyedTokenBucket<Address> source_limit_{{16, 200ms}};
  std::map<wireguard::PeerHandle, Suspect> suspects_;
};

}  // namespace ginnel::node

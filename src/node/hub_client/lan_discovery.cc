#include "node/hub_client/lan_discovery.h"

#include "base/token_bucket.h"

namespace ginnel::node {
namespace {

// A beacon may cost a certificate check and a handshake. The excess is dropped.
constexpr TokenBucket kBeaconLimit{64, 20ms};
// A session that has been silent for longer may have neither a path nor valid keys.
constexpr Nanoseconds kBeaconSilenceMax = 5s;

}  // namespace

bool LanDiscovery::is_enabled() const {
  return config_.lan_discovery && cache_.may_dial() && !local_endpoints_.is_on_loopback();
}

void LanDiscovery::handle_hubs_changed(Instant now, bool has_online_hub) {
  if (has_online_hub || !config_.lan_discovery) return beacon_at_.reset();
  if (beacon_at_) return;
  beacon_at_ = now + PeerCache::kHubGracePeriod;
  interval_ = kIntervalMin;
}

void LanDiscovery::expedite(Instant now) {
  if (beacon_at_ && std::exchange(interval_, kIntervalMin) > kIntervalMin)
    beacon_at_ = std::min(*beacon_at_, now + kIntervalMin);
}

void LanDiscovery::handle_timeout(Instant now) {
  if (!beacon_at_ || now < *beacon_at_) return;
  // All nodes of a LAN lose their hubs together, so they need jitter.
  beacon_at_ = now + rng_.between(interval_ / 2, interval_);
  interval_ = std::min(2 * interval_, std::max(kIntervalMax, idle_.backoff()));
  if (!is_enabled()) return;
  beacon_ = wire::seal_beacon({local_endpoints_.port(), epoch_, to_vector(self_.chain)}, key_,
                              rng_.array<crypto::kXNonceBytes>());
}

void LanDiscovery::handle_datagram(Instant now, const Address& from, ConstBytes bytes) {
  if (!is_enabled() || !local_endpoints_.is_local(from)) return;
  const auto beacon = wire::open_beacon(bytes, key_);
  if (!beacon || equal(beacon->chain, self_.chain)) return;
  if (!kBeaconLimit.try_consume(now, receive_bucket_)) return;
  Session* session = cache_.open_session(now, beacon->chain);
  if (!session) return;
  const Endpoint at{from, beacon->port};
  if (session->has_key_pair) {
    const std::uint64_t known = session->hello.peer_epoch();
    const bool is_there = session->route == wireguard::Route{kSocket, at};
    const bool is_alive = session->last_activity() > now - kBeaconSilenceMax;
    if (is_there ? beacon->epoch == known : is_alive && beacon->epoch <= known) return;
  }
  cache_.dial(now, *session, at);
}

}  // namespace ginnel::node

#include "node/paths/hub_client/lan_discovery.h"

#include "base/timers.h"
#include "node/core/ping_ids.h"

namespace ginnel::node {
namespace {

// A beacon may cost a certificate check and a handshake. The excess is dropped.
constexpr TokenBucket kBeaconLimit{64, 20ms};
// Allows for a handshake, since the keys of an idle session may have expired.
constexpr Nanoseconds kSuspectTimeout = 2s;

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

std::optional<Instant> LanDiscovery::next_timeout() const {
  std::optional<Instant> out = beacon_at_;
  for (const auto& [handle, suspect] : suspects_)
    out = earlier(out, suspect.since + kSuspectTimeout);
  return out;
}

void LanDiscovery::dial_suspects(Instant now) {
  std::erase_if(suspects_, [&](const auto& entry) {
    const auto& [handle, suspect] = entry;
    Session* session = find(handle);
    if (!session || session->last_activity() >= suspect.since) return true;
    if (now < suspect.since + kSuspectTimeout) return false;
    cache_.dial(now, *session, suspect.endpoint);
    return true;
  });
}

void LanDiscovery::handle_timeout(Instant now) {
  dial_suspects(now);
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
  if (!source_limit_.allows(now, from) || !kBeaconLimit.try_consume(now, receive_bucket_))
    return out_.count_drop(DropReason::kRequestLimit);
  source_limit_.try_consume(now, from);
  Session* session = cache_.open_session(now, beacon->chain);
  if (!session) return;
  const Endpoint at{from, beacon->port};
  if (!session->has_key_pair) return cache_.dial(now, *session, at);
  // Beacons can be forged, so a session moves only after it has failed a test of our own.
  const bool is_there = session->route == wireguard::Route{kSocket, at};
  if (is_there && beacon->epoch == session->hello.peer_epoch()) return;
  const auto [suspect, is_new] = suspects_.try_emplace(session->handle, Suspect{at, now});
  if (session->route == wireguard::Route{kSocket, suspect->second.endpoint})
    suspect->second.endpoint = at;
  if (is_new) (void)sessions_.push_frame(*session, wire::Ping{.id = kLivenessProbeId});
}

}  // namespace ginnel::node

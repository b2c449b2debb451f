#include "node/core/node_state.h"

#include <algorithm>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::node {
namespace {

// A crash loses the timestamps of one store interval, and peers would reject lower ones as replays.
// The clock soon passes them unless it has gone back, in which case they must be skipped. A crash
// during a slow commit also loses the handshake that caused it, which can be a rekey interval later
// than the saved one.
wireguard::Timestamp skip_unsaved(wireguard::Timestamp saved, Wall wall) {
  constexpr Nanoseconds kUnsavedMax = HandshakeHistory::kStoreInterval + 1s;
  constexpr Nanoseconds kSkipped = 3min;
  if (saved <= wireguard::Timestamp::from_wall(wall + kUnsavedMax)) return saved;
  const std::uint64_t seconds = Reader(ginnel::bytes_of(saved.bytes)).u64be();
  Writer(std::as_writable_bytes(std::span(saved.bytes))).u64be(seconds + kSkipped / 1s);
  return saved;
}

wireguard::Config device_config(const Config& config, const HandshakeHistory& history, Wall wall) {
  wireguard::Config out;
  out.last_timestamp_sent = skip_unsaved(history.last_sent(), wall);
  out.rekey_after_time = config.rekey_after;
  if (config.rekey_after < out.reject_after_time / 2) {
    out.reject_after_time = std::max(3 * config.rekey_after / 2, config.rekey_after + 10s);
  }
  return out;
}

}  // namespace

NodeState::NodeState(Config node_config, LocalIdentity local_identity,
                     const PersistentState& stored, std::uint64_t epoch, Rng node_rng, Instant now,
                     Wall wall)
    : config(std::move(node_config)),
      identity(std::move(local_identity)),
      rng(std::move(node_rng)),
      clock{wall, now},
      out(config.forwarding_threads),
      directory(config.network_name, identity.network),
      trust(identity.network, identity.id(), identity.uses_shared_secret()),
      handshakes(stored.handshakes),
      device(device_config(config, handshakes, wall), identity.session.clone(), rng.fork("wg"), now,
             wall),
      sessions(epoch, config.window_budget_bytes) {
  trust.pins().load(stored.pins);
  trust.authority().load(stored.records);
  // The certificate may have expired, or the clock may be wrong. Renewal and the hub diagnosis
  // deal with that.
  self = trust.describe(records::parse_certificate(identity.chain).value(),
                        SharedBytes(identity.chain));
  (void)trust.pins().claim(self);
}

}  // namespace ginnel::node

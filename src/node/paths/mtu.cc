// Path MTU discovery. A session without a path agent uses padded PINGs.
#include <algorithm>

#include "node/core/ping_ids.h"
#include "node/paths/path_manager.h"
#include "proto/wire/ping.h"

namespace ginnel::node {

wireguard::Route PathManager::first_hop(const wireguard::Route& route) const {
  const Session* hub = is_relay_path(route.path) ? find(relay_hub(route.path)) : nullptr;
  if (!hub) return route;
  const std::optional<wireguard::Route>& hop =
      (hub->is_direct() ? *hub : sessions_.first_hop(*hub)).default_route();
  return hop ? *hop : route;
}

std::size_t PathManager::relay_hops(const wireguard::Route& route) const {
  if (!is_relay_path(route.path)) return 0;
  const Session* hub = find(relay_hub(route.path));
  return hub && hub->route && !hub->is_direct() ? 2 : 1;
}

std::size_t PathManager::overhead_to(const wireguard::Route& route) const {
  constexpr std::size_t kUdpBytes = 8;
  const std::size_t ip = first_hop(route).endpoint.address.is_v4() ? 20 : 40;
  return wireguard::kDataOverheadBytes + relay_hops(route) * relay::kHeaderBytes + kUdpBytes + ip;
}

path::MtuSearch* PathManager::mtu_search(const Session& session) {
  if (!session.path.agent) return session.path.mtu_search.get();
  path::ProbedPath* const path = session.path.agent->active_path();
  return path ? &path->mtu : nullptr;
}

std::size_t PathManager::inner_mtu(const Session& session, MtuEstimate estimate) const {
  if (session.uses_path(kTcp) || session.wg_client || !session.route) return config_.tun_mtu;
  const path::MtuSearch* const search = mtu_search(session);
  const std::size_t mtu = search ? (search->*estimate)() : path::kMtuAssumedBytes;
  return path::inner_bytes(mtu, overhead_to(*session.route));
}

std::size_t PathManager::mtu_to(const Session& session) const {
  const std::size_t repair = session.is_managed() ? PeerLink::kOverheadBytes : 0;
  return std::min(inner_mtu(session, &path::MtuSearch::confirmed) - repair, config_.tun_mtu);
}

// To or from a hub, the first large packet starts discovery and must not be lost, so use the
// minimum size until it finishes. Sessions that are not ready cannot probe and are exempt.
std::size_t PathManager::frame_capacity(const Session& session) const {
  const bool unknown =
      (!session.path.agent || session.is_to_hub()) && session.is_ready() && !mtu_is_known(session);
  return unknown || session.hello.is_unanswered()
             ? kSafePlaintextBytes
             : inner_mtu(session, &path::MtuSearch::conservative);
}

void PathManager::start_mtu_discovery(Instant now, Session& session) {
  if (session.path.agent && !session.uses_path(kTcp)) session.path.agent->handle_large_sent(now);
  if (session.path.agent && !session.is_to_hub()) return;
  if (session.wg_client || !session.is_ready()) return;
  wake(session);
  if (!session.path.mtu_search)
    session.path.mtu_search = std::make_unique<path::MtuSearch>(local_endpoints_.interface_mtu());
  path::MtuSearch* const search = mtu_search(session);
  if (!search) return;
  if (!search->is_settled() && !search->running()) search->start(now);
  if (!session.path.agent) search->on_used(now);
}

// WireGuard clients are not probed; they use the TUN MTU.
bool PathManager::mtu_is_known(const Session& session) const {
  if (session.wg_client || session.uses_path(kTcp)) return true;
  return mtu_search(session) && mtu_search(session)->is_settled();
}

// Updates the forwarding table if the MTU changed.
void PathManager::publish_mtu(Session& session) {
  const std::pair mtu{static_cast<std::uint32_t>(mtu_to(session)), mtu_is_known(session)};
  const auto before = std::exchange(session.path.published, mtu);
  if (before != mtu) out_.forwarding_changed(session.handle);
  // If the MTU has dropped, the congestion controller has taken the loss of the oversized packets
  // for congestion, and must start over.
  if (session.link() && mtu.first + PeerLink::kOverheadBytes < before.first)
    session.link()->path().reset_controller();
}

// Returns nullopt while no probe can be sent, so that the timer does not spin.
std::optional<Instant> PathManager::next_mtu_probe(const Session& session) const {
  if (!session.path.mtu_search || !session.route || !session.is_ready()) return std::nullopt;
  if (session.path.agent) return std::nullopt;
  if (session.uses_path(kTcp)) return std::nullopt;  // no MTU limit
  return device_.current_key_pair(session.handle) ? session.path.mtu_search->next() : std::nullopt;
}

std::optional<Transmit> PathManager::poll_mtu_probe(Instant now, Session& session,
                                                    Bytes plaintext) {
  if (!next_mtu_probe(session)) return std::nullopt;
  const auto size = session.path.mtu_search->poll_due(now, rtt(session));
  publish_mtu(session);
  if (!size) return std::nullopt;
  const std::size_t inner = path::inner_bytes(*size, overhead_to(*session.route));
  const ByteVector padding(inner - wire::kFrameHeaderBytes - wire::kPingFixedBytes);
  const wire::Ping ping{.id = kMtuProbeId,
                        .sequence = static_cast<std::uint32_t>(*size),
                        .timestamp = static_cast<std::uint64_t>(now.ns),
                        .padding = padding};
  return Transmit{.path = session.route->path,
                  .to = session.route->endpoint,
                  .size = wire::write_frame(ping, plaintext.first(inner))};
}

void PathManager::handle_mtu_probe_reply(Instant now, Session& session, const wire::Ping& echo) {
  if (!session.path.mtu_search) return;
  session.path.mtu_search->on_probe_acked(now, echo.sequence);
  publish_mtu(session);
}

// A black hole drops a whole flight, so check the MTU early (RFC 8899 section 4.3).
void PathManager::handle_losses(Instant now, Session& session, std::size_t packets) {
  constexpr std::size_t kBlackHolePackets = 8;
  if (packets == 0 || !mtu_search(session)) return;
  // A black hole builds no queue. Loss behind a long one is congestion, which probes would add to.
  if (session.link()) {
    const congestion::PathStats stats = session.link()->path().stats();
    if (stats.min_rtt > 0ns && stats.smoothed_rtt > stats.min_rtt + 250ms) return;
  }
  if (mtu_search(session)->is_settled()) mtu_search(session)->doubt();
  // If small packets get through, their ACKs report the large ones as lost one at a time. The
  // losses are therefore added up.
  const bool adds_up = session.link() && packets > session.repair->lost % kBlackHolePackets;
  if (packets >= kBlackHolePackets || adds_up) mtu_search(session)->expire(now);
  if (session.path.agent) session.path.agent->handle_lost(now);
}

void PathManager::handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes) {
  const std::size_t mtu = datagram_bytes + (to.address.is_v4() ? 28 : 48);  // IP and UDP headers
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->route) continue;
    if (first_hop(*session->route).endpoint != to) continue;
    if (mtu_search(*session)) mtu_search(*session)->on_packet_too_large(now, mtu);
    wake(*session);
    publish_mtu(*session);
  }
}

}  // namespace ginnel::node

// Finds how large a packet to a peer may be. Between peers the path agent does this. For a session
// without an agent, with a hub, it is done here with padded PINGs.
#include <algorithm>

#include "node/paths/paths.h"
#include "node/ping_ids.h"
#include "proto/control/ping.h"

namespace ginnel::node {

wg::Route Paths::first_leg(const wg::Route& route) const {
  const Session* hub = is_relay_path(route.path) ? find(hub_of(route.path)) : nullptr;
  if (!hub) return route;
  const std::optional<wg::Route>& leg = sessions_.first_leg(*hub).route;
  return leg ? *leg : route;
}

std::size_t Paths::relays_on(const wg::Route& route) const {
  if (!is_relay_path(route.path)) return 0;
  const Session* hub = find(hub_of(route.path));
  return hub && hub->route && is_relay_path(hub->route->path) ? 2 : 1;
}

std::size_t Paths::overhead_to(const wg::Route& route) const {
  constexpr std::size_t kUdpBytes = 8;
  const std::size_t ip = first_leg(route).endpoint.address.is_v4() ? 20 : 40;
  return wg::kDataOverheadBytes + relays_on(route) * relay::kHeaderBytes + kUdpBytes + ip;
}

std::size_t Paths::room(const Session& session, path::Size size) const {
  if (session.goes_by(kTcp)) return config_.tun_mtu;
  if (session.path.agent) return session.path.agent->inner_mtu_bytes(size);
  if (session.stock || !session.route) return config_.tun_mtu;
  const std::size_t mtu =
      session.path.size ? session.path.size->bytes(size) : path::kMtuAssumedBytes;
  return path::inner_bytes(mtu, overhead_to(*session.route));
}

std::size_t Paths::mtu_to(const Session& session) const {
  const std::size_t repair = session.is_repaired() ? LinkRepair::kOverheadBytes : 0;
  return std::min(room(session, path::Size::kConfirmed) - repair, config_.tun_mtu);
}

// Without an agent the search begins with the first large packet. That packet must not be lost
// meanwhile, so until the result is known all packets are small. A session that is not ready cannot
// be searched, and is not limited by this.
std::size_t Paths::frames_room(const Session& session) const {
  const bool unknown = !session.path.agent && session.is_ready() && !mtu_is_known(session);
  return unknown || session.hello.is_unanswered() ? kLeastRoom : room(session, path::Size::kSure);
}

void Paths::search_size(Instant now, Session& session) {
  if (session.path.agent || session.stock || !session.is_ready()) return;
  wake(session);
  if (!session.path.size) {
    session.path.size = std::make_unique<path::MtuSearch>(place_.interface_mtu());
    session.path.size->start(now);
  }
  session.path.size->note_used(now);
}

// The path of a stock peer is not searched: it gets packets up to the device's MTU.
bool Paths::mtu_is_known(const Session& session) const {
  if (session.stock || session.goes_by(kTcp)) return true;
  return session.path.agent ? session.path.agent->mtu_is_settled()
                            : session.path.size && session.path.size->is_settled();
}

// If the result has changed, the forwarding table must be made again.
void Paths::announce_size(Session& session) {
  const std::pair mtu{static_cast<std::uint32_t>(mtu_to(session)), mtu_is_known(session)};
  if (std::exchange(session.path.published, mtu) != mtu) out_.forwarding_changed();
}

// nullopt: never, or not before there is a session. A deadline that cannot be met must not be set.
std::optional<Instant> Paths::size_test_due(const Session& session) const {
  if (!session.path.size || !session.route || !session.is_ready()) return std::nullopt;
  if (session.goes_by(kTcp)) return std::nullopt;  // every size passes
  return device_.current_key_pair(session.handle) ? session.path.size->next() : std::nullopt;
}

std::size_t Paths::poll_size_test(Instant now, Session& session, Bytes plaintext) {
  if (!size_test_due(session)) return 0;
  const auto size = session.path.size->take_due(now, rtt(session));
  announce_size(session);
  if (!size) return 0;
  const std::size_t inner = path::inner_bytes(*size, overhead_to(*session.route));
  const ByteVector padding(inner - control::kFrameHeaderBytes - control::kPingFixedBytes);
  const control::Ping ping{.id = kSizeTest,
                           .sequence = static_cast<std::uint32_t>(*size),
                           .stamp = static_cast<std::uint64_t>(now.ns),
                           .padding = padding};
  return control::write_frame(ping, plaintext.first(inner));
}

void Paths::handle_size_answer(Instant now, Session& session, const control::Ping& echo) {
  if (!session.path.size) return;
  session.path.size->note_answered(now, echo.sequence);
  announce_size(session);
}

void Paths::handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes) {
  const std::size_t mtu = datagram_bytes + (to.address.is_v4() ? 28 : 48);  // IP and UDP headers
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->route) continue;
    if (first_leg(*session->route).endpoint != to) continue;
    if (session->path.agent) {
      session->path.agent->packet_too_large(now, session->route->path, to, mtu);
      run(now, *session);
    } else if (session->path.size) {
      session->path.size->note_too_large(now, mtu);
      wake(*session);
    }
    announce_size(*session);
  }
}

}  // namespace ginnel::node

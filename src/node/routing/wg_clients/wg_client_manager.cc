#include "node/routing/wg_clients/wg_client_manager.h"

#include <algorithm>

#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "node/core/persistent_state.h"

namespace ginnel::node {
namespace {

// WireGuard's REJECT_AFTER_TIME, after which a silent client has no valid key pair.
constexpr Nanoseconds kClientOnlineWindow = 180s;

WgClientConfig to_tunnel_config(const WgClientList::Client& client) {
  WgClientConfig out;
  out.name = client.name;
  out.key = client.key;
  for (const Address& address : client.addresses) out.allowed.push_back(Prefix::host(address));
  out.has_mesh_access = true;
  return out;
}

Error add_client_error(Errc code, const WgClientConfig& client, const std::string& reason) {
  return {code, "WireGuard client " + client.name + " cannot be added: " + reason,
          hints::kListNamesInUse};
}

wireguard::PeerConfig make_client_peer_config(WgClientConfig& client) {
  wireguard::PeerConfig out;
  if (client.preshared) {
    out.preshared = crypto::PresharedKey(std::span<const std::byte, 32>(*client.preshared));
    crypto::wipe(*client.preshared);
  }
  out.persistent_keepalive = std::chrono::seconds(client.keepalive_seconds);
  return out;
}

}  // namespace

void WgClientManager::start(Instant now, std::vector<WgClientConfig> configured) {
  for (WgClientConfig& client : configured) {
    if (const auto added = add(now, std::move(client)); !added) {
      out_.notice(Notice::Level::kError, added.error().code, added.error().text);
    }
  }
}

// --- The network's clients

void WgClientManager::load_hub_moves(ConstBytes stored,
                                     const std::vector<records::RecordPtr>& records) {
  hub_moves_.load(stored);
  hub_moves_.observe(records);
}

void WgClientManager::review_hubs() {
  hub_moves_.observe(trust_.authority().set().select(records::kind_of<records::HubInfo>()));
  if (recorded_.empty()) return;
  if (auto row = hub_moves_.take_unsaved()) out_.store(kHubMovesRecord, *std::move(row));
}

void WgClientManager::refresh(Instant now) {
  recorded_ = records::wg_clients(trust_.authority());
  std::erase_if(recorded_, [](const WgClientList::Client& client) { return client.is_revoked; });
  reconcile(now);
}

// As between nodes, the first holder of an address keeps it. See AdmissionControl for the reverse.
bool WgClientManager::is_usable(const Address& address) const {
  const Session* tunnel = find_by_address(address);
  if (trust_.pins().holder_of(address) || (tunnel && !tunnel->has_mesh_access())) return false;
  return !address.is_v4() || config_.overlay_v4.contains(address);
}

void WgClientManager::reconcile(Instant now) {
  const Pins& pins = trust_.pins();
  WgClientList list;
  next_end_.reset();
  for (WgClientList::Client client : recorded_) {
    // Any member of a shared-secret network can sign a client, which therefore must not displace a
    // node. Nobody else can revoke it, so it must not outlast its gateway either.
    if (trust_.authority().uses_shared_secret() &&
        (pins.holder_of_name(client.name) || !pins.contains(client.gateway)))
      continue;
    std::erase_if(client.addresses, [&](const Address& address) { return !is_usable(address); });
    const Wall end = records::end_of(client.tenure);
    const bool has_ended = end <= validation_time(now);
    if (client.tenure.end != 0 && !has_ended) next_end_ = std::min(end, next_end_.value_or(end));
    list.add(client, has_ended || client.is_orphaned);
  }
  std::swap(list, clients_);
  update_tunnels(now);
  if (list == clients_) return;
  out_.forwarding_changed();
  emit(RoutesChanged{});
}

void WgClientManager::update_tunnels(Instant now) {
  std::vector<Session*> stale;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (!session->has_mesh_access()) continue;
    const WgClientList::Client* client = clients_.find(session->wg_client->name);
    const bool is_current = client && tunnel_of(*client) == session &&
                            session->wg_client->allowed == to_tunnel_config(*client).allowed;
    if (!is_current) stale.push_back(session);
  }
  for (const Session* session : stale) {
    out_.notice(Notice::Level::kInfo, {}, "removed WireGuard client " + session->wg_client->name);
    session_control_->drop_session(session->handle,
                                   {Errc::kUnreachable, "the peer was revoked", ""});
  }
  for (const auto& [name, client] : clients_.all()) {
    if (client.gateway != self_.id || tunnel_of(client) || is_key_of_node(client.key)) continue;
    (void)add(now, to_tunnel_config(client));  // the daemon reports a client without a tunnel
  }
}

// A stolen admin key could otherwise keep out the node that brings its removal.
bool WgClientManager::is_key_of_node(const crypto::SessionPublic& key) const {
  const Pins& pins = trust_.pins();
  return std::ranges::any_of(pins.addresses(), [&](const auto& pinned) {
    return pins.find(pinned.second)->session_key == key;
  });
}

Session* WgClientManager::tunnel_of(const WgClientList::Client& client) const {
  const auto handle = client.gateway == self_.id ? device_.find_peer(client.key) : std::nullopt;
  Session* session = handle ? sessions_.find(*handle) : nullptr;
  return session && session->has_mesh_access() ? session : nullptr;
}

std::vector<Prefix> WgClientManager::served_addresses() const {
  std::vector<Prefix> out;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (session->has_mesh_access())
      std::ranges::copy(session->wg_client->allowed, std::back_inserter(out));
  }
  return out;
}

bool WgClientManager::is_gateway() const {
  return std::ranges::any_of(sessions_.wg_clients(),
                             [](const auto& entry) { return entry.second->has_mesh_access(); });
}

std::vector<Id> WgClientManager::online_clients(Instant now) const {
  std::vector<Id> out;
  for (const auto& [name, client] : clients_.all()) {
    const Session* tunnel = tunnel_of(client);
    if (tunnel && is_online(now, *tunnel)) out.push_back(client.id);
    if (out.size() == wire::RouteAdvertisement::kOnlineClientsMax) break;
  }
  return out;
}

// --- Tunnels

// With such a range, a client could intercept and spoof the members that this node does not know.
bool WgClientManager::overlaps_overlay(const Prefix& range) const {
  const Prefix overlay_v6 = Prefix::make(wire::overlay_ipv6(trust_.network(), self_.id), 48);
  return std::ranges::any_of(
      std::array{config_.overlay_v4, overlay_v6}, [&](const Prefix& overlay) {
        return overlay.contains(range.address) || range.contains(overlay.address);
      });
}

Result<void, Error> WgClientManager::check(const WgClientConfig& client) const {
  const bool is_name_of_node = client.name == self_.name || directory_.find_name(client.name);
  if (find_name(client.name) || (is_name_of_node && !client.has_mesh_access)) {
    return Fail(add_client_error(Errc::kNameTaken, client, "name already in use"));
  }
  if (client.key == device_.public_key()) {
    return Fail(add_client_error(Errc::kUsage, client, "the key belongs to this node"));
  }
  if (device_.find_peer(client.key)) {
    return Fail(add_client_error(Errc::kExists, client, "key already in use"));
  }
  const auto is_taken = [&](const Address& address) {
    return std::ranges::count(self_.addresses, address) > 0 || trust_.pins().holder_of(address) ||
           directory_.find_address(address) || find_by_address(address);
  };
  for (const Prefix& prefix : client.allowed) {
    if (!prefix.is_host() && overlaps_overlay(prefix)) {
      return Fail(add_client_error(
          Errc::kAddressInUse, client,
          prefix.text() + " overlaps the overlay, in which only single addresses are allowed"));
    }
    const bool host_taken = prefix.is_host() && is_taken(prefix.address);
    if (host_taken || sessions_.find_wg_client(prefix)) {
      return Fail(add_client_error(Errc::kAddressInUse, client,
                                   "address already in use: " + prefix.text()));
    }
  }
  return {};
}

bool WgClientManager::is_online(Instant now, const Session& session) {
  const auto last_received = session.last_activity();
  return last_received && now - *last_received < kClientOnlineWindow;
}

Result<void, Error> WgClientManager::add(Instant now, WgClientConfig client) {
  if (auto checked = check(client); !checked) return checked;
  wireguard::PeerConfig config = make_client_peer_config(client);
  config.last_accepted_timestamp = handshakes_.max_accepted(client.key);
  const auto handle = device_.add_peer(now, client.key, std::move(config));
  client.preshared.reset();
  if (!handle) {
    const bool weak = handle.error() == wireguard::PeerError::kWeakKey;
    return Fail(add_client_error(weak ? Errc::kUsage : Errc::kInternal, client,
                                 weak ? "weak key" : "too many peers"));
  }
  Session& session = sessions_.add(*handle, client.key);
  sessions_.set_wg_client(session, std::make_unique<WgClientConfig>(std::move(client)));
  if (session.wg_client->endpoint)
    session_control_->set_route(now, session, {kSocket, *session.wg_client->endpoint});
  out_.forwarding_changed();
  return {};
}

void WgClientManager::set_resolved(Instant now, std::string_view name,
                                   const std::vector<Endpoint>& endpoints) {
  Session* session = find_name(name);
  if (!session || endpoints.empty()) return;
  std::optional<Endpoint>& current = session->wg_client->endpoint;
  if (current && std::ranges::count(endpoints, *current) > 0) return;
  current = endpoints.front();
  session_control_->set_route(now, *session, {kSocket, *current});
  device_.start_handshake(now, session->handle);
}

const WgClientConfig* WgClientManager::find_configured(std::string_view name) const {
  const Session* session = sessions_.find_wg_client(name);
  return session && !session->has_mesh_access() ? session->wg_client.get() : nullptr;
}

Session* WgClientManager::find_name(std::string_view name) const {
  return sessions_.find_wg_client(PeerSpec::parse(name, config_.network_name).name);
}

Session* WgClientManager::find_by_address(const Address& address) const {
  return sessions_.find_wg_client(address);
}

}  // namespace ginnel::node

#include "node/wg_clients/wg_client_manager.h"

#include <algorithm>

#include "base/peer_spec.h"
#include "node/identity/bootstrap.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

// WireGuard's REJECT_AFTER_TIME, after which a silent client has no valid key pair.
constexpr Nanoseconds kClientOnlineWindow = 180s;

wire::WgClient to_advertised_client(const WgClientConfig& client) {
  wire::WgClient out{.name = client.name, .tags = client.tags, .key = client.key};
  for (const Prefix& prefix : client.allowed) {
    if (prefix.is_host()) out.addresses.push_back(prefix.address);
  }
  return out;
}

Error add_client_error(Errc code, const WgClientConfig& client, const std::string& reason) {
  return {code, "WireGuard client " + client.name + " cannot be added: " + reason,
          "run `ginnel peers` to see names and addresses in use"};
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

Result<void, Error> WgClientManager::check(const WgClientConfig& client) const {
  const std::string& name = client.name;
  if (name == self_.name || find_name(name) || directory_.find_name(name) ||
      directory_.is_ambiguous(name)) {
    return Fail(add_client_error(Errc::kNameTaken, client, "name already in use"));
  }
  if (client.key == device_.public_key()) {
    return Fail(add_client_error(Errc::kUsage, client, "the key belongs to this node"));
  }
  if (device_.find_peer(client.key)) {
    return Fail(add_client_error(Errc::kExists, client, "key already in use"));
  }
  for (const Prefix& prefix : client.allowed) {
    const bool host_taken = prefix.is_host() && is_taken(prefix.address);
    if (host_taken || std::ranges::count(sessions_.wg_client_prefixes(), prefix) > 0) {
      return Fail(add_client_error(Errc::kAddressInUse, client,
                                   "address already in use: " + prefix.text()));
    }
  }
  return check_mesh_access(client);
}

Result<void, Error> WgClientManager::check_mesh_access(const WgClientConfig& client) const {
  if (!client.has_mesh_access) return {};
  const KnownWgClient* other = names_->clients().find(client.name);
  if ((other && other->via != self_.id) || trust_.pins().holder_of_name(client.name)) {
    return Fail(add_client_error(Errc::kNameTaken, client, "name already in use"));
  }
  if (!to_advertised_client(client).is_valid()) {
    return Fail(
        add_client_error(Errc::kUsage, client,
                         "it needs one or two addresses, and at most 4 tags of 64 characters"));
  }
  if (advertised_clients({}).size() < wire::kWgClientsMax) return {};
  return Fail(add_client_error(Errc::kUsage, client,
                               "a node supports at most 64 clients with network access"));
}

bool WgClientManager::is_online(Instant now, const Session& session) {
  const auto last_received = session.last_activity();
  return last_received && now - *last_received < kClientOnlineWindow;
}

std::vector<wire::WgClient> WgClientManager::advertised_clients(Instant now) const {
  std::vector<wire::WgClient> out;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (!session->has_mesh_access()) continue;
    out.emplace_back(to_advertised_client(*session->wg_client)).is_online =
        is_online(now, *session);
  }
  return out;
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

void WgClientManager::remove(std::string_view name) {
  const Session* session = find_name(name);
  if (session)
    session_control_->drop_session(session->handle,
                                   {Errc::kUnreachable, "the peer was revoked", ""});
}

Session* WgClientManager::find_name(std::string_view name) const {
  const std::string wanted = PeerSpec::parse(name, config_.network_name).name;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (session->wg_client->name == wanted) return session;
  }
  return nullptr;
}

Session* WgClientManager::find_by_address(const Address& address) const {
  Session* best = nullptr;
  int best_length = -1;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    for (const Prefix& prefix : session->wg_client->allowed) {
      if (prefix.length <= best_length || !prefix.contains(address)) continue;
      best = session;
      best_length = prefix.length;
    }
  }
  return best;
}

// --- Address allocation for `ginnel wg export`

bool WgClientManager::is_taken(const Address& address) const {
  return std::ranges::count(self_.addresses, address) > 0 || directory_.find_address(address) ||
         trust_.pins().holder_of(address) || find_by_address(address) ||
         names_->clients().via(address).value_or(self_.id) != self_.id;
}

// Treats the key as an identity key, so that addresses are derived the same way as for nodes.
Result<std::vector<Address>, Error> WgClientManager::free_addresses(
    const crypto::SessionPublic& key) const {
  const auto as_identity = crypto::IdentityPublic::from(key.bytes());
  const Id id = wire::derive_id(trust_.network(), Role::kPeer, *as_identity);
  const auto v4 = find_free_address(id, config_.overlay_v4,
                                    [&](const Address& address) { return !is_taken(address); });
  if (v4) return std::vector<Address>{*v4, wire::overlay_ipv6(trust_.network(), id)};
  return Fail(Error{Errc::kAddressInUse, "no free address in " + config_.overlay_v4.text(), ""});
}

}  // namespace ginnel::node

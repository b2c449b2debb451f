#include "node/wg_clients/wg_client_registry.h"

#include "base/peer_spec.h"
#include "proto/records/registry.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

WgClientConfig to_tunnel_config(const wire::WgClient& client) {
  WgClientConfig out;
  out.name = client.name;
  out.key = client.key;
  for (const Address& address : client.addresses) out.allowed.push_back(Prefix::host(address));
  out.has_mesh_access = true;
  out.tags = client.tags;
  return out;
}

}  // namespace

Wall end_of(const wire::WgClient& client, const Id& gateway, const TrustStore& trust) {
  const Wall own =
      records::end_of(trust.authority().tenure_of(client.id(trust.network(), gateway)));
  const Pins::Entry* creator =
      client.creator == gateway ? nullptr : trust.pins().find(client.creator);
  return creator ? std::min(own, trust.end_of(creator->provenance)) : own;
}

bool is_revoked(const wire::WgClient& client, const Id& gateway,
                const records::Authority& authority) {
  const Id id = client.id(authority.network(), gateway);
  return authority.is_revoked(id) || authority.is_offboarded(authority.tenure_of(id).owner) ||
         authority.is_revoked(client.creator);
}

// Format: version u64le, count u8, the clients as advertised, then the disabled keys.
void WgClientRegistry::store(std::uint64_t new_version) {
  version_ = new_version;
  ByteVector bytes(wire::RouteAdvertisement::kBytesMax + disabled_.size() * crypto::kKeyBytes);
  Writer w(bytes);
  w.u64le(version_).u8(static_cast<std::uint8_t>(exported_.size()));
  for (const wire::WgClient& client : exported_) wire::write_wg_client(w, client);
  for (const crypto::SessionPublic& key : disabled_) w.put(key.bytes());
  out_.store("wg-clients", to_vector(w.written()));
}

std::optional<StoredWgClients> StoredWgClients::parse(ConstBytes stored) {
  StoredWgClients out;
  Reader r(stored);
  out.version = r.u64le();
  for (std::size_t count = r.u8(); count > 0; --count) {
    auto client = wire::read_wg_client(r);
    if (!client) return std::nullopt;
    out.exported.push_back(*std::move(client));
  }
  while (r.ok() && r.remaining() > 0)
    out.disabled.push_back(wire::read_key<crypto::SessionPublic>(r));
  if (!r.ok()) return std::nullopt;
  return out;
}

void WgClientRegistry::start(Instant now, ConstBytes stored,
                             std::vector<WgClientConfig> configured) {
  StoredWgClients records = StoredWgClients::parse(stored).value_or(StoredWgClients());
  version_ = records.version;
  exported_ = std::move(records.exported);
  for (const crypto::SessionPublic& key : records.disabled) {
    if (std::ranges::count(configured, key, &WgClientConfig::key) > 0) disabled_.insert(key);
  }
  for (WgClientConfig& client : configured) {
    configured_tags_[client.key] = client.tags;
    if (disabled_.contains(client.key) ||
        is_revoked({.name = client.name, .addresses = {}, .key = client.key}, self_.id,
                   trust_.authority())) {
      out_.notice(Notice::Level::kWarning, "",
                  "WireGuard client " + client.name + " is revoked; remove it from ginnel.toml");
    } else if (const auto added = tunnels_.add(now, std::move(client)); !added) {
      out_.notice(Notice::Level::kError, std::string(code_name(added.error().code)),
                  added.error().text);
    }
  }
  reconcile(now);
}

// --- Administration

// Another node must not gain access through a client that it does not have itself.
Result<void, Error> WgClientRegistry::check_creator(const wire::WgClient& client) const {
  if (client.creator == self_.id) return {};
  const std::string hint = "run the command on " + self_.name;
  const Peer* creator = directory_.find(client.creator);
  if (!creator) return Fail(Error{Errc::kDenied, client.creator.text() + " is not a member", hint});
  for (const auto& tag : client.tags) {
    if (std::ranges::count(creator->record.tags, tag) > 0) continue;
    return Fail(Error{Errc::kDenied,
                      creator->record.name + " cannot grant the tag " + tag.first + "=" +
                          tag.second + ", which it does not have",
                      hint});
  }
  if (!records::Registry(trust_.authority(), self_.identity_key).is_retired(client.name)) return {};
  return Fail(Error{Errc::kNameTaken, "the name " + client.name + " was revoked", hint});
}

Result<void, Error> WgClientRegistry::add(Instant now, wire::WgClient client) {
  const auto reject = [&](Errc code, const char* reason, const char* hint) {
    return Fail(
        Error{code, "WireGuard client " + client.name + " cannot be added: " + reason, hint});
  };
  if (auto allowed = check_creator(client); !allowed) return allowed;
  if (is_revoked(client, self_.id, trust_.authority()))
    return reject(Errc::kRevoked, "its key was revoked", "generate a new key");
  if (end_of(client, self_.id, trust_) <= wall(now))
    return reject(Errc::kRevoked, "its end date has passed", "generate a new key");
  if (auto checked = tunnels_.check(to_tunnel_config(client)); !checked) return checked;
  const auto collides = [&](const wire::WgClient& other) {
    return other.name == client.name || other.key == client.key;
  };
  // A revoked client's record goes only when it is in the way.
  const bool is_full = advertised(now).size() >= wire::kWgClientsMax;
  std::erase_if(exported_, [&](const wire::WgClient& other) {
    return (is_full || collides(other)) && is_revoked(other, self_.id, trust_.authority());
  });
  if (std::ranges::any_of(exported_, collides) || advertised(now).size() >= wire::kWgClientsMax)
    return reject(Errc::kExists, "a suspended client has its name, key or slot",
                  "revoke that client first");
  if (records::Registry(trust_.authority(), {}).has_ended_client(client.name, wall(now)))
    return reject(Errc::kNameTaken, "a client that has ended has its name",
                  "revoke that client first");
  if (auto added = tunnels_.add(now, to_tunnel_config(client)); !added) return added;
  client.created_seconds = std::max<std::uint64_t>(records::to_seconds(wall(now)), 1);
  out_.notice(Notice::Level::kInfo, "",
              "enrolled WireGuard client " + client.name + ", created by " + client.creator.text());
  exported_.push_back(std::move(client));
  store(records::next_version(wall(now), version_));
  observer_->nodes_changed(now);
  return {};
}

void WgClientRegistry::withdraw(Instant now, const wire::WgClient& client) {
  remove(client);
  store(records::next_version(wall(now), version_));
  observer_->nodes_changed(now);
}

bool WgClientRegistry::revoke(Instant now, std::string_view name) {
  KnownWgClient client{{PeerSpec::parse(name, config_.network_name).name, {}}, self_.id};
  const auto record = std::ranges::find(exported_, client.name, &wire::WgClient::name);
  const Session* tunnel = tunnels_.find_name(name);
  if (!tunnel && record == exported_.end()) return false;
  client.key = tunnel ? tunnel->key : record->key;
  remove(client);
  store(records::next_version(wall(now), version_));
  observer_->nodes_changed(now);
  return true;
}

void WgClientRegistry::remove(const wire::WgClient& client) {
  if (tunnel_of(client)) tunnels_.remove(client.name);
  const auto has_key = [&](const wire::WgClient& record) { return record.key == client.key; };
  if (std::erase_if(exported_, has_key) == 0) disabled_.insert(client.key);
  out_.notice(Notice::Level::kInfo, "", "removed WireGuard client " + client.name);
}

// --- Replication

std::vector<wire::WgClient> WgClientRegistry::advertised(Instant now) const {
  std::vector<wire::WgClient> out = exported_;
  for (wire::WgClient& tunnel : tunnels_.advertised_clients(now)) {
    if (const auto record = std::ranges::find(out, tunnel.key, &wire::WgClient::key);
        record != out.end()) {
      record->is_online = tunnel.is_online;
    } else if (out.size() < wire::kWgClientsMax) {
      if (configured_tags_.contains(tunnel.key)) tunnel.tags = configured_tags_.at(tunnel.key);
      out.push_back(std::move(tunnel));
    }
  }
  return out;
}

void WgClientRegistry::recover(const wire::RouteAdvertisement& own) {
  if (own.wg_clients_version <= version_) return;
  for (const wire::WgClient& client : std::exchange(exported_, {})) {
    if (tunnel_of(client)) tunnels_.remove(client.name);
  }
  for (const wire::WgClient& client : own.wg_clients) {
    if (client.is_exported()) exported_.emplace_back(client).is_online = false;
  }
  store(own.wg_clients_version);
  out_.notice(Notice::Level::kInfo, "",
              "recovered newer WireGuard client records from the network");
}

void WgClientRegistry::reconcile(Instant now) {
  std::vector<wire::WgClient> clients = exported_;
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    const auto tags = configured_tags_.find(session->key);
    if (tags != configured_tags_.end())
      clients.push_back({.name = session->wg_client->name,
                         .addresses = {},
                         .tags = tags->second,
                         .key = session->key,
                         .creator = self_.id});
  }
  for (wire::WgClient& client : clients) {
    client.tags = trust_.authority().retag(client.id(trust_.network(), self_.id), client.tags);
    update_tunnel(now, client);
  }
}

bool WgClientRegistry::is_creator_member(const wire::WgClient& client) const {
  return client.creator == self_.id || own_.uses_shared_secret() ||
         trust_.pins().contains(client.creator);
}

Session* WgClientRegistry::tunnel_of(const wire::WgClient& client) const {
  Session* session = tunnels_.find_name(client.name);
  return session && session->key == client.key ? session : nullptr;
}

void WgClientRegistry::update_tunnel(Instant now, const wire::WgClient& client) {
  Session* tunnel = tunnel_of(client);
  if (!is_creator_member(client) || end_of(client, self_.id, trust_) <= wall(now) ||
      is_revoked(client, self_.id, trust_.authority())) {
    if (!tunnel) return;
    tunnels_.remove(client.name);
    out_.notice(Notice::Level::kInfo, "", "removed WireGuard client " + client.name);
  } else if (!tunnel) {
    // Retried while its name or address is taken.
    (void)tunnels_.add(now, to_tunnel_config(client));
  } else if (std::exchange(tunnel->wg_client->tags, client.tags) != client.tags) {
    out_.forwarding_changed();
  }
}

}  // namespace ginnel::node

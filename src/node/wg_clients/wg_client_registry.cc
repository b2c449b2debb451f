#include "node/wg_clients/wg_client_registry.h"

#include "base/peer_spec.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

// A gateway can remove its client without a signed revocation. It leaves this much of its quota
// unused, so that a node in control.wg_admins cannot exhaust it.
constexpr std::size_t kNodeRevocationReserve = kRevocationsPerSigner / 2;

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

bool apply_hub_decisions(wire::WgClient& client, const Id& gateway, const TrustStore& trust,
                         const MemberRegistry& members) {
  const Id id = client.id(trust.network(), gateway);
  for (const Id& subject : {id, client.creator}) {
    if (trust.revoked().contains(subject) || members.is_revoked(subject)) return false;
  }
  if (const auto* changed = trust.overrides().find(OverrideTable::Kind::kTags, id)) {
    client.tags.clear();
    for (const auto& [key, value] : changed->tags) client.tags.emplace_back(key, value);
    if (!client.is_valid()) client.tags.clear();
  }
  return true;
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
    if (disabled_.contains(client.key)) {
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
    if (std::ranges::count(trust_.tags_of(creator->record), tag) > 0) continue;
    return Fail(Error{Errc::kDenied,
                      creator->record.name + " cannot grant the tag " + tag.first + "=" +
                          tag.second + ", which it does not have",
                      hint});
  }
  if (!hub_.is_name_retired(client.name)) return {};
  return Fail(Error{Errc::kNameTaken, "the name " + client.name + " was revoked", hint});
}

Result<void, Error> WgClientRegistry::add(Instant now, wire::WgClient client) {
  const auto reject = [&](Errc code, const char* reason, const char* hint) {
    return Fail(
        Error{code, "WireGuard client " + client.name + " cannot be added: " + reason, hint});
  };
  if (auto allowed = check_creator(client); !allowed) return allowed;
  if (!apply_hub_decisions(client, self_.id, trust_, hub_.members()))
    return reject(Errc::kRevoked, "its key was revoked", "generate a new key");
  if (auto checked = tunnels_.check(to_tunnel_config(client)); !checked) return checked;
  const auto collides = [&](const wire::WgClient& other) {
    return other.name == client.name || other.key == client.key;
  };
  if (std::ranges::any_of(exported_, collides) || advertised(now).size() >= wire::kWgClientsMax)
    return reject(Errc::kExists, "a suspended client has its name, key or slot",
                  "revoke that client first");
  if (auto added = tunnels_.add(now, to_tunnel_config(client)); !added) return added;
  client.created_seconds = std::max<std::uint64_t>(wire::unix_seconds(wall(now)), 1);
  out_.notice(Notice::Level::kInfo, "",
              "enrolled WireGuard client " + client.name + ", created by " + client.creator.text());
  exported_.push_back(std::move(client));
  store(wire::next_key_binding_sequence(wall(now), version_));
  observer_->nodes_changed(now);
  return {};
}

void WgClientRegistry::withdraw(Instant now, const wire::WgClient& client) {
  remove(client);
  store(wire::next_key_binding_sequence(wall(now), version_));
  observer_->nodes_changed(now);
}

bool WgClientRegistry::revoke(Instant now, std::string_view name) {
  KnownWgClient client{{PeerSpec::parse(name, config_.network_name).name, {}}, self_.id};
  const auto record = std::ranges::find(exported_, client.name, &wire::WgClient::name);
  const Session* tunnel = tunnels_.find_name(name);
  if (!tunnel && record == exported_.end()) return false;
  client.key = tunnel ? tunnel->key : record->key;
  remove(client);
  store(wire::next_key_binding_sequence(wall(now), version_));
  (void)hub_.revoke_wg_client(now, client, kNodeRevocationReserve);  // fails on a peer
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

// The version grows by one instead of following the clock. Otherwise a restored gateway that
// applies a revocation would outrank the newer records that it has yet to recover.
void WgClientRegistry::reconcile(Instant now) {
  const auto before = std::pair(exported_, disabled_.size());
  std::vector<wire::WgClient> revoked;
  for (wire::WgClient& client : exported_) {
    if (!apply_hub_decisions(client, self_.id, trust_, hub_.members())) revoked.push_back(client);
  }
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (std::ranges::count(exported_, session->key, &wire::WgClient::key) > 0) continue;
    wire::WgClient configured{
        .name = session->wg_client->name, .addresses = {}, .key = session->key};
    if (!apply_hub_decisions(configured, self_.id, trust_, hub_.members()))
      revoked.push_back(configured);
  }
  for (const wire::WgClient& client : revoked) {
    remove(client);
    // If it was the creator that was revoked, this retires the client's name too.
    if (!hub_.members().is_revoked(client.id(trust_.network(), self_.id)))
      (void)hub_.revoke_wg_client(now, {client, self_.id}, kNodeRevocationReserve);
  }
  for (const wire::WgClient& client : exported_) update_tunnel(now, client);
  if (before != std::pair(exported_, disabled_.size())) store(version_ + 1);
}

// A node loses its pins when it is cut off, and regains them after `ginnel nodes --keep`.
bool WgClientRegistry::is_creator_member(const wire::WgClient& client) const {
  if (client.creator == self_.id || hub_.uses_shared_secret()) return true;
  return !hub_.is_cut_off(client.creator) && trust_.pins().contains(client.creator);
}

Session* WgClientRegistry::tunnel_of(const wire::WgClient& client) const {
  Session* session = tunnels_.find_name(client.name);
  return session && session->key == client.key ? session : nullptr;
}

void WgClientRegistry::update_tunnel(Instant now, const wire::WgClient& client) {
  Session* tunnel = tunnel_of(client);
  if (!is_creator_member(client)) {
    if (tunnel) tunnels_.remove(client.name);
  } else if (!tunnel) {
    // Retried while its name or address is taken.
    (void)tunnels_.add(now, to_tunnel_config(client));
  } else if (std::exchange(tunnel->wg_client->tags, client.tags) != client.tags) {
    out_.forwarding_changed();
  }
}

}  // namespace ginnel::node

#include "base/peer_spec.h"
#include "node/admin/administration.h"

namespace ginnel::node {

// Finds a client that is not revoked. One that has lost its name to an older one needs its Id.
std::optional<records::WgClientState> Administration::find_client(std::string_view peer) const {
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  const auto id = spec.id ? spec.id : names_->clients().holder_of_name(spec.name);
  for (records::WgClientState& client : records::wg_clients(authority_)) {
    if (client.id == id && !client.is_revoked) return std::move(client);
  }
  return std::nullopt;
}

Result<void, Error> Administration::check_client_signer(const std::string& action,
                                                        const Id& gateway) const {
  if (!authority_.uses_shared_secret()) return signer_.check(action);
  if (gateway == self_.id) return {};
  return Fail(Error{Errc::kSharedSecret,
                    "cannot " + action + ": a shared-secret network has no administrators",
                    "run this on the client's gateway"});
}

Result<void, Error> Administration::sign_for_client(Instant now, const Id& id, records::Body body) {
  if (!authority_.uses_shared_secret()) return sign(now, std::move(body));
  if (!records_.sign(now, id, std::move(body)))
    return Fail(Error{Errc::kDenied, "this node has reached its limit of records", ""});
  observer_->records_changed(now);
  return {};
}

Result<void, Error> Administration::check_new_client(const records::WgClient& client) const {
  const auto reject = [&](Errc code, const char* reason, const char* hint) {
    return Fail(
        Error{code, "WireGuard client " + client.name + " cannot be added: " + reason, hint});
  };
  const char* const see_peers = "run `ginnel peers` to see names and addresses in use";
  if (is_name_in_use(client.name, Id()))
    return reject(Errc::kNameTaken, "name already in use", see_peers);
  if (!wire::are_valid_tags(client.tags))
    return reject(Errc::kUsage, "too many tags", "use at most 16 tags and 256 bytes");
  // The multiplier is irrelevant, because a weak key yields zero with any.
  if (!crypto::x25519(crypto::SessionSecret(client.key.bytes()), client.key))
    return reject(Errc::kUsage, "weak key", "generate a new key");
  if (client.key == self_.session_key || directory_.has_session_key(client.key))
    return reject(Errc::kExists, "the key belongs to a node", "generate a new key");

  std::size_t served = 0;
  for (const records::WgClientState& other : records::wg_clients(authority_)) {
    if (other.gateway != client.gateway) continue;
    if (other.key == client.key) {
      return other.is_revoked ? reject(Errc::kRevoked, "its key was revoked", "generate a new key")
                              : reject(Errc::kExists, "key already in use", see_peers);
    }
    if (!other.is_revoked) ++served;
  }
  if (served < wire::kWgClientsMax) return {};
  return reject(Errc::kUsage, "a gateway serves at most 64 clients", "use another gateway");
}

// Like a token that is bound to a name, this may assign one that is reserved or retired.
Result<records::WgClientState, Error> Administration::add_wg_client(
    Instant now, const WgClientOptions& options) {
  if (auto allowed = check_client_signer("add a WireGuard client", options.gateway); !allowed)
    return Fail(allowed.error());
  records::WgClient client{
      .key = options.key, .gateway = options.gateway, .name = options.name, .tags = options.tags};
  if (auto checked = check_new_client(client); !checked) return Fail(checked.error());

  const Id id = records::id_of(client, trust_.network());
  const auto ownership = plan_ownership(now, id, options.tenure);
  if (!ownership) return Fail(ownership.error());
  client.tenure = ownership->applied_to({});
  const auto address = addresses_.allocate(now, id);
  if (!address)
    return Fail(Error{Errc::kAddressInUse, "no free address in " + config_.overlay_v4.text(), ""});
  client.ipv4 = *address;

  if (auto done = sign_for_client(now, id, std::move(client)); !done) return Fail(done.error());
  if (auto added = find_client(id.text())) return *std::move(added);
  return Fail(Error{Errc::kRevoked, "the client or its gateway was revoked", "generate a new key"});
}

Result<Id, Error> Administration::revoke_client(Instant now, const records::WgClientState& client,
                                                const RevokeOptions& options) {
  if (auto allowed = check_client_signer("revoke " + client.name, client.gateway); !allowed)
    return Fail(allowed.error());
  const records::Revocation revocation{.id = client.id,
                                       .name = client.name,
                                       .retires_name = options.retires_name,
                                       .is_wg_client = true,
                                       .is_unlisted = options.is_unlisted};
  if (auto done = sign_for_client(now, client.id, revocation); !done) return Fail(done.error());
  return client.id;
}

}  // namespace ginnel::node

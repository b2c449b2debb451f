
#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {
namespace {

auto client_error(Errc code, const std::string& name, const char* reason, auto advice) {
  return Fail(Error{code, "WireGuard client " + name + " cannot be added: " + reason, advice});
}

}  // namespace

// A client that has lost its name to an older one needs its Id.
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

// Checks the key and the gateway against the nodes, and against all clients but `except`.
Result<void, Error> Administration::check_binding(const WgClientOptions& client,
                                                  const Id& except) const {
  const auto reject = [&](Errc code, const char* reason, auto advice) {
    return client_error(code, client.name, reason, advice);
  };
  // The multiplier is irrelevant, because a weak key yields zero with any.
  if (!crypto::x25519(crypto::SessionSecret(client.key.bytes()), client.key))
    return reject(Errc::kUsage, "weak key", "generate a new key");
  if (client.key == self_.session_key || directory_.has_session_key(client.key))
    return reject(Errc::kExists, "the key belongs to a node", "generate a new key");

  std::size_t served = 0;
  for (const records::WgClientState& other : records::wg_clients(authority_)) {
    if (other.id == except) continue;
    // A client keeps the Id of its first key and gateway.
    const auto& first = other.record->as<records::WgClient>();
    if ((other.key == client.key && other.gateway == client.gateway) ||
        (first.key == client.key && first.gateway == client.gateway)) {
      return other.is_revoked ? reject(Errc::kRevoked, "its key was revoked", "generate a new key")
                              : reject(Errc::kExists, "key already in use", hints::kListNamesInUse);
    }
    if (other.gateway == client.gateway && !other.is_revoked) ++served;
  }
  if (served < kWgClientsMax) return {};
  return reject(Errc::kUsage, "a gateway serves at most 1,000 clients", "use another gateway");
}

// Like a token that is bound to a name, this may assign one that is reserved or retired.
Result<records::WgClientState, Error> Administration::add_wg_client(
    Instant now, const WgClientOptions& options) {
  if (auto allowed = check_client_signer("add a WireGuard client", options.gateway); !allowed)
    return Fail(allowed.error());
  if (is_name_in_use(options.name, Id()))
    return client_error(Errc::kNameTaken, options.name, "name already in use",
                        find_client(options.name) && !authority_.uses_shared_secret()
                            ? hints::kReplaceWgClient
                            : hints::kListNamesInUse);
  if (!wire::are_valid_tags(options.tags))
    return client_error(Errc::kUsage, options.name, "too many tags",
                        "use at most 16 tags and 256 bytes");
  if (auto checked = check_binding(options, Id()); !checked) return Fail(checked.error());

  records::WgClient client{
      .key = options.key, .gateway = options.gateway, .name = options.name, .tags = options.tags};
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
  return Fail(Error{Errc::kRevoked, "the client was revoked", "generate a new key"});
}

Result<records::WgClientState, Error> Administration::rebind_wg_client(
    Instant now, const WgClientOptions& options) {
  const auto client = find_client(options.name);
  const bool is_same = client && client->key == options.key && client->gateway == options.gateway;
  const std::string action = "replace a WireGuard client";
  if (auto allowed = is_same ? check_client_signer(action, options.gateway) : signer_.check(action);
      !allowed)
    return Fail(allowed.error());
  if (!client)
    return Fail(Error{Errc::kUnknownPeer, "no WireGuard client is named " + options.name,
                      hints::kListNodes});
  if (!options.tags.empty() || !options.tenure.empty())
    return Fail(Error{Errc::kUsage, "a replacement keeps the client's tags, owner and end date",
                      hints::kChangeNodeSettings});
  // Without a profile, a new record is all that shows when the client was last exported.
  if (is_same && stores_wg_profiles()) return *client;
  if (is_same && authority_.uses_shared_secret()) {
    if (auto done = sign_for_client(now, client->id, client->record->body); !done)
      return Fail(done.error());
    return *client;
  }
  if (auto checked = check_binding(options, client->id); !checked) return Fail(checked.error());
  const auto done = sign_change(now, records::Rebinding{client->id, options.key, options.gateway});
  if (!done) return Fail(done.error());
  if (auto rebound = find_client(client->id.text())) return *std::move(rebound);
  return Fail(Error{Errc::kRevoked, "the client was revoked", hints::kAddWgClientAgain});
}

bool Administration::stores_wg_profiles() const {
  return !authority_.uses_shared_secret() && signer_.check_level(records::WgProfile()).has_value();
}

Result<void, Error> Administration::set_wg_profile(Instant now, const records::WgProfile& profile) {
  if (auto allowed = signer_.check("export a WireGuard client"); !allowed) return allowed;
  if (const auto done = sign_change(now, profile); !done) return Fail(done.error());
  return {};
}

Result<Id, Error> Administration::revoke_client(Instant now, const records::WgClientState& client,
                                                const RevokeOptions& options) {
  const records::Revocation revocation{.id = client.id,
                                       .name = client.name,
                                       .retires_name = options.retires_name,
                                       .is_wg_client = true,
                                       .is_unlisted = options.is_unlisted};
  if (auto done = sign_for_client(now, client.id, revocation); !done) return Fail(done.error());
  return client.id;
}

}  // namespace ginnel::node

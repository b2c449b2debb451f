#include "proto/records/wg_client.h"

#include "crypto/hash.h"
#include "proto/records/authority.h"

namespace ginnel::records {
namespace {

bool is_client_revoked(const WgClientState& client, const Authority& authority) {
  // With a shared secret any member can sign a revocation, so only the gateway's counts.
  if (authority.uses_shared_secret()) {
    return std::ranges::count(authority.all<Revocation>(client.id), client.record->signer,
                              &Record::signer) > 0;
  }
  return authority.is_revoked(client.id) || authority.is_offboarded(client.tenure.owner);
}

}  // namespace

Id id_of(const WgClient& client, const crypto::NetworkPublic& network) {
  const auto hash = crypto::blake2s_256(
      {bytes_of("ginnel wg client v1"), bytes_of(client.gateway.text()), client.key.bytes()});
  return wire::derive_id(network, Role::kPeer, *Key::from(hash));
}

std::vector<WgClientState> wg_clients(const Authority& authority) {
  std::vector<WgClientState> out;
  for (const RecordPtr& record : authority.all<WgClient>()) {
    const WgClient& terms = record->as<WgClient>();
    const Id id = id_of(terms, authority.network());
    if (record != authority.current<WgClient>(id)) continue;
    NodeTags tags;
    for (const auto& [key, value] : terms.tags) tags.emplace_back(key, value);
    WgClientState client{.id = id,
                         .record = record,
                         .name = terms.name,
                         .key = terms.key,
                         .gateway = terms.gateway,
                         .addresses = {terms.ipv4, wire::overlay_ipv6(authority.network(), id)},
                         .tags = authority.retag(id, tags),
                         .tenure = authority.tenure_of(id, terms.tenure)};
    if (const RecordPtr change = authority.current<Rebinding>(id)) {
      client.key = change->as<Rebinding>().key;
      client.gateway = change->as<Rebinding>().gateway;
    }
    if (const RecordPtr profile = authority.current<WgProfile>(id)) {
      const WgProfile& exported = profile->as<WgProfile>();
      if (exported.key == client.key && exported.gateway == client.gateway)
        client.profile = profile;
    }
    client.is_orphaned = authority.is_revoked(client.gateway);
    client.is_revoked = is_client_revoked(client, authority);
    out.push_back(std::move(client));
  }
  std::ranges::stable_sort(out, {}, [](const WgClientState& x) { return x.record->version; });
  return out;
}

}  // namespace ginnel::records

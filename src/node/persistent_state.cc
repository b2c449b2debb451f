#include "node/common/persistent_state.h"

#include "base/reader.h"
#include "node/hub_server/key_holders.h"
#include "node/hub_server/member_registry.h"
#include "node/hub_server/token_store.h"
#include "node/identity/handshake_history.h"
#include "node/identity/pins.h"
#include "node/wg_clients/wg_client_registry.h"
#include "proto/acl/messages.h"
#include "proto/raft/hard_state.h"
#include "proto/raft/quorum_certificate.h"
#include "proto/wire/dns_settings.h"
#include "proto/wire/revocation.h"

namespace ginnel::node {
namespace {

bool are_valid_revocations(ConstBytes stored) {
  Reader r(stored);
  while (r.ok() && r.remaining() > 0) {
    if (!wire::parse_revocations(r.take(r.u32le()))) return false;
  }
  return r.ok();
}

bool are_valid_overrides(ConstBytes stored) {
  Reader r(stored);
  while (r.ok() && r.remaining() > 0) {
    if (!acl::parse_attribute_override(wire::read_blob16(r))) return false;
  }
  return r.ok();
}

}  // namespace

PersistentState PersistentState::from_records(StoredRecords records) {
  const auto take = [&](const char* name) { return std::move(records[name]); };
  return {
      .pins = take("pins"),
      .revocations = take("revocations"),
      .tokens = take("tokens"),
      .peers = take("peers"),
      .handshakes = take("handshakes"),
      .tags = take("tags"),
      .registry = take("issued"),
      .hubs = take("hubs"),
      .election = take("election"),
      .master = take("master"),
      .reserved_term = take("reserved-term"),
      .invitations = take("invitations"),
      .members = take("members"),
      .holders = take("key-holders"),
      .rules = take("rules"),
      .overrides = take("overrides"),
      .dns = take("dns"),
      .advertisements = take("advertisements"),
      .wg_clients = take("wg-clients"),
      .kv_manifest = take("kv-manifest"),
      .subscribers = take("subscribers"),
      .policy_loss = take(kPolicyLossRecord),
      .election_status = static_cast<RecordStatus>(Reader(records[kElectionStatusRecord]).u8())};
}

bool withdraws_access(std::string_view name) {
  return name == "revocations" || name == "issued" || name == "overrides" || name == "wg-clients" ||
         name == kPolicyLossRecord;
}

void merge_into_backup(const StoredRecords& current, StoredRecords& backup) {
  for (const auto& [name, value] : current) {
    const auto [entry, is_new] = backup.try_emplace(name, value);
    if (is_new) continue;
    ByteVector& restored = entry->second;
    if (name == "revocations" || name == "overrides") {
      // These are sequences of signed entries, which are merged when they are loaded.
      restored.insert(restored.end(), value.begin(), value.end());
    } else if (name == "rules" || name == "dns" || name == "wg-clients" ||
               name == "reserved-term") {
      // These start with their version.
      if (Reader(value).u64le() > Reader(restored).u64le()) restored = value;
    } else if (name == "kv-manifest") {
      restored = value;  // the backup lists keys that may have been deleted since
    } else if (name == "master") {
      const auto ours = raft::parse_quorum_certificate(value);
      const auto theirs = raft::parse_quorum_certificate(restored);
      if (ours && (!theirs || theirs->id() < ours->id())) restored = value;
    } else if (name == kPolicyLossRecord) {
      // The backup may predate the rules that were lost.
      if (read_policy_loss(value) == PolicyLoss::kRules) restored = value;
    }
  }
}

std::vector<std::string> remove_invalid_records(StoredRecords& records,
                                                const crypto::NetworkPublic& network) {
  std::vector<std::string> out;
  const auto check = [&](const std::string& name, auto is_valid) {
    const auto found = records.find(name);
    if (found == records.end() || found->second.empty() || is_valid(found->second)) return;
    records.erase(found);
    out.push_back(name);
  };
  check("pins", [](ConstBytes b) { return Pins::parse(b).has_value(); });
  check("revocations", are_valid_revocations);
  check("overrides", are_valid_overrides);
  check("wg-clients", [](ConstBytes b) { return StoredWgClients::parse(b).has_value(); });
  check("tokens", [](ConstBytes b) { return TokenStore::parse(b).has_value(); });
  check("issued", [](ConstBytes b) { return MemberRegistry::parse(b).has_value(); });
  check("handshakes", [](ConstBytes b) { return HandshakeHistory::parse(b).has_value(); });
  check("election", [](ConstBytes b) { return raft::HardState::read(b).has_value(); });
  check("master", [](ConstBytes b) { return raft::parse_quorum_certificate(b).has_value(); });
  check("rules", [&](ConstBytes b) {
    const auto rules = acl::parse_signed_rules(b);
    return rules && rules->is_signed_by(network);
  });
  check("dns", [&](ConstBytes b) {
    const auto dns = wire::parse_dns_settings(b);
    return dns && dns->is_signed_by(network);
  });
  check("key-holders", [&](ConstBytes b) { return KeyHolders::parse(b, network).has_value(); });
  return out;
}

}  // namespace ginnel::node

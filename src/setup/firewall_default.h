// The default of tun.open_firewall. It is on for new nodes, but could widen the access of a node
// that an earlier release has created. It is kept in the database, because ginnel.toml may be
// read-only or managed by other tools.
#pragma once
#include "store/state_store.h"

namespace ginnel::setup {

inline constexpr std::string_view kOpenFirewallRecord = "open-firewall";

// False if the database cannot be read, and for an ephemeral node, which has none.
inline bool opens_firewall_by_default(const store::StateStore& store) {
  const auto record = store.get(kOpenFirewallRecord);
  return record && *record && as_string_view(**record) == "yes";
}

// Keeps a default that is already stored. Errors: as StateStore::put().
inline Result<void, Error> store_firewall_default(const store::StateStore& store, bool is_on) {
  if (const auto record = store.get(kOpenFirewallRecord); record && *record) return {};
  return store.put(kOpenFirewallRecord, bytes_of(std::string_view(is_on ? "yes" : "no")));
}

}  // namespace ginnel::setup

// A node's attributes, from its verified certificate.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "base/shared_bytes.h"
#include "crypto/keys.h"
#include "proto/wire/certificate.h"

namespace ginnel::node {

struct PeerRecord {
  Id id;
  std::string name;
  crypto::IdentityPublic identity_key;
  crypto::SessionPublic session_key;
  std::vector<Address> addresses;  // overlay addresses, IPv4 first
  std::vector<std::pair<std::string, std::string>> tags;
  std::uint64_t serial = 0;
  wire::KeyBinding key_binding;  // the node's signature over its key and name
  Wall not_after;                // earliest expiry in the chain
  wire::HubTag issuer{};         // zero for the network key
  wire::HubTag enrolled_by{};    // zero if that hub held the network key
  wire::InviteTag token{};       // zero if none
  SharedBytes chain;             // encoded chain, as received
  bool is_ephemeral = false;
  std::vector<Id> former_ids;  // of the nodes that it replaced

  // Whether configuration that refers to `configured` applies to this node.
  bool has_id(const Id& configured) const {
    return configured == id || std::ranges::count(former_ids, configured) > 0;
  }

  std::optional<Address> ipv4() const {
    if (addresses.empty() || !addresses.front().is_v4()) return std::nullopt;
    return addresses.front();
  }
  // The responsible hub: the delegated issuer if there is one, or else the enrolling hub.
  const wire::HubTag& origin() const { return issuer == wire::HubTag{} ? enrolled_by : issuer; }
  // The key binding number outranks the serial, since an issuer can reuse an old binding.
  bool is_newer_than(const PeerRecord& other) const {
    return std::pair(key_binding.sequence, serial) >
           std::pair(other.key_binding.sequence, other.serial);
  }
  friend bool operator==(const PeerRecord&, const PeerRecord&) = default;
};

}  // namespace ginnel::node

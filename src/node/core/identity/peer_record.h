// A node's attributes, from its certificate and the record set.
#pragma once
#include "base/shared_bytes.h"
#include "proto/records/certificate.h"

namespace ginnel::node {

struct PeerRecord {
  Id id;
  std::string name;
  std::string enrolled_name;  // what `name` reverts to if a rename is voided
  crypto::IdentityPublic identity_key;
  crypto::SessionPublic session_key;
  std::vector<Address> addresses;  // overlay addresses, IPv4 first
  NodeTags tags;
  std::string owner;
  std::uint64_t serial = 0;       // of the certificate; only the node can raise it
  std::uint64_t enrolled_at = 0;  // Unix seconds, by a hub's clock
  Wall not_after;
  records::Provenance provenance;
  SharedBytes chain;  // the encoded certificate
  bool is_ephemeral = false;
  bool is_name_approved = false;  // see Authority::is_name_approved()
  bool is_retagged = false;       // an admin has changed its tags, or those of a predecessor
  bool is_verified = true;        // see AdmissionPolicy::admit_listed()
  std::vector<Id> former_ids;     // of the nodes that it replaced

  // Whether configuration that refers to `configured` applies to this node.
  bool has_id(const Id& configured) const {
    return configured == id || std::ranges::count(former_ids, configured) > 0;
  }
  std::optional<Address> ipv4() const {
    if (addresses.empty() || !addresses.front().is_v4()) return std::nullopt;
    return addresses.front();
  }
  records::Claim claim() const { return {enrolled_name, ipv4().value_or(Address())}; }
  bool is_newer_than(const PeerRecord& other) const { return serial > other.serial; }
  friend bool operator==(const PeerRecord&, const PeerRecord&) = default;
};

}  // namespace ginnel::node

// The WireGuard clients of a network, as a view of the record set. Every node has these records.
#pragma once
#include "proto/records/record.h"

namespace ginnel::records {

class Authority;

// A client with the admins' later changes applied. It does not depend on the node that signed it.
struct WgClientState {
  Id id;
  RecordPtr record;
  std::string name;
  crypto::SessionPublic key;
  Id gateway;
  std::vector<Address> addresses;  // IPv4 first
  NodeTags tags;
  Tenure tenure;
  bool is_revoked = false;   // itself, or through its owner
  bool is_orphaned = false;  // its gateway was revoked or replaced, or has left
  // The WgProfile of its current key and gateway. Null if it was exported at network level 1,
  // which includes every shared-secret network.
  RecordPtr profile{};
  friend bool operator==(const WgClientState&, const WgClientState&) = default;
};

// The Id by which other records refer to the client. It cannot equal that of a node.
Id id_of(const WgClient& client, const crypto::NetworkPublic& network);
// Oldest first. Includes clients that are revoked or have ended.
std::vector<WgClientState> wg_clients(const Authority& authority);

}  // namespace ginnel::records

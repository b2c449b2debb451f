// State files loaded at startup. A field is empty if its file has not been written yet.
#pragma once
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "crypto/keys.h"

namespace ginnel::node {

// Whether a stored record can be trusted to be the last one that this node wrote.
enum class RecordStatus : std::uint8_t { kIntact, kCorrupt, kRestored };

struct PersistentState {
  ByteVector pins;
  ByteVector revocations;
  ByteVector tokens;            // hubs only
  ByteVector peers;             // last known peer endpoints
  ByteVector handshakes{};      // HandshakeHistory
  ByteVector tags{};            // member tags set by the user
  ByteVector registry{};        // hubs: MemberRegistry
  ByteVector hubs{};            // HubAddressCache
  ByteVector election{};        // hubs and witnesses
  ByteVector master{};          // quorum certificate of the last Master
  ByteVector reserved_term{};   // hubs: upper bound on etcd's fencing tokens
  ByteVector invitations{};     // hubs: SharedTokens
  ByteVector members{};         // hubs: replicated certificates
  ByteVector holders{};         // hubs: KeyHolders
  ByteVector rules{};           // NetworkRules
  ByteVector overrides{};       // AttributeOverrides
  ByteVector advertisements{};  // RouteTable
  RecordStatus election_status = RecordStatus::kIntact;
};

// Returns the names of non-empty files that fail to parse. The node starts without them.
std::vector<std::string_view> find_corrupt_files(const PersistentState& stored,
                                                 const crypto::NetworkPublic& network);

}  // namespace ginnel::node

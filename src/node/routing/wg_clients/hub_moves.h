// Remembers when each hub last left its public address, or changed its key. That shows which
// WireGuard clients were exported before, even if their profiles do not say what they were given.
// The version of a hub's record cannot, because a hub behind a NAT signs it again at each start.
#pragma once
#include <map>

#include "proto/records/record.h"

namespace ginnel::node {

class HubMoves {
 public:
  struct Entry {
    std::string endpoint;  // the one for exports, for as long as the hub advertises it at all
    crypto::SessionPublic key;
    // The versions of the hub records that changed them, or 0 if this node has seen no change.
    std::uint64_t endpoint_since = 0;
    std::uint64_t key_since = 0;
    static auto fields(auto& x) {
      return std::tie(x.endpoint, x.key, x.endpoint_since, x.key_since);
    }
  };

  // A row that is invalid counts as empty.
  void load(ConstBytes stored);
  // Follows the hub records in `list`, and forgets the hubs that have none.
  void observe(std::vector<records::RecordPtr> list);
  // Returns the row to store, unless it is unchanged since the last call or load().
  std::optional<ByteVector> take_unsaved();
  // Returns null for an unknown hub.
  const Entry* find(const records::Key& identity) const;

 private:
  std::map<records::Key, Entry> entries_;
  ByteVector saved_;
};

}  // namespace ginnel::node

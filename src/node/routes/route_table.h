// Each node's latest route advertisement, and which of its WireGuard clients are granted. The first
// client to claim a name or address keeps it. The caller verifies signatures.
#pragma once
#include <functional>

#include "node/common/wg_client_list.h"

namespace ginnel::node {

class RouteTable {
 public:
  // Limit on the total encoded size.
  static constexpr std::size_t kBytesMax = std::size_t{8} << 20;

  struct Entry {
    wire::RouteAdvertisement advertisement;  // `granted` is the local decision
    std::uint64_t hub_approved = 0;          // bitmask of clients
    std::uint64_t version = 0;               // table version of the last change
    std::size_t bytes = 0;
  };

  // Stores a newer advertisement, or merges `granted` from an identical one. Returns false if the
  // table is full.
  bool put(const Id& node, wire::RouteAdvertisement advertisement);
  void erase_if(const std::function<bool(const Id&)>& predicate);
  // `is_eligible` may also change the client's tags.
  WgClientList grant(const std::function<bool(KnownWgClient&)>& is_eligible);

  const wire::RouteAdvertisement* find(const Id& node) const;
  const std::map<Id, Entry>& entries() const { return entries_; }
  // Incremented on every change.
  std::uint64_t version() const { return version_; }
  // Ordered by version.
  std::vector<const Entry*> changed_since(std::uint64_t version) const;

  ByteVector write() const;
  // Stops at the first corrupt entry. Hubs resend the rest.
  void read(ConstBytes stored, const crypto::NetworkPublic& network);

 private:
  std::map<Id, Entry> entries_;
  std::uint64_t version_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace ginnel::node

// Trust-on-first-use pinning of names and overlay addresses. A pin moves to another Id only after
// it is released, so no hub or later certificate can hijack `bob` or 10.66.0.3. At the limits, new
// claims are rejected; pins are never evicted.
#pragma once
#include <ginnel/id.h>
#include <ginnel/result.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/bytes.h"
#include "base/per_peer_quota.h"
#include "node/identity/peer_record.h"

namespace ginnel::node {

// Limit on pinned names and addresses combined.
inline constexpr std::size_t kPinsMax = 65'536;
// Quota for the nodes enrolled by one delegated hub.
inline constexpr std::size_t kPinsPerHub = kPinsMax / 4;
// Limit on pinned addresses per Id. Old addresses stay pinned when a delegated hub assigns a new
// one.
inline constexpr std::size_t kPinnedAddressesMax = 4;

// A name or address that one node holds and another one claims.
struct PinConflict {
  std::string value;  // the name, or the address as text
  bool is_address = false;
  Id holder;
  Id claimant;
};

enum class PinDrop : std::uint8_t {
  kConflict,  // pinned to another Id
  kFull,      // a limit is reached
};

class Pins {
 public:
  // Atomically pins the record's name and addresses, and returns whether anything changed. The old
  // name is released, since the node signed the new one. Old addresses are released only by a
  // certificate from the network key.
  Result<bool, PinDrop> claim(const PeerRecord& record);
  // Returns the first conflict that claim() would hit.
  std::optional<PinConflict> find_conflict(const PeerRecord& record) const;
  // Releases all of the Id's pins.
  void release(const Id& id);
  // Releases the Id's name. Its addresses stay pinned.
  void release_name(const Id& id);
  // `predicate` receives each Id and its enrolling hub (zero for the network key).
  void release_if(const std::function<bool(const Id&, const wire::HubTag&)>& predicate);

  std::optional<Id> holder_of_name(std::string_view name) const;
  std::optional<Id> holder_of(const Address& address) const;
  const std::map<Address, Id>& addresses() const { return addresses_; }
  bool contains(const Id& id) const { return entries_.contains(id); }
  // Empty if the Id holds no name.
  std::string name_of(const Id& id) const;
  // The Ids whose certificates have all been ephemeral.
  const std::set<Id>& ephemeral() const { return ephemeral_; }
  std::size_t size() const { return names_.size() + addresses_.size(); }

  // parse() returns nullopt for corrupt data.
  ByteVector write() const;
  static std::optional<Pins> parse(ConstBytes bytes);

 private:
  struct Entry {
    wire::HubTag enrolled_by{};
    std::uint64_t key_binding = 0;  // older bindings are ignored
    std::string name;               // may be empty
    std::vector<Address> addresses;
    bool is_ephemeral = false;

    std::size_t size() const { return (name.empty() ? 0 : 1) + addresses.size(); }
  };
  bool has_capacity(const Entry& before, const Entry& after) const;
  void put(const Id& id, Entry entry);

  std::map<Id, Entry> entries_;
  std::map<std::string, Id, std::less<>> names_;
  std::map<Address, Id> addresses_;
  std::set<Id> ephemeral_;
  PerPeerQuota<wire::HubTag> quota_{
      {.total = kPinsMax, .per_owner = kPinsPerHub}};  // by enrolling hub
};

}  // namespace ginnel::node

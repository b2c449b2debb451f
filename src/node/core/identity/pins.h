// Trust-on-first-use pinning of names and overlay addresses. A pin moves to another Id only after
// it is released, so no hub or later certificate can hijack `bob` or 10.66.0.3. At the limits, new
// claims are rejected; pins are never evicted.
#pragma once
#include "base/per_peer_quota.h"
#include "node/core/identity/peer_record.h"
#include "proto/records/authority.h"

namespace ginnel::node {

inline constexpr std::size_t kPinnedNodesMax = 65'536;
inline constexpr std::size_t kPinnedNodesPerInvitation = kPinnedNodesMax / 4;
// Followed by the Id.
inline constexpr const char* kPinRowPrefix = "pin/";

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
  using Rows = std::map<std::string, ByteVector>;  // by name
  struct Entry {
    records::Provenance provenance;
    std::string name, enrolled_name;
    std::vector<Address> addresses;
    crypto::SessionPublic session_key;
    std::uint64_t serial = 0;
    std::uint64_t enrolled_at = 0;
    bool is_ephemeral = false;
    bool is_verified = true;  // otherwise it is not stored

    // A hub also pins what it has seen only in leases, which the node itself has not signed.
    bool is_from_certificate() const { return serial != 0; }
    records::Claim claim() const {
      return {enrolled_name, addresses.empty() ? Address() : addresses.front()};
    }
    static auto fields(auto& x) {
      return std::tie(x.provenance, x.name, x.enrolled_name, x.addresses, x.session_key, x.serial,
                      x.enrolled_at, x.is_ephemeral);
    }
    friend bool operator==(const Entry&, const Entry&) = default;
  };

  // Atomically replaces the node's pins with the PeerRecord's name and addresses. Returns whether
  // anything changed. A PeerRecord that is older than the pinned one changes nothing.
  Result<bool, PinDrop> claim(const PeerRecord& record);
  // Returns the first conflict that claim() would hit.
  std::optional<PinConflict> find_conflict(const PeerRecord& record) const;
  void release(Id id);
  // Releases the nodes that are no longer members, and applies renames. Returns true on a change.
  bool refresh(const records::Authority& authority);

  const Entry* find(const Id& id) const;
  bool contains(const Id& id) const { return entries_.contains(id); }
  std::optional<Id> holder_of_name(std::string_view name) const;
  std::optional<Id> holder_of(const Address& address) const;
  const std::map<Address, Id>& addresses() const { return addresses_; }
  // Empty if the Id is not pinned.
  std::string name_of(const Id& id) const { return contains(id) ? find(id)->name : ""; }
  const std::set<Id>& ephemeral() const { return ephemeral_; }
  std::size_t size() const { return names_.size() + addresses_.size(); }

  // Returns the rows that have changed since the last call. That of a released pin is empty.
  Rows take_unsaved();
  // Ignores corrupt rows. Of two conflicting ones, which a restore can leave, the first stays.
  void load(const Rows& rows);
  // Returns nothing if the row is corrupt.
  static std::optional<Entry> parse_row(ConstBytes row);

 private:
  void put(Entry entry);

  std::map<Id, Entry> entries_;
  std::map<std::string, Id, std::less<>> names_;
  std::map<Address, Id> addresses_;
  std::set<Id> ephemeral_;
  std::set<Id> unsaved_;
  PerPeerQuota<records::Hash> quota_{
      {.total = kPinnedNodesMax, .per_owner = kPinnedNodesPerInvitation}};
};

}  // namespace ginnel::node

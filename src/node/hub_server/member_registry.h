// A hub's persistent registry of every identity it has enrolled or seen. It allows offline nodes to
// be revoked, keeps revoked nodes out, and keeps names, addresses and session keys unique.
//
// When hubs merge entries, the earliest enrollment wins and revocations are kept. An entry takes
// about 200 bytes.
#pragma once
#include <map>

#include "node/identity/peer_record.h"
#include "proto/wire/revocation.h"

namespace ginnel::node {

// When full, long-expired entries are evicted; if there are none, enrollment fails. Revoked entries
// are never evicted.
inline constexpr std::size_t kRegistryEntriesMax = 65'536;
// Minimum retention after a node's last certificate expires.
inline constexpr std::chrono::seconds kRegistryRetention = std::chrono::hours(24 * 90);

struct MemberEntry {
  std::string name;
  std::optional<Address> ipv4;
  crypto::SessionPublic session;  // this and the next three are from its newest certificate
  std::uint64_t key_binding = 0;  // binding number; only the node can raise it
  std::uint64_t serial = 0;
  std::uint64_t until_seconds = 0;
  std::uint64_t since_seconds = 0;    // earliest known enrollment, Unix time
  wire::HubTag enrolled_by{};         // zero for the network key
  wire::InviteTag token{};            // zero if none
  std::uint64_t revoked_seconds = 0;  // 0 if not revoked
  wire::HubTag revoked_by{};          // zero for the network key; own tag if deregistered
  // Confirmed with the network key, so it survives revocation of the enrolling hub.
  bool confirmed = false;
  bool is_name_retired = false;  // see wire::Revocation
  bool is_wg_client = false;     // such entries exist only after a revocation
  bool is_removed = false;       // revoked and no longer listed
  bool is_ephemeral = false;
  std::uint64_t last_seen_seconds = 0;  // at this hub; 0 if never
  std::string software_version{};       // as reported by the node

  friend bool operator==(const MemberEntry&, const MemberEntry&) = default;
};

class MemberRegistry {
 public:
  bool has_capacity(Wall wall) const;
  // Returns true if the registry changed. Ignores new nodes when full.
  bool update(const PeerRecord& record, Wall wall);
  // Records a node that lost a name or address conflict, so that it can be given the reason.
  void add_conflict_loser(const Id& id, const std::string& name, const std::optional<Address>& ipv4,
                          std::uint64_t since_seconds);
  // Keeps the earlier enrollment time. Returns true if it changed.
  bool merge_enrollment_time(const Id& id, std::uint64_t since_seconds);
  // Erases an ephemeral node or a failed enrollment. Returns false if the node is unknown or
  // revoked.
  bool remove(const Id& id);
  // Creates the entry if needed. A zero `signer` is the network key, which overrides a hub.
  void revoke(const Id& id, const wire::HubTag& signer, Wall wall);
  // Records whether a revocation retires the name or removes the node. Call after revoke().
  void retire_name(const wire::Revocation& revocation);
  // Lifts a revocation whose signer was itself revoked.
  void readmit(const Id& id);
  // Returns false if the node is unknown.
  bool confirm(const Id& id);
  // Both return true if the entry changed.
  bool set_last_seen(const Id& id, Wall wall);
  bool set_software_version(const Id& id, std::string_view version);

  const MemberEntry* find(const Id& id) const;
  bool is_revoked(const Id& id) const;
  // Returns true if the node has bound a different session key since `record`.
  bool has_newer_key(const PeerRecord& record) const;
  bool is_confirmed(const Id& id) const;
  std::vector<Id> revoked_by(const wire::HubTag& hub) const;
  // Addresses of revoked nodes with unexpired certificates. Firewalls and applications may still
  // trust them, so they are reused only as a last resort.
  std::vector<Prefix> quarantined_addresses(Wall wall) const;
  // Deregistrations since `since_seconds`, excluding nodes enrolled by revoked hubs.
  struct DeregistrationCounts {
    std::size_t total = 0;
    std::size_t same_origin = 0;  // same remote hub, or same local token
  };
  DeregistrationCounts count_deregistrations(const Id& id, const wire::HubTag& local_tag,
                                             std::uint64_t since_seconds) const;
  std::uint64_t max_serial_at_startup() const { return max_serial_; }
  // Accepts a name or an Id. Among duplicates, prefers unrevoked and then newer entries.
  std::optional<Id> find_name(std::string_view name) const;
  const std::map<Id, MemberEntry>& entries() const { return entries_; }

  ByteVector write() const;
  /// Returns nullopt if the data is corrupt.
  static std::optional<MemberRegistry> parse(ConstBytes bytes);

 private:
  bool ensure_capacity(Wall wall);
  std::map<Id, MemberEntry> entries_;
  std::uint64_t max_serial_ = 0;
};

}  // namespace ginnel::node

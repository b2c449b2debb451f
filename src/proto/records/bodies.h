// The contents of each kind of record, grouped by the key that signs it. Times are Unix seconds.
#pragma once
#include <tuple>
#include <variant>
#include "crypto/sign.h"
#include "proto/acl/network_policy.h"
#include "proto/records/level.h"
#include "proto/wire/identity.h"
#include "proto/wire/route_advertisement.h"
#include "proto/wire/tags.h"

namespace ginnel::records {

// The first 160 bits of a BLAKE2s hash.
using Hash = std::array<std::uint8_t, 20>;
// Root, admin, token and identity keys are all Ed25519 keys.
using Key = crypto::IdentityPublic;
using SigningKey = crypto::IdentitySecret;

// Keeps a list of hashes small enough for a frame.
inline constexpr std::size_t kHashesPerRecordMax = 128;
inline constexpr std::size_t kPredecessorsMax = 4;
inline constexpr std::size_t kHubEndpointsMax = 8;
inline constexpr std::size_t kAdminsMax = 16;
inline constexpr std::chrono::seconds kLeaseLifetime = std::chrono::hours(24 * 90);
inline constexpr std::chrono::seconds kEphemeralLeaseLifetime = std::chrono::hours(24);
// Later times would overflow Wall.
inline constexpr std::uint64_t kSecondsMax = 8'000'000'000;

// What one key had signed at some point. A node that lacks any of it denies all traffic.
struct Watermark {
  wire::KeyHash signer{};
  std::uint64_t version = 0;
  std::uint32_t count = 0;           // of its records that affect access, up to `version`
  std::uint64_t policy_version = 0;  // 0 unless it signed the current policy
  static auto fields(auto& x) { return std::tie(x.signer, x.version, x.count, x.policy_version); }
};
using Checkpoint = std::vector<Watermark>;

// --- Signed by the root key

// Fixed when the network is created.
struct NetworkSettings {
  std::string name;
  Prefix overlay_v4;
  static auto fields(auto& x) {
    return std::tie(x.name, x.overlay_v4.address, x.overlay_v4.length);
  }
};

struct Appointment {
  Key admin;
  std::string name;
  Id holder;                // the node that has the key, and therefore receives the history
  NetworkSettings network;  // repeated here, so that it is part of every certificate
  static auto fields(auto& x) { return std::tie(x.admin, x.name, x.holder, x.network); }
};

// Part of a Removal's list.
struct KeptRecords {
  std::vector<Hash> hashes;
  static auto fields(auto& x) { return std::tie(x.hashes); }
};

// Voids all records of an admin key that are not listed.
struct Removal {
  Key admin;
  std::vector<Hash> kept;  // KeptRecords
  Checkpoint checkpoint;   // the state after the removal
  static auto fields(auto& x) { return std::tie(x.admin, x.kept, x.checkpoint); }
};

// --- Signed by an admin key

// The person or team that a node belongs to.
struct Owner {
  std::string name{};  // empty for nobody
  // Increases when an owner returns after an offboarding. Unlike a time, it shows that the signer
  // knew of that offboarding.
  std::uint32_t generation = 0;
  static auto fields(auto& x) { return std::tie(x.name, x.generation); }
  friend bool operator==(const Owner&, const Owner&) = default;
};

// Whose a node or WireGuard client is, and for how long. Hubs have neither an owner nor an end.
struct Tenure {
  Owner owner{};
  std::uint64_t end = 0;  // when it loses access; 0 for never
  static auto fields(auto& x) { return std::tie(x.owner, x.end); }
  friend bool operator==(const Tenure&, const Tenure&) = default;
};

struct Invitation {
  static constexpr std::uint64_t kBindingExpiry = 1;

  // The token holds the private half. A direct invitation has no token: this is then a node's
  // identity key, `expiry` is 0, and it admits only that node, which needs no hub to vouch for it.
  Key key{};
  Role role = Role::kPeer;
  bool is_ephemeral = false;
  std::uint32_t uses = 1;
  std::uint64_t expiry = 0;
  std::string name{};             // empty allows any
  std::optional<Address> ipv4{};  // if set, no lease can assign another
  std::vector<wire::Tag> tags{};
  std::vector<Id> predecessors{};  // oldest first; the last one is the node to replace
  Tenure tenure{};                 // of its nodes
  Checkpoint checkpoint{};

  bool is_direct() const { return expiry == 0; }
  // A binding admits nobody, but fixes the name and address of a hub that has enrolled already.
  bool is_binding() const { return role == Role::kHub && expiry == kBindingExpiry && ipv4; }
  std::chrono::seconds lease_lifetime() const {
    return is_ephemeral ? kEphemeralLeaseLifetime : kLeaseLifetime;
  }
  static auto fields(auto& x) {
    return std::tie(x.key, x.role, x.is_ephemeral, x.uses, x.expiry, x.name, x.ipv4, x.tags,
                    x.predecessors, x.tenure, x.checkpoint);
  }
};

struct Cancellation {
  Hash invitation{};
  bool revokes_nodes = false;
  static auto fields(auto& x) { return std::tie(x.invitation, x.revokes_nodes); }
};

// Vouches for enrollments in place of the hubs, and lets their leases be renewed even if expired.
struct Confirmation {
  std::vector<Hash> enrollments;
  static auto fields(auto& x) { return std::tie(x.enrollments); }
};

struct Revocation {
  Id id;
  std::string name{};         // empty if unknown
  bool retires_name = false;  // only a token that is bound to the name may claim it again
  bool is_wg_client = false;
  bool is_unlisted = false;
  static auto fields(auto& x) {
    return std::tie(x.id, x.name, x.retires_name, x.is_wg_client, x.is_unlisted);
  }
};

// Changes some ACL tags of a node or WireGuard client. Listing all of them would endorse those that
// a thief has added.
struct Tagging {
  Id id;
  std::vector<wire::Tag> set;
  std::vector<std::string> removed{};
  static auto fields(auto& x) { return std::tie(x.id, x.set, x.removed); }
};

// Sets the name of a node, and lets it hold that name even if the policy relies on it.
struct Naming {
  Id id;
  std::string name;
  static auto fields(auto& x) { return std::tie(x.id, x.name); }
};

using Policy = acl::NetworkPolicy;

// Applies for a limited time, unless a later Policy confirms or replaces it. One with a time of
// zero only cancels its predecessor.
struct PendingPolicy {
  Policy policy;
  std::uint32_t rollback_seconds = 0;
  static auto fields(auto& x) { return std::tie(x.policy, x.rollback_seconds); }
};

// Adds a node to the Master election, or takes it out.
struct Vote {
  Id id;
  bool participates = false;
  static auto fields(auto& x) { return std::tie(x.id, x.participates); }
};

// Lets one incarnation of a hub start a new generation of the election.
struct Recovery {
  Id hub;
  std::uint64_t epoch = 0;
  std::uint32_t generation = 0;
  std::uint32_t nonce = 0;
  static auto fields(auto& x) { return std::tie(x.hub, x.epoch, x.generation, x.nonce); }
};

// One generation of the key-value store.
struct StoreAddress {
  static constexpr std::uint32_t kGenerationMax = 9000;  // keeps revisions below 2^53
  std::uint32_t generation = 1;
  std::array<std::uint8_t, 4> nonce{};  // distinguishes the attempts to create it
  std::optional<Id> hub{};              // nullopt for etcd

  bool is_served_by(const Id& id) const { return hub.value_or(id) == id; }
  static auto fields(auto& x) { return std::tie(x.generation, x.nonce, x.hub); }
  friend bool operator==(const StoreAddress&, const StoreAddress&) = default;
};

struct StoreLocation {
  StoreAddress current;
  std::optional<StoreAddress> successor{};  // set while the store is stopped for a move or restore
  static auto fields(auto& x) { return std::tie(x.current, x.successor); }
  friend bool operator==(const StoreLocation&, const StoreLocation&) = default;
};

// Changes the owner or the end date of a peer or WireGuard client.
struct Ownership {
  Id id;
  std::optional<Owner> owner{};
  std::optional<std::uint64_t> end{};

  Tenure applied_to(const Tenure& before) const {
    return {owner.value_or(before.owner), end.value_or(before.end)};
  }
  static auto fields(auto& x) { return std::tie(x.id, x.owner, x.end); }
};

// Revokes the invitations, nodes and WireGuard clients of an owner up to this generation, whether
// or not the signer knows of them.
struct Offboarding {
  Owner owner;
  static auto fields(auto& x) { return std::tie(x.owner); }
};

// A device that runs standard WireGuard, and reaches the network through one node. See wg_client.h.
struct WgClient {
  crypto::SessionPublic key{};
  Id gateway{};
  std::string name{};
  Address ipv4{};
  std::vector<wire::Tag> tags{};
  Tenure tenure{};
  static auto fields(auto& x) {
    return std::tie(x.key, x.gateway, x.name, x.ipv4, x.tags, x.tenure);
  }
};

// What remains of former peers and WireGuard clients, and of superseded changes. See retention.h.
struct Tombstones {
  static constexpr std::size_t kEntriesMax = 512;  // of each list
  // One of the signer's records. Checkpoints go on counting it.
  struct Replaced {
    std::uint64_t version = 0;
    // The later records that supersede it. Without them the entry has no effect, or a hub could
    // undo a change by withholding them.
    std::vector<std::uint64_t> successors{};
    static auto fields(auto& x) { return std::tie(x.version, x.successors); }
  };

  std::vector<Id> ids{};             // revoked
  std::vector<std::string> names{};  // retired
  std::vector<Replaced> replaced{};
  static auto fields(auto& x) { return std::tie(x.ids, x.names, x.replaced); }
};

// Keeps the signer's chain connected once its obsolete records up to `through` are collected.
struct Summary {
  static constexpr std::size_t kAncestorsMax = 2048;  // a longer list takes several records
  std::uint64_t through = 0;                          // a version
  std::vector<Hash> ancestors{};                      // those that are not obsolete
  static auto fields(auto& x) { return std::tie(x.through, x.ancestors); }
};

// Gives a WireGuard client another key or gateway. It keeps its Id, and so everything else.
struct Rebinding {
  Id id;
  crypto::SessionPublic key{};
  Id gateway{};
  static auto fields(auto& x) { return std::tie(x.id, x.key, x.gateway); }
};

// --- Signed by a hub

// A redemption of a token, which only the joiner can produce.
struct Enrollment {
  Hash invitation{};
  Role role = Role::kPeer;
  Key identity{};
  std::string name{};
  crypto::Signature token_signature{};
  crypto::Signature node_signature{};
  static auto fields(auto& x) {
    return std::tie(x.invitation, x.role, x.identity, x.name, x.token_signature, x.node_signature);
  }
};

// A hub's countersignature on an enrollment. It is valid from the time of its record.
struct Lease {
  Enrollment enrollment{};
  Address ipv4{};
  bool has_suffix = false;  // the name was taken; see with_suffix()
  std::uint64_t enrolled_at = 0;
  std::uint64_t expiry = 0;
  // Until then, the name and address can be lost to a concurrent enrollment at another hub.
  std::uint64_t contestable_until = 0;
  // Set if the signer did not see the enrollment within the invitation's uses and lifetime, and
  // relies on another hub or on an admin instead. See Basis in certificate.h.
  std::optional<Id> sponsor{};
  static auto fields(auto& x) {
    return std::tie(x.enrollment, x.ipv4, x.has_suffix, x.enrolled_at, x.expiry,
                    x.contestable_until, x.sponsor);
  }
};

// How many ephemeral nodes the hub has vouched for. It outlives their leases.
struct UseCount {
  Hash invitation{};
  std::uint32_t count = 0;
  static auto fields(auto& x) { return std::tie(x.invitation, x.count); }
};

// How to reach the hub.
struct HubInfo {
  crypto::SessionPublic session;
  std::vector<Endpoint> endpoints;  // resolved
  std::vector<std::string> hosts;   // "HOST:PORT" as configured, including DNS names and TCP ports
  static auto fields(auto& x) { return std::tie(x.session, x.endpoints, x.hosts); }
  friend bool operator==(const HubInfo&, const HubInfo&) = default;
};

// --- Signed by a node. The certificate shows that the signer is a member.

struct Routes {
  ByteVector certificate;
  wire::RouteAdvertisement advertisement;
  static auto fields(auto& x) { return std::tie(x.certificate, x.advertisement); }
};

// The node revokes itself, which frees its name.
struct Departure {
  ByteVector certificate;
  static auto fields(auto& x) { return std::tie(x.certificate); }
};

// --- Signed by the root key or an admin key, like every kind that a later release adds

// The highest standing level applies. The root key signs that of a new network.
struct NetworkLevel {
  Level level = kNewestLevel;
  static auto fields(auto& x) { return std::tie(x.level); }
};

// What the admin chose when exporting a WireGuard client. `wg export --replace` starts from it.
struct WgChoices {
  static constexpr std::size_t kFallbackResolversMax = 2;  // glibc uses three servers at most

  bool uses_exit = false;                     // all traffic goes through the tunnel
  bool uses_dns = true;                       // false: the client keeps its own resolvers
  std::vector<Address> fallback_resolvers{};  // reached outside the tunnel
  std::string endpoint{};                     // "HOST:PORT"; empty lets the gateway choose
  static auto fields(auto& x) {
    return std::tie(x.uses_exit, x.uses_dns, x.fallback_resolvers, x.endpoint);
  }
  friend bool operator==(const WgChoices&, const WgChoices&) = default;
};

// A field that a later level has added to the end of a body. Without a value it takes no bytes, so
// the body is the one that earlier releases read.
template <class T>
struct Appended : std::optional<T> {
  using std::optional<T>::optional;
};

// What an export took from the client's gateway, apart from routes.
struct WgGatewaySettings {
  static constexpr std::size_t kDnsEntriesMax = 4;
  static constexpr std::size_t kDnsEntryBytesMax = 255;

  crypto::SessionPublic key{};
  // The gateway's own "HOST:PORT", even if the admin chose another. Empty if it was unknown.
  std::string endpoint{};
  std::uint16_t mtu = 0;
  std::vector<std::string> dns{};  // its resolver and search domain; empty if it had none
  static auto fields(auto& x) { return std::tie(x.key, x.endpoint, x.mtu, x.dns); }
};

// The configuration that a WireGuard client was last given. It grants nothing. It is a record
// because the gateway, or the node that exported the client, may be gone when it is needed.
struct WgProfile {
  static constexpr std::size_t kRangesMax = 2048;

  Id id;
  crypto::SessionPublic key{};  // with `gateway`, the binding that this describes
  Id gateway{};
  WgChoices choices{};
  std::vector<Prefix> allowed_ips{};       // empty if there were more than kRangesMax
  bool has_dns = false;                    // the client sends its queries to the gateway
  Appended<WgGatewaySettings> settings{};  // from level 3
  static auto fields(auto& x) {
    return std::tie(x.id, x.key, x.gateway, x.choices, x.allowed_ips, x.has_dns, x.settings);
  }
};

// Addresses that only an invitation may assign, so that a stolen hub cannot lease them. The lists
// of all admins add up, and nothing takes an address off them.
struct Reservation {
  static constexpr std::size_t kAddressesMax = 256;  // keeps the record small enough for a frame

  std::vector<Address> addresses{};
  static auto fields(auto& x) { return std::tie(x.addresses); }
};

// Not a kind, but any body in its encoded form. Either its signer has not been verified yet, or
// this release cannot read it. In a record set, it is always the latter.
struct Opaque {
  // A node may ignore a kind that has this bit. All others are critical, as in X.509.
  static constexpr std::uint32_t kOptionalBit = 0x1000;

  std::uint32_t kind = 0;
  ByteVector bytes{};
  static auto fields(auto& x) { return std::tie(x.kind, x.bytes); }
};

// The index is the kind on the wire, except for Opaque, which stays last. A kind comes after those
// that it depends on.
using Body =
    std::variant<Appointment, KeptRecords, Removal, Invitation, Cancellation, Confirmation,
                 Revocation, Tagging, Naming, Policy, PendingPolicy, Vote, Recovery, StoreLocation,
                 Ownership, Offboarding, WgClient, Tombstones, Summary, Rebinding, Lease, UseCount,
                 HubInfo, Routes, Departure, NetworkLevel, WgProfile, Reservation, Opaque>;

template <class T, std::size_t kIndex = 0>
constexpr std::size_t kind_of() {
  if constexpr (std::is_same_v<T, std::variant_alternative_t<kIndex, Body>>) {
    return kIndex;
  } else {
    return kind_of<T, kIndex + 1>();
  }
}

inline constexpr std::size_t kKnownKinds = kind_of<Opaque>();

}  // namespace ginnel::records

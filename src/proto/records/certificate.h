// What a node presents to prove its membership: the chain from the root key to its identity, a
// hub's lease, and its session key. The node signs the whole, so no hub can change any part of it.
#pragma once
#include "proto/records/record.h"

namespace ginnel::records {

// Tolerance for a hub whose clock is ahead.
inline constexpr std::chrono::seconds kClockGrace{300};

// On whose word a peer's lease says that the enrollment was within the token's uses and lifetime.
enum class Basis : std::uint8_t {
  kIssuer,        // the hub that signed the lease saw that itself, and so *vouches* for the node
  kSponsor,       // another hub did, and the lease is valid only while both are in good standing
  kConfirmation,  // no hub did, so the lease grants nothing unless an admin confirms the enrollment
};

// Gives a lease to `holder` the basis kConfirmation. The format has no field for that, so it is
// encoded as the holder's own Id in place of a sponsor. Only Provenance::basis() decodes it.
inline void rest_on_confirmation(Lease& lease, const Id& holder) { lease.sponsor = holder; }

// Everything that a membership depends on. Authority::check() decides whether it still stands.
struct Provenance {
  Id id;
  Key admin;
  Hash invitation{};
  Hash enrollment{};
  bool is_direct = false;      // see Invitation::key
  bool is_name_bound = false;  // the invitation specifies the enrolled name
  Id issuer;                   // of the lease
  std::optional<Id> sponsor;   // a hub only if basis() is kSponsor
  std::uint64_t issued = 0;
  Tenure tenure{};  // as invited; see Authority::tenure_of()
  std::uint64_t invitation_version = 0;
  std::vector<Id> predecessors{};
  // The invitation specifies the address. Not among the fields, because stored pins have their
  // encoding, and keep this after it; see Pins.
  bool is_address_bound = false;

  Basis basis() const {
    if (!sponsor) return Basis::kIssuer;
    return *sponsor == id ? Basis::kConfirmation : Basis::kSponsor;
  }
  static auto fields(auto& x) {
    return std::tie(x.id, x.admin, x.invitation, x.enrollment, x.is_direct, x.is_name_bound,
                    x.issuer, x.sponsor, x.issued, x.tenure, x.invitation_version, x.predecessors);
  }
  friend bool operator==(const Provenance&, const Provenance&) = default;
};

// The name and address that a membership gives its node.
struct Claim {
  std::string enrolled_name;
  Address ipv4;
  friend bool operator==(const Claim&, const Claim&) = default;
};

// The three records that make a node a member.
struct Membership {
  RecordPtr appointment;
  RecordPtr invitation;
  RecordPtr lease;

  // Returns nullopt unless the first three of `list` are these records and refer to each other.
  static std::optional<Membership> from(std::span<const RecordPtr> list);
  std::vector<RecordPtr> list() const { return {appointment, invitation, lease}; }

  const NetworkSettings& settings() const { return appointment->as<Appointment>().network; }
  const Invitation& terms() const { return invitation->as<Invitation>(); }
  const Lease& grant() const { return lease->as<Lease>(); }
  crypto::NetworkPublic network() const {
    return crypto::NetworkPublic(appointment->signer.bytes());
  }
  Id id() const;
  // The name that the node has unless an admin renames it.
  std::string enrolled_name() const;
  // A hub never yields its name, and must not be able to change it in its own lease.
  bool has_suffix() const { return grant().has_suffix && terms().role != Role::kHub; }
  Claim claim() const { return {enrolled_name(), grant().ipv4}; }
  // A replacement inherits the address of its first predecessor.
  Address ipv6() const;
  std::chrono::seconds lifetime() const { return terms().lease_lifetime(); }
  Wall not_before() const { return to_wall(lease->time); }
  // Of the lease. The node's end date is separate, because admins can change it.
  Wall not_after() const;
  Provenance provenance() const;
};

inline bool assigns_the_same(const Membership& a, const Membership& b) {
  return a.grant().ipv4 == b.grant().ipv4 && a.has_suffix() == b.has_suffix();
}

struct Certificate : Membership {
  crypto::SessionPublic session{};
  std::uint64_t sequence = 0;  // the highest supersedes the node's other certificates
  std::string name{};          // for display without a record set; verifiers derive the name
};

// Does not verify signatures. Returns nullopt if malformed.
std::optional<Certificate> parse_certificate(ConstBytes bytes);
ByteVector sign_certificate(const Certificate& certificate, const SigningKey& identity);
// Checks the node's own signature over `bytes`, from which `certificate` was parsed.
[[nodiscard]] bool is_signed_by_holder(const Certificate& certificate, ConstBytes bytes);

}  // namespace ginnel::records

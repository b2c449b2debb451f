// Issues certificates and revocations, with either the network key or a hub's delegation. Overlay
// addresses are allocated by probing hash-derived candidates for a free one.
#pragma once
#include "crypto/siphash.h"
#include "node/identity/trust_store.h"

namespace ginnel::node {

inline constexpr std::chrono::seconds kCertificateLifetime = std::chrono::hours(24 * 90);
// Bounds the time in which an ephemeral node can return after the hubs have forgotten it.
inline constexpr std::chrono::seconds kEphemeralLifetime = std::chrono::hours(24);
// The number of addresses that are tried before the range counts as full.
inline constexpr std::uint32_t kAddressCandidatesMax = 4096;

struct CertificateRequest {
  Role role = Role::kPeer;
  crypto::IdentityPublic identity;
  crypto::SessionPublic session;
  std::string name;
  wire::KeyBinding key_binding;  // signed over the session key and name
  std::vector<wire::Tag> tags;
  std::uint64_t after_serial = 0;             // the new serial exceeds this, if plausible
  std::optional<Address> ipv4;                // kept on renewal; allocated if unset
  std::optional<Address> preferred;           // used if free
  std::vector<Prefix> reserved;               // in use by WireGuard clients
  std::vector<Prefix> quarantined;            // used only as a last resort
  std::optional<wire::Enrollment> admission;  // unset for self-issued certificates
  bool is_ephemeral = false;
  std::optional<wire::Succession> succession{};
};

enum class IssueError : std::uint8_t {
  kNameTaken,   // the name is pinned to another Id
  kRangeFull,   // no free address was found
  kNotAllowed,  // this hub's delegation does not cover the role
};

wire::RejectCode to_reject_code(IssueError error);

class Issuer {
 public:
  // Issues with the network key.
  Issuer(crypto::NetworkSecret network_key, Prefix overlay_v4);
  // Issues as a delegated hub. `certificate` must be signed by the network key.
  Issuer(crypto::NetworkPublic network, crypto::IdentitySecret hub, wire::Certificate certificate);

  // Keys address allocation with `secret`, so that an attacker cannot generate identities until one
  // gets a chosen address. Allocation stays deterministic for a given secret.
  void randomize_allocation(const crypto::IdentitySecret& secret);
  // Returns the encoded chain. The caller must admit it to pin the name and address.
  Result<ByteVector, IssueError> issue(const CertificateRequest& request, const TrustStore& trust,
                                       Wall wall) const;
  bool may_issue(Role role) const;
  // The network key is required to enroll or revoke hubs and to confirm nodes.
  bool has_network_key() const { return network_key_.has_value(); }
  // Replaces the issuing certificate after a renewal.
  void set_certificate(const wire::Certificate& certificate);
  // Returns signed records that revoke these nodes.
  std::vector<wire::Revocations> revoke(const std::vector<Id>& ids, Wall wall) const;
  // Sets the dates and signatures of `entries`.
  std::vector<wire::Revocations> sign(std::vector<wire::Revocation> entries, Wall wall) const;

 private:
  std::optional<Address> pick_address(const Id& id, const CertificateRequest& request,
                                      const TrustStore& trust) const;

  crypto::NetworkPublic network_;
  Prefix overlay_v4_;
  std::optional<crypto::NetworkSecret> network_key_;
  std::optional<crypto::IdentitySecret> hub_;
  std::optional<wire::Certificate> certificate_;
  std::optional<crypto::SipKey> allocation_key_;  // if unset, start at candidate 0
};

}  // namespace ginnel::node

// Certificate validation. A node is trusted if its certificate is genuine and current, the record
// set still supports it, and it does not conflict with pinned names or addresses.
#pragma once
#include "node/core/identity/pins.h"
#include "proto/wire/hello.h"

namespace ginnel::node {

// Default REJECTED text for a revoked node.
inline constexpr std::string_view kNodeWasRevoked = "the node was revoked";

// Why a certificate was rejected. The code is sent in REJECTED.
struct Rejection {
  wire::RejectCode code = wire::RejectCode::kMalformed;
  std::string text;
  std::optional<PinConflict> conflict{};  // for kNameTaken and kAddressTaken
  // Hub clock minus local clock, if enrollment failed because of skew.
  std::optional<Nanoseconds> hub_clock_offset{};
};
// These return nullopt if there is no reason to reject.
std::optional<Rejection> rejection_for(records::Verdict verdict);
std::optional<Rejection> check_dates(const records::Membership& membership, Wall wall);
// Whether `wall` is earlier than the appointment of the admin who invited the node. The root key
// has signed that date, so unlike the date of a lease, it shows which clock is wrong.
bool is_clock_unset(const records::Membership& membership, Wall wall);

class TrustStore {
 public:
  explicit TrustStore(const crypto::NetworkPublic& network, const Id& self = {},
                      bool uses_shared_secret = false)
      : authority_(network, self, uses_shared_secret) {}

  const crypto::NetworkPublic& network() const { return authority_.network(); }
  records::Authority& authority() { return authority_; }
  const records::Authority& authority() const { return authority_; }
  Pins& pins() { return pins_; }
  const Pins& pins() const { return pins_; }

  // Checks only the format and the network.
  Result<records::Certificate, Rejection> parse(ConstBytes chain) const;
  // Also checks the signatures.
  Result<records::Certificate, Rejection> authenticate(ConstBytes chain) const;
  // For finding a hub's session key. Also checks the dates and revocation, but not who vouches for
  // the hub, which it proves once connected.
  Result<PeerRecord, Rejection> inspect(ConstBytes chain, Wall wall) const;

  // Applies the current name and tags. Checks nothing.
  PeerRecord describe(const records::Membership& membership) const;
  PeerRecord describe(const records::Certificate& certificate, SharedBytes chain) const;
  // Returns true if describe() may now yield another PeerRecord. Does not parse the certificate.
  bool may_be_outdated(const PeerRecord& record) const;
  // Describes a node that may be offline, from its lease. Ignores the expiry, but not a revocation.
  std::optional<PeerRecord> find_enrolled(const Id& id) const;
  // When the node loses access, unless an admin extends it. Far in the future if it has no end
  // date.
  Wall end_of(const records::Provenance& from) const {
    return records::end_of(authority_.tenure_of(from));
  }
  // Returns why the record set does not support the node at this time.
  std::optional<Rejection> check_standing(const records::Provenance& from, Wall wall) const;
  // Also checks a hub's name and address, and that a peer has not taken a reserved address.
  std::optional<Rejection> check_standing(const PeerRecord& record, Wall wall) const;
  // Also checks the certificate's expiry and the pins.
  std::optional<Rejection> check(const PeerRecord& record, Wall wall) const;

 private:
  bool is_retagged(const records::Provenance& from) const;

  records::Authority authority_;
  Pins pins_;
};

}  // namespace ginnel::node

// Decides which nodes this node trusts: those with a certificate of its network that is valid now
// and not revoked, and whose name and addresses belong to nobody else (docs/design.md section 4).
//
//   Trust trust(network);
//   auto peer = trust.admit(chain_bytes, wall);        // Result<PeerRecord, Refusal>
//   trust.adopt(revocations, wall);                    // then check the live sessions with holds()
//
// Pure; the parts that must survive a restart (pins, revocations) are written and parsed as bytes.
#pragma once
#include "node/identity/amendments.h"
#include "node/identity/peer_record.h"
#include "node/identity/pins.h"
#include "node/identity/revoked.h"
#include "proto/control/chain.h"
#include "proto/control/hello.h"

namespace ginnel::node {

// The text of REFUSED if a hub has nothing to add.
inline constexpr std::string_view kNodeWasRevoked = "the node was revoked";

// Why a certificate was refused; the code is sent in REFUSED.
struct Refusal {
  control::RefusedCode code = control::RefusedCode::kMalformed;
  std::string text;
  std::optional<Clash> clash;  // for kNameTaken and kAddressTaken
  // At a newcomer, if the clocks are the reason: the hub's clock minus ours.
  std::optional<Nanoseconds> hub_ahead{};
};

class Trust {
 public:
  explicit Trust(const crypto::NetworkPublic& network) : network_(network), revoked_(network) {}

  const crypto::NetworkPublic& network() const { return network_; }

  // Checks signature, dates, revocation and pins, then pins the record's name and addresses. A
  // refused node changes nothing here.
  Result<PeerRecord, Refusal> admit(ConstBytes chain, Wall wall);
  // The second half of admit: pins the name and addresses of an inspected record. True: the pins
  // have changed.
  Result<bool, Refusal> pin(const PeerRecord& record);
  // Returns the content of a certificate that is genuine and valid now; it may be revoked.
  Result<PeerRecord, Refusal> read(ConstBytes chain, Wall wall) const;
  // Does the same, but refuses a certificate if its node or a hub behind it is revoked.
  Result<PeerRecord, Refusal> inspect(ConstBytes chain, Wall wall) const;

  // True: the record may still be trusted, since no part of its chain was revoked or has ended.
  bool holds(const PeerRecord& record, Wall wall) const {
    return record.not_after > wall && !revoked_.revokes(record);
  }
  // Takes the new revocations, and releases the pins of the nodes that they revoke.
  std::vector<control::Revocation> adopt(const control::Revocations& revocations, Wall wall);
  Revoked& revoked() { return revoked_; }
  const Revoked& revoked() const { return revoked_; }

  Amendments& amendments() { return amendments_; }
  const Amendments& amendments() const { return amendments_; }
  // The tags that count: those of an amendment, else those of the certificate.
  std::vector<std::pair<std::string, std::string>> tags_of(const PeerRecord& record) const;
  // The name for the node's next certificate. The present name counts until the node has that.
  const std::string& next_name_of(const PeerRecord& record) const;

  Pins& pins() { return pins_; }
  const Pins& pins() const { return pins_; }

 private:
  crypto::NetworkPublic network_;
  Revoked revoked_;
  Pins pins_;
  Amendments amendments_;
};

}  // namespace ginnel::node

// Manages this node's certificate: lease renewal, session key rotation, and changes to its name,
// tags and address. It guarantees that:
//
//   - One hub among several cannot let the lease run out, because renewal asks each in turn.
//   - No single hub can change a permanent node's name or address. The node signs a certificate
//     with another only if a second hub's lease shows that it has lost a conflict.
//   - A new session key is on disk before it is used.
#pragma once
#include "node/trust/record_service.h"

namespace ginnel::node {

class CertificateManager : Component {
 public:
  // Modifies `own` and `self`.
  CertificateManager(const NodeContext& context, LocalIdentity& own, PeerRecord& self,
                     const TrustStore& trust, RecordService& records)
      : Component(context),
        names_(context.services.names),
        observer_(context.services.observer),
        own_(own),
        record_(self),
        trust_(trust),
        records_(records) {}

  // Schedules renewal for when a third of the lease's lifetime has passed.
  void schedule_renewal(Instant now);
  // Switches to `key` once it is stored, keeping the Id and sessions. Emits KeyRotated. Fails with
  // kExists if a rotation is in progress.
  Result<void, Error> rotate_session_key(Instant now, crypto::SessionSecret key);
  // Picks a new address after losing a conflict in a shared-secret network.
  void reallocate_address(Instant now);

  void handle_trust_changed(Instant now);
  // Adopts a hub's lease if this node needs one. A different name or address needs evidence of a
  // conflict, so that no hub can impose one.
  void handle_lease(Instant now, Session& session, ConstBytes body);
  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);
  // Activates a stored key, or gives up one that could not be stored. Call before building packets.
  void finish_rotation(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct Rotation {
    crypto::SessionSecret key;
    ByteVector chain;
    std::uint64_t ticket = 0;
    std::optional<bool> is_stored{};  // unset until the commit ends
  };

  records::Certificate current() const { return records::parse_certificate(own_.chain).value(); }
  bool is_acceptable(Wall time, const records::Membership& membership) const;
  bool proves_conflict(Wall time, const records::Membership& offer,
                       const std::optional<records::Membership>& rival) const;
  Wall renewal_time(Wall time) const;
  void renew(Instant now);
  void lease_to_self(Instant now, const Address& ipv4);
  ByteVector sign(Instant now, const records::Membership& membership,
                  const crypto::SessionPublic& key) const;
  void reissue(Instant now, const records::Membership& membership);
  void install(Instant now, ByteVector chain);
  std::uint64_t store_rotation(const crypto::SessionSecret& key, ConstBytes chain);

  Service<NameResolver> names_;
  Service<ChangeObserver> observer_;
  LocalIdentity& own_;
  PeerRecord& record_;  // mutable alias of self_
  const TrustStore& trust_;
  RecordService& records_;
  std::optional<Instant> renew_at_;
  std::size_t attempts_ = 0;  // selects the hub to ask
  std::optional<Rotation> rotation_;
  std::optional<Instant> next_reallocation_;
  std::set<Address> lost_addresses_;
};

}  // namespace ginnel::node

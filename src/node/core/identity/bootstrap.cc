#include "node/core/identity/bootstrap.h"

#include "proto/raft/hard_state.h"

namespace ginnel::node {
namespace {

// Signs the records of a new network, which all have the same time.
class Founding {
 public:
  Founding(const LocalIdentity& founder, const CreateNetworkOptions& options, Wall wall)
      : founder_(founder),
        root_(records::root_key(*founder.root_key)),
        admin_(founder.admin_key ? *founder.admin_key : root_),
        header_{records::next_version(wall, 0), records::to_seconds(wall)},
        admin_header_(header_),
        range_(options.overlay_v4),
        appointment_(records::sign_record(
            root_, founder.network, header_,
            records::Appointment{crypto::derive_public_key(admin_),
                                 options.name,
                                 founder.id(),
                                 {options.network_name, options.overlay_v4}})) {}

  // Returns the certificate of `node`. Its invitation is direct if `token` is its identity key.
  std::optional<ByteVector> certify(const LocalIdentity& node, const std::string& name,
                                    const records::SigningKey& token, const LocalIdentity& issuer) {
    const auto address =
        find_free_address(node.id(), range_, [&](const Address& x) { return x != taken_; });
    if (!appointment_ || !address || !wire::is_valid_name(name)) return std::nullopt;
    taken_ = *address;

    records::Invitation terms{.key = crypto::derive_public_key(token),
                              .role = node.role,
                              .expiry = token == node.identity ? 0 : header_.time + 1};
    // In a shared-secret network there is no admin, and a node moves if its address is taken.
    if (node.role == Role::kHub && founder_.admin_key) {
      terms.name = name;
      terms.ipv4 = address;
    }

    records::Certificate out;
    out.appointment = appointment_;
    out.invitation = records::sign_record(admin_, founder_.network, admin_header_, terms);
    admin_header_ = {admin_header_.version + 1, header_.time, out.invitation->hash};
    out.lease = records::sign_record(
        issuer.identity, founder_.network, header_,
        records::Lease{
            .enrollment = records::sign_enrollment(*out.invitation, token, node.identity, name),
            .ipv4 = *address,
            .enrolled_at = header_.time,
            .expiry =
                records::to_seconds(records::to_wall(header_.time) + records::kLeaseLifetime)});
    out.session = crypto::derive_public_key(node.session);
    out.sequence = header_.version;
    out.name = name;
    return records::sign_certificate(out, node.identity);
  }

 private:
  const LocalIdentity& founder_;
  const records::SigningKey root_;
  const records::SigningKey& admin_;
  const records::Header header_;
  records::Header admin_header_;  // of the next invitation
  const Prefix range_;
  const records::RecordPtr appointment_;
  Address taken_;
};

}  // namespace

std::optional<Address> find_free_address(const Id& id, const Prefix& range,
                                         const std::function<bool(const Address&)>& is_free,
                                         std::uint32_t first) {
  for (std::uint32_t n = 0; n < kAddressCandidatesMax; ++n) {
    const auto candidate = wire::overlay_ipv4_candidate(id, range, first + n);
    if (candidate && is_free(*candidate)) return candidate;
  }
  return std::nullopt;
}

LocalIdentity make_identity(Role role, const crypto::NetworkPublic& network, Rng& rng) {
  LocalIdentity out;
  out.role = role;
  out.identity = crypto::IdentitySecret::generate(rng);
  out.session = crypto::SessionSecret::generate(rng);
  out.network = network;
  return out;
}

std::optional<ByteVector> certify_directly(const LocalIdentity& own,
                                           const CreateNetworkOptions& options, Wall wall) {
  return Founding(own, options, wall).certify(own, options.name, own.identity, own);
}

std::optional<LocalIdentity> certify_with_hub(LocalIdentity& founder,
                                              const CreateNetworkOptions& options,
                                              const std::string& hub_name, Rng& rng, Wall wall) {
  LocalIdentity hub = make_identity(Role::kHub, founder.network, rng);
  Founding founding(founder, options, wall);
  auto hub_chain = founding.certify(hub, hub_name, hub.identity, hub);
  auto own_chain = founding.certify(founder, options.name, records::SigningKey::generate(rng), hub);
  if (!hub_chain || !own_chain) return std::nullopt;
  hub.chain = *std::move(hub_chain);
  founder.chain = *std::move(own_chain);
  return hub;
}

std::optional<LocalIdentity> create_network(const CreateNetworkOptions& options, Rng& rng,
                                            Wall wall) {
  auto root_key = crypto::NetworkSecret::generate(rng);
  LocalIdentity out = make_identity(Role::kHub, crypto::derive_public_key(root_key), rng);
  out.root_key = std::move(root_key);
  out.admin_key = records::SigningKey::generate(rng);
  auto chain = certify_directly(out, options, wall);
  if (!chain) return std::nullopt;
  out.chain = *std::move(chain);
  return out;
}

records::RecordPtr bootstrap_level(const LocalIdentity& founder) {
  const records::RecordPtr appointment = records::parse_certificate(founder.chain)->appointment;
  return records::sign_record(records::root_key(*founder.root_key), founder.network,
                              {appointment->version, appointment->time}, records::NetworkLevel());
}

ByteVector bootstrap_election(const LocalIdentity& first_hub) {
  return raft::HardState::bootstrap(
             raft::QuorumCertificate::bootstrap(first_hub.network, first_hub.identity, {}, {}))
      .write();
}

}  // namespace ginnel::node

#include "node/identity/bootstrap.h"

#include "proto/raft/hard_state.h"

namespace ginnel::node {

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
  const auto address =
      find_free_address(own.id(), options.overlay_v4, [](const Address&) { return true; });
  if (!address) return std::nullopt;
  const records::SigningKey root = records::root_key(*own.root_key);
  const records::SigningKey& admin = own.admin_key ? *own.admin_key : root;
  const records::Header header{records::next_version(wall, 0), records::to_seconds(wall)};

  records::Certificate out;
  out.appointment =
      records::sign_record(root, own.network, header,
                           records::Appointment{crypto::derive_public_key(admin),
                                                options.name,
                                                own.id(),
                                                {options.network_name, options.overlay_v4}});
  if (!out.appointment) return std::nullopt;
  out.invitation = records::sign_record(
      admin, own.network, header,
      records::Invitation{.key = crypto::derive_public_key(own.identity), .role = own.role});
  out.lease = records::sign_record(
      own.identity, own.network, header,
      records::Lease{.enrollment = records::sign_enrollment(*out.invitation, own.identity,
                                                            own.identity, options.name),
                     .ipv4 = *address,
                     .enrolled_at = header.time,
                     .expiry = records::to_seconds(wall + records::kLeaseLifetime)});
  out.session = crypto::derive_public_key(own.session);
  out.sequence = header.version;
  out.name = options.name;
  return records::sign_certificate(out, own.identity);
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

ByteVector bootstrap_election(const LocalIdentity& first_hub) {
  return raft::HardState::bootstrap(
             raft::QuorumCertificate::bootstrap(first_hub.network, first_hub.identity, {}, {}))
      .write();
}

}  // namespace ginnel::node

#include "node/identity/bootstrap.h"

#include "proto/raft/hard_state.h"

namespace ginnel::node {

LocalIdentity make_identity(Role role, const crypto::NetworkPublic& network, Rng& rng) {
  LocalIdentity out;
  out.role = role;
  out.identity = crypto::IdentitySecret::generate(rng);
  out.session = crypto::SessionSecret::generate(rng);
  out.network = network;
  return out;
}

CertificateRequest make_certificate_request(const LocalIdentity& holder, std::string name,
                                            Wall wall) {
  CertificateRequest out;
  out.role = holder.role;
  out.identity = crypto::derive_public_key(holder.identity);
  out.session = crypto::derive_public_key(holder.session);
  out.name = std::move(name);
  out.key_binding = wire::sign_key_binding(holder.identity, holder.network, {out.session, out.name},
                                           wire::next_key_binding_sequence(wall, 0));
  return out;
}

Result<LocalIdentity, IssueError> create_network(const CreateNetworkOptions& options, Rng& rng,
                                                 Wall wall) {
  auto network_key = crypto::NetworkSecret::generate(rng);
  LocalIdentity out = make_identity(Role::kHub, crypto::derive_public_key(network_key), rng);
  const Issuer issuer(network_key.clone(), options.overlay_v4);
  auto chain = issuer.issue(make_certificate_request(out, options.name, wall),
                            TrustStore(out.network), wall);
  if (!chain) return Fail(chain.error());
  out.chain = *std::move(chain);
  out.network_key = std::move(network_key);
  return out;
}

ByteVector bootstrap_election(const crypto::NetworkSecret& network_key,
                              const crypto::IdentitySecret& key) {
  const auto first = raft::QuorumCertificate::bootstrap(network_key, key, {}, {});
  return raft::HardState::bootstrap(first).write();
}

}  // namespace ginnel::node

// Generates members and keys for tests.
#pragma once
#include "crypto/sign.h"
#include "proto/raft/quorum_certificate.h"
#include "proto/wire/identity.h"

namespace ginnel::raft {

struct TestMember {
  crypto::IdentitySecret key;
  Id id;

  Member member(bool votes) const { return {id, crypto::derive_public_key(key), votes}; }
};

struct TestNetwork {
  explicit TestNetwork(std::size_t hubs, std::size_t witnesses = 0) {
    for (std::size_t i = 0; i < hubs + witnesses; ++i) {
      auto secret = crypto::IdentitySecret::generate(rng);
      const Role role = i < hubs ? Role::kHub : Role::kPeer;
      const Id id = wire::derive_id(key, role, crypto::derive_public_key(secret));
      members.push_back({std::move(secret), id});
    }
  }
  // The first `voters` members are voters.
  Members config(std::size_t voters) const {
    Members out;
    for (const TestMember& entry : members) {
      add_member(out, entry.id, crypto::derive_public_key(entry.key));
      out.back().is_voter = out.size() <= voters;
    }
    return out;
  }
  // A certificate in which `voters` elect the first of them.
  QuorumCertificate certificate(Term term, const Members& config,
                                const std::vector<std::size_t>& voters) const {
    const TestMember& leader = members[voters.front()];
    auto out = QuorumCertificate::bootstrap(key, leader.key, {}, {});
    out.config.members = config;
    out = out.for_election(term, leader.id);
    for (const std::size_t voter : voters)
      out.votes[members[voter].id] = crypto::sign(members[voter].key, out.ballot(key));
    out.sign(leader.key);
    return out;
  }

  Rng rng = Rng::from_seed(1);
  crypto::NetworkPublic key = crypto::derive_public_key(crypto::NetworkSecret::generate(rng));
  std::vector<TestMember> members;
};

}  // namespace ginnel::raft

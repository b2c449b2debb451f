// The subsystem for the commands that sign records. See docs/design/authority.md.
#pragma once
#include "node/admin/admin_keys.h"
#include "node/admin/administration.h"
#include "node/core/node_state.h"

namespace ginnel::node {

struct Admin {
  Admin(NodeState& state, RecordService& records, NetworkRules& rules, ElectionManager& election,
        Rng rng)
      : signer(state.context(), state.identity, state.trust.authority(), records),
        keys(state.context(), state.trust.authority(), records, signer),
        commands(state.context(), state.trust, records, signer, rules, election, std::move(rng)) {}

  AdminSigner signer;
  AdminKeys keys;
  Administration commands;
};

}  // namespace ginnel::node

ginnel_module(node_admin COLD NODE
  SOURCES admin_keys.cc admin_signer.cc administration.cc hub_bindings.cc invitations.cc owners.cc
    policy.cc self_enrollment.cc store_moves.cc votes.cc wg_clients.cc
  DEPS ginnel_node_routing)

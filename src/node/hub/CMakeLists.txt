ginnel_module(node_hub NODE
  SOURCES enrollment_server.cc hub.cc lease_issuer.cc peer_table.cc registrar.cc
  DEPS ginnel_node_paths)

ginnel_module(node_coordination NODE
  SOURCES coordination.cc kv/kv_client.cc kv/kv_server.cc kv/kv_service.cc
    master/election_manager.cc master/election_records.cc master/external_election.cc
    master/lock_client.cc master/lock_service.cc master/lock_table.cc master/pending_conf_changes.cc
  DEPS ginnel_node_messaging ginnel_node_trust)

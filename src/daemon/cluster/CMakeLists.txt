ginnel_module(cluster COLD
  SOURCES cluster_api.cc documents.cc event_log.cc line_writer.cc member_names.cc metadata_api.cc
  DEPS ginnel_gossip ginnel_local_api_server)

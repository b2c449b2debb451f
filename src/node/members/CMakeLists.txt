ginnel_module(node_members NODE
  SOURCES admission_control.cc health_reports.cc members.cc node_reaper.cc
    directory/directory_client.cc directory/entry_cache.cc directory/listings.cc
    directory/subscriber_table.cc directory/visibility.cc directory/watch_manager.cc
    gossip/cluster.cc gossip/gossip.cc gossip/gossip_authenticator.cc gossip/gossip_join.cc
    gossip/gossip_link.cc gossip/gossip_streams.cc gossip/local_tags.cc gossip/ring.cc
  DEPS ginnel_node_hub)

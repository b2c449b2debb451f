ginnel_module(gossip_agent COLD
  SOURCES gossip_api.cc key_file.cc known_members.cc member.cc metrics.cc
  DEPS ginnel_cluster ginnel_log)

ginnel_module(node_paths NODE
  SOURCES address_observers.cc describe.cc hub_paths.cc mtu.cc path_manager.cc paths.cc
    endpoints/local_endpoints.cc endpoints/nat_discovery.cc endpoints/source_selector.cc
    hub_client/hub_diagnosis.cc hub_client/hub_list.cc
    hub_client/hub_records.cc hub_client/hub_status.cc hub_client/lan_discovery.cc
    hub_client/learned_hubs.cc hub_client/link.cc hub_client/peer_cache.cc
    hub_client/revoked_hub_probe.cc link/link_repair_manager.cc link/relay_shaper.cc
    port_search/port_search_manager.cc port_search/trial_manager.cc relay/peer_relays.cc
    relay/relay_server.cc tcp_fallback/describe.cc tcp_fallback/frames.cc tcp_fallback/leader.cc
    tcp_fallback/transport_manager.cc uplinks/copy_manager.cc uplinks/uplink_manager.cc
  DEPS ginnel_node_trust)

if(GINNEL_FUZZ)
  target_compile_definitions(ginnel_node_paths PRIVATE FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION)
endif()

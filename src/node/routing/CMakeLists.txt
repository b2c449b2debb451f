ginnel_module(node_routing NODE
  SOURCES lookups.cc packet_router.cc peer_resolver.cc routing.cc acl/acl_enforcer.cc
    acl/network_rules.cc forwarding/connector.cc forwarding/forwarding_table.cc
    routes/client_routes.cc routes/route_policy.cc routes/route_selector.cc routes/route_table.cc
    routes/router_monitor.cc wg_clients/client_endpoint_cache.cc wg_clients/hub_moves.cc
    wg_clients/wg_client_manager.cc
  DEPS ginnel_node_coordination ginnel_node_members)

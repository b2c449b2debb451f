# The parts that use the node form one module, because each module would parse node.h again.
ginnel_module(daemon COLD NODE
  SOURCES daemon.cc heap_trim.cc run_daemon.cc
    api/api_access.cc api/api_router.cc api/api_table.cc api/attach_api.cc api/control_socket.cc
    api/enroll_api.cc
    api/map_api.cc api/master_api.cc api/name_lookup.cc api/node_cluster.cc api/node_selection.cc
    api/node_web_ui.cc api/ping_api.cc api/policy_api.cc api/problem_groups.cc api/route_api.cc
    api/traffic_report.cc api/wait_api.cc api/wait_reason.cc api/wg_choices.cc api/wg_client_api.cc
    etcd/etcd_backend.cc
    monitoring/drop_log.cc monitoring/node_events.cc monitoring/undelivered_log.cc
    overlay_dns/dns_relay.cc overlay_dns/overlay_dns.cc overlay_dns/saved_tags.cc
    ports/port_forwarding.cc ports/port_manager.cc ports/port_streams.cc ports/proxy_names.cc
    ports/published_ports.cc
    routing/accept_rules.cc routing/forwarding_monitor.cc routing/kill_switch.cc
    routing/network_applier.cc routing/network_planner.cc routing/recovery_traffic.cc
    routing/route_coverage.cc routing/saved_scope.cc routing/stopped_host.cc
    tun/forwarding_plane.cc tun/persistent_device.cc tun/tun_link.cc tun/tun_repair.cc
  DEPS ginnel_admin ginnel_apps ginnel_broker ginnel_cluster ginnel_dns_host ginnel_etcd_client
    ginnel_log ginnel_runtime_forwarding ginnel_tcp_switch ginnel_web_ui
  TESTS api/api_table_test.cc api/node_selection_test.cc api/problem_groups_test.cc
    api/wg_choices_test.cc monitoring/node_events_test.cc monitoring/undelivered_log_test.cc
    routing/saved_scope_test.cc tun/tun_link_test.cc)
target_compile_definitions(ginnel_daemon PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

foreach(module tcp_switch cluster dns etcd gossip_agent host_network log systemd web_ui)
  add_subdirectory(${module})
endforeach()

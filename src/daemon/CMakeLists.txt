add_subdirectory(gateway)

ginnel_module(daemon COLD NODE
  SOURCES control_socket.cc daemon.cc heap_trim.cc kill_switch.cc
    node_cluster.cc node_events.cc node_web_ui.cc network_planner.cc route_coverage.cc
    recovery_traffic.cc run_daemon.cc undelivered_log.cc wait_reason.cc
    dns_relay.cc overlay_dns.cc api/name_lookup.cc api/policy_api.cc api/traffic_report.cc
    api/api_router.cc
    api/map_api.cc api/node_selection.cc api/master_api.cc api/ping_api.cc
    api/api_table.cc api/problem_groups.cc api/route_api.cc
    api/wait_api.cc api/wg_choices.cc api/wg_client_api.cc api_access.cc
    api/attach_api.cc accept_rules.cc
    cluster/cluster_api.cc cluster/documents.cc cluster/event_log.cc cluster/line_writer.cc
    cluster/member_names.cc cluster/metadata_api.cc diagnostics/checks.cc
    diagnostics/doctor.cc diagnostics/host_facts.cc diagnostics/hub_probe.cc
    diagnostics/leftovers.cc diagnostics/netcheck.cc
    diagnostics/node_facts.cc diagnostics/survey.cc diagnostics/tcp_survey.cc
    gossip_agent/gossip_api.cc gossip_agent/key_file.cc gossip_agent/member.cc
    gossip_agent/metrics.cc log/log.cc log/queued_sink.cc
    drop_log.cc forwarding_monitor.cc forwarding_plane.cc network_applier.cc
    port_forwarding.cc port_manager.cc port_streams.cc proxy_names.cc
    tun/tun_link.cc tun/tun_repair.cc web_ui/access_policy.cc web_ui/feed.cc
    web_ui/liveness_probe.cc web_ui/metrics.cc web_ui/tap.cc
    web_ui/web_server.cc etcd_backend.cc
  DEPS ginnel_admin ginnel_api_server ginnel_daemon_host ginnel_runtime ginnel_runtime_etcd
    ginnel_runtime_forwarding
    ginnel_runtime_gossip ginnel_broker ginnel_status ginnel_apps ginnel_gateway
  TESTS api/api_table_test.cc api/node_selection_test.cc node_events_test.cc
    api/problem_groups_test.cc
    api/wg_choices_test.cc undelivered_log_test.cc diagnostics/checks_test.cc
    diagnostics/hub_probe_test.cc diagnostics/netcheck_test.cc
    log/log_test.cc tun/tun_link_test.cc web_ui/access_policy_test.cc web_ui/feed_test.cc
    web_ui/liveness_probe_test.cc web_ui/metrics_test.cc)
target_compile_definitions(ginnel_daemon PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

# DNS messages and names, without I/O.
ginnel_module(dns COLD
  SOURCES dns/dns_message.cc dns/name_table.cc
  DEPS ginnel_runtime_config ginnel_wire
  TESTS dns/dns_message_test.cc dns/name_table_test.cc)
target_link_libraries(ginnel_dns PRIVATE PkgConfig::GINNEL_LDNS)
# Without this, the ldns headers define bool, true and false as macros.
target_compile_definitions(ginnel_dns PRIVATE HAVE_STDBOOL_H)

# Configures the host: DNS, routes and firewall.
ginnel_module(daemon_host COLD
  SOURCES dns/dns_server.cc dns/dns_socket.cc dns/hosts_file.cc dns/hosts_text.cc
    dns/name_publisher.cc dns/query_resolver.cc dns/resolver_probe.cc dns/short_names.cc
    dns/name_applier.cc dns/split_monitor.cc
    dns/upstream_query.cc host_network/firewall.cc
    host_network/firewall_fix.cc host_network/host_configurator.cc host_network/host_layout.cc
    host_network/host_journal.cc host_network/host_router.cc host_network/host_routes.cc
    host_network/nftables.cc host_network/reconciler.cc host_network/time_servers.cc
    host_network/repair_log.cc tun/persistent_device.cc
  DEPS ginnel_dns ginnel_doc ginnel_io spdlog::spdlog resolv
  TESTS dns/dns_server_test.cc dns/hosts_file_test.cc
    dns/hosts_text_test.cc dns/short_names_test.cc
    host_network/reconciler_test.cc host_network/time_servers_test.cc)

if(GINNEL_WITH_SYSTEMD)
  ginnel_module(systemd COLD
    SOURCES dns/resolved.cc systemd/systemd.cc
    DEPS ginnel_io spdlog::spdlog PkgConfig::GINNEL_SYSTEMD
    TESTS dns/resolved_test.cc)
else()
  ginnel_module(systemd COLD SOURCES systemd/unsupported.cc DEPS ginnel_base spdlog::spdlog)
endif()
target_link_libraries(ginnel_daemon_host PUBLIC ginnel_systemd)

if(GINNEL_WITH_WEB_UI)
  set(web ${PROJECT_SOURCE_DIR}/web)
  set(web_files ${CMAKE_CURRENT_BINARY_DIR}/web_files.cc)
  file(GLOB web_sources CONFIGURE_DEPENDS ${web}/*)
  add_custom_command(OUTPUT ${web_files}
    COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${GINNEL_NODE_MODULES}
            ${GINNEL_ESBUILD} ${web}/index.html ${web}/icon.svg ${web}/page.css ${web}/page.js
            --bundle --minify --target=es2021 --loader:.html=copy --loader:.svg=copy
            --outdir=bundle --log-level=warning
    COMMAND ${CMAKE_COMMAND} -DINPUT_DIR=bundle -DOUTPUT=${web_files}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/web_ui/embed.cmake
    DEPENDS ${web_sources} web_ui/embed.cmake
    VERBATIM)
else()
  set(web_files web_ui/files_disabled.cc)
endif()
ginnel_module(web_files SOURCES ${web_files})
target_link_libraries(ginnel_daemon PUBLIC ginnel_web_files)

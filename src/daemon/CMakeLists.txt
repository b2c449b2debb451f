ginnel_module(daemon COLD
  SOURCES access_api.cc bench_api.cc control_api.cc control_socket.cc counters.cc daemon.cc
    device_upkeep.cc disk_tag.cc documents.cc guest_api.cc guest_names.cc lock_api.cc map_api.cc
    master_api.cc message_api.cc node_cluster.cc node_events.cc node_page.cc patience.cc peers.cc
    ping_api.cc recent_warnings.cc register_api.cc request_api.cc route_api.cc route_keeper.cc
    run_daemon.cc spare_memory.cc stock_peers.cc stream_api.cc subscription_api.cc traffic_rates.cc
    tun_link.cc undelivered_log.cc wait_api.cc watch_api.cc wg_export.cc cluster/cluster_api.cc
    cluster/documents.cc cluster/event_log.cc cluster/line_writer.cc cluster/member_names.cc
    cluster/metadata_api.cc diagnostics/checks.cc diagnostics/disk_check.cc diagnostics/doctor.cc
    diagnostics/host_facts.cc diagnostics/hub_probe.cc diagnostics/leftovers.cc
    diagnostics/netcheck.cc diagnostics/network_key_check.cc diagnostics/node_facts.cc
    diagnostics/survey.cc diagnostics/tcp_survey.cc gossip_agent/gossip_api.cc
    gossip_agent/key_file.cc gossip_agent/member.cc gossip_agent/metrics.cc
    link_bench/counterpart.cc link_bench/decide.cc link_bench/measurement.cc link_bench/message.cc
    link_bench/plan.cc link_bench/stream_load.cc link_bench/talk.cc link_bench/tcp_load.cc
    log/log.cc web_ui/feed.cc web_ui/gate.cc web_ui/metrics.cc web_ui/rate_history.cc
    web_ui/roll_call.cc web_ui/site.cc web_ui/tap.cc
  DEPS ginnel_control_server ginnel_daemon_host ginnel_runtime ginnel_runtime_etcd
    ginnel_runtime_gossip
  TEST_DEPS ginnel_backends
  TESTS client_documents_test.cc
    documents_test.cc node_events_test.cc recent_warnings_test.cc traffic_rates_test.cc
    tun_link_test.cc undelivered_log_test.cc diagnostics/checks_test.cc
    diagnostics/hub_probe_test.cc diagnostics/netcheck_test.cc
    diagnostics/network_key_check_test.cc link_bench/message_test.cc link_bench/plan_test.cc
    log/log_test.cc web_ui/feed_test.cc web_ui/gate_test.cc web_ui/metrics_test.cc
    web_ui/rate_history_test.cc web_ui/roll_call_test.cc)
target_compile_definitions(ginnel_daemon PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

# The only module that includes Boost.
ginnel_module(control_server COLD
  SOURCES control_server/body_values.cc control_server/call.cc control_server/connection.cc
    control_server/line_ring.cc control_server/metrics_text.cc control_server/server.cc
    control_server/service.cc control_server/tcp_user.cc
  DEPS ginnel_runtime Boost::headers
  TESTS control_server/body_values_test.cc control_server/control_test.cc
    control_server/line_ring_test.cc)

# Configures the host: DNS, routes and firewall.
ginnel_module(daemon_host COLD
  SOURCES dns/ask_resolver.cc dns/bare_names.cc dns/dns_message.cc dns/dns_server.cc
    dns/guest_dns.cc dns/hosts_file.cc dns/hosts_text.cc dns/name_table.cc dns/names.cc
    host_network/device_loss.cc host_network/firewall.cc host_network/host_journal.cc
    host_network/host_router.cc host_network/host_routes.cc host_network/nftables.cc
    host_network/upkeep.cc
  DEPS ginnel_io spdlog::spdlog resolv
  TESTS dns/bare_names_test.cc dns/dns_message_test.cc dns/dns_server_test.cc
    dns/hosts_file_test.cc dns/hosts_text_test.cc dns/name_table_test.cc
    host_network/device_loss_test.cc host_network/upkeep_test.cc)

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
    COMMAND ${CMAKE_COMMAND} -DFOLDER=bundle -DOUTPUT=${web_files}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/web_ui/embed.cmake
    DEPENDS ${web_sources} web_ui/embed.cmake
    VERBATIM)
else()
  set(web_files web_ui/files_disabled.cc)
endif()
ginnel_module(web_files SOURCES ${web_files})
target_link_libraries(ginnel_daemon PUBLIC ginnel_web_files)

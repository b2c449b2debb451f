if(NOT WIN32)
  set(linux_sources local_api/client.cc)
  set(linux_tests engine/search_sockets_linux_test.cc)
  add_subdirectory(api_server)
  add_subdirectory(bridge)
endif()

# Runtime support shared by embedded nodes and the daemon.
ginnel_module(runtime COLD
  SOURCES host_name.cc keys.cc redeem.cc startup_state.cc ${linux_sources}
    local_api/error_document.cc local_api/http_client.cc local_api/page.cc
    local_api/percent_encoding.cc setup/init.cc
    setup/join.cc setup/join_attempt.cc setup/node_directory.cc
  DEPS ginnel_doc ginnel_http ginnel_runtime_engine
  TESTS host_name_test.cc hub_sources_test.cc keys_test.cc outbox_test.cc setup_test.cc
    engine/host_network_test.cc engine/hub_resolver_test.cc engine/state_writer_test.cc
    local_api/error_document_test.cc local_api/http_client_test.cc local_api/json_util_test.cc
    local_api/page_test.cc
    engine/search_sockets_test.cc portmap/lan_test.cc store/identity_store_test.cc ${linux_tests}
  TEST_DEPS ginnel_io_testing)

# Drives a node with real sockets and timers.
ginnel_module(runtime_engine NODE
  SOURCES outbox.cc engine/engine.cc engine/engine_host.cc engine/state_loader.cc
    engine/engine_tcp.cc engine/forwarded_port.cc engine/host_network.cc
    engine/advertised_endpoints.cc engine/beacon_socket.cc engine/search_sockets.cc
    engine/uplinks.cc engine/hub_resolver.cc engine/network_watch.cc engine/state_writer.cc
    engine/disk_worker.cc kv/backend.cc kv/driver.cc kv/sqlite_storage.cc
  DEPS ginnel_node ginnel_runtime_host ginnel_runtime_tcp_transport)
target_compile_definitions(ginnel_runtime_engine PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

# The engine's configuration and state files, hub addresses and port mappings.
ginnel_module(runtime_host COLD
  SOURCES config_file.cc hub_sources.cc portmap/lan.cc portmap/report.cc portmap/router_link.cc
    store/enrollment.cc store/key_file.cc store/metadata_file.cc store/database.cc
    store/signing_key_file.cc store/state_paths.cc store/state_store.cc
  DEPS ginnel_io ginnel_node_core ginnel_portmap ginnel_runtime_config nlohmann_json::nlohmann_json
    PkgConfig::GINNEL_SQLITE)

ginnel_test(disk_faults_test SOURCES disk_faults_test.cc kv/sqlite_storage_test.cc
  DEPS ginnel_node_testing ginnel_runtime)
ginnel_test(slow_disk_test SOURCES slow_disk_test.cc
  DEPS ginnel_node_testing ginnel_runtime ginnel_crypto_memo)

foreach(module admin config doc gossip status tcp_transport)
  add_subdirectory(${module})
endforeach()
if(GINNEL_BUILD_DAEMON)
  add_subdirectory(etcd)
  add_subdirectory(forwarding)
endif()

# Drives a node with real sockets, timers and files.
ginnel_module(runtime NODE
  SOURCES engine/advertised_endpoints.cc engine/beacon_socket.cc engine/disk_worker.cc
    engine/engine.cc engine/engine_host.cc engine/engine_tcp.cc engine/forwarded_port.cc
    engine/host_network.cc engine/hub_resolver.cc engine/hub_sources.cc engine/network_watch.cc
    engine/search_sockets.cc engine/socket_sink.cc engine/startup_state.cc engine/state_loader.cc
    engine/state_writer.cc engine/uplinks.cc kv/backend.cc kv/driver.cc kv/sqlite_storage.cc
    portmap/lan.cc portmap/report.cc portmap/router_link.cc
  DEPS ginnel_config ginnel_node ginnel_portmap ginnel_runtime_tcp_transport ginnel_store)
target_compile_definitions(ginnel_runtime PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

if(NOT WIN32)
  set(linux_tests engine/search_sockets_linux_test.cc)
endif()
ginnel_test(runtime_test
  SOURCES engine/host_network_test.cc engine/hub_resolver_test.cc engine/hub_sources_test.cc
    engine/search_sockets_test.cc engine/socket_sink_test.cc engine/state_writer_test.cc
    portmap/lan_test.cc ${linux_tests}
  DEPS ginnel_runtime ginnel_io_testing)
ginnel_test(disk_faults_test NODE SOURCES engine/disk_faults_test.cc kv/sqlite_storage_test.cc
  DEPS ginnel_node_testing ginnel_runtime)
ginnel_test(slow_disk_test NODE SOURCES engine/slow_disk_test.cc
  DEPS ginnel_node_testing ginnel_runtime ginnel_crypto_memo)

add_subdirectory(tcp_transport)
if(GINNEL_BUILD_DAEMON)
  add_subdirectory(forwarding)
endif()

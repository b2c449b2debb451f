add_subdirectory(carrier)
add_subdirectory(config)
add_subdirectory(control)
add_subdirectory(etcd)
add_subdirectory(forwarding)
add_subdirectory(gossip)
add_subdirectory(host)
add_subdirectory(identity_store)
add_subdirectory(log)
add_subdirectory(names)
add_subdirectory(page)
add_subdirectory(portmap)
add_subdirectory(routes)
add_subdirectory(upkeep)

find_package(nlohmann_json 3.11 REQUIRED)
find_package(spdlog REQUIRED)

ginnel_module(runtime
  SOURCES attached/attached_data.cc attached/attached_lock.cc attached/attached_node.cc attached/attached_stream.cc
          attached/attached_subscriptions.cc attached/attached_view.cc attached/documents.cc
          attached/feed.cc attached/guest_loop.cc attached/link.cc attached/open_query.cc
          attached/pending_call.cc bench/counterpart.cc bench/decide.cc bench/measurement.cc bench/message.cc
          bench/plan.cc bench/stream_load.cc bench/talk.cc bench/tcp_load.cc config_file.cc daemon/bench_api.cc daemon/control_api.cc daemon/control_socket.cc
          daemon/daemon.cc daemon/device_upkeep.cc daemon/disk_tag.cc daemon/documents.cc daemon/message_api.cc
          daemon/lock_api.cc daemon/node_cluster.cc daemon/node_events.cc daemon/patience.cc daemon/peers.cc
          daemon/ping_api.cc daemon/recent_warnings.cc daemon/register_api.cc daemon/request_api.cc
          daemon/guest_api.cc daemon/guest_names.cc daemon/route_api.cc daemon/route_keeper.cc daemon/run_daemon.cc
          daemon/access_api.cc daemon/spare_memory.cc daemon/stock_peers.cc daemon/stream_api.cc
          daemon/subscription_api.cc daemon/traffic_rates.cc daemon/tun_link.cc
          daemon/map_api.cc daemon/master_api.cc daemon/undelivered_log.cc daemon/wait_api.cc daemon/watch_api.cc daemon/wg_export.cc
          daemon/counters.cc daemon/node_page.cc
          embedded/embedded_driver.cc embedded/polled_driver.cc engine/engine.cc engine/forwarded_port.cc
          engine/engine_host.cc engine/engine_state.cc engine/engine_tcp.cc engine/forwarding_plane.cc engine/host_network.cc
          engine/hub_names.cc engine/network_watch.cc engine/state_writer.cc host_name.cc hub_sources.cc keys.cc
          network_key.cc
          node_factory.cc outbox.cc prepared.cc redeem.cc setup/init.cc setup/join.cc
          setup/join_attempt.cc setup/node_folder.cc streams/packet.cc
  DEPS ginnel_runtime_cluster ginnel_runtime_config ginnel_runtime_control ginnel_runtime_etcd
       ginnel_runtime_forwarding ginnel_runtime_page ginnel_runtime_routes
       ginnel_runtime_identity_store ginnel_runtime_log ginnel_runtime_names ginnel_runtime_upkeep
       ginnel_control ginnel_api ginnel_io ginnel_node ginnel_runtime_portmap
  TESTS attached/documents_test.cc attached/open_query_test.cc bench/message_test.cc bench/plan_test.cc daemon/documents_test.cc
        daemon/node_events_test.cc
        daemon/recent_warnings_test.cc daemon/traffic_rates_test.cc daemon/tun_link_test.cc
        daemon/undelivered_log_test.cc engine/host_network_test.cc engine/hub_names_test.cc
        engine/state_writer_test.cc host_name_test.cc hub_sources_test.cc keys_test.cc outbox_test.cc setup_test.cc)
target_link_libraries(ginnel_runtime PRIVATE spdlog::spdlog systemd
  # Only headers: programs that link the installed library do not need them.
  $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
target_compile_definitions(ginnel_runtime PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

# Tests what programs may expect of the library, with nodes and members of a gossip cluster.
ginnel_test(library_test SOURCES library_test.cc DEPS ginnel_runtime ginnel_runtime_gossip)
# A whole hub in virtual time, on a disk that fails.
ginnel_test(disk_faults_test SOURCES disk_faults_test.cc DEPS ginnel_runtime)

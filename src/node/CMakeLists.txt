add_compile_options(${GINNEL_NON_PARSER_FLAGS})

# Each module depends only on those below it.

# Assembles the components, and dispatches packets and timers to them.
ginnel_module(node NODE
  SOURCES forwarding_control.cc forwarding_threads.cc lookups.cc node.cc node_state.cc
    client_dns.cc peer_resolver.cc persistent_state.cc reachability.cc receive.cc timers.cc
    session/admission_control.cc session/authorization.cc session/backlog.cc
    session/crash_detector.cc
    session/duplicate_detector.cc session/evictor.cc session/hello_handler.cc session/node_reaper.cc
    session/packet_builder.cc session/session_manager.cc port_search/port_search_manager.cc
    port_search/trial_manager.cc session/work_meter.cc
  DEPS ginnel_node_admin ginnel_node_gossip)

# The commands that sign records.
ginnel_module(node_admin COLD NODE
  SOURCES admin/admin_keys.cc admin/admin_signer.cc admin/administration.cc admin/invitations.cc
    admin/hub_bindings.cc
    admin/owners.cc admin/policy.cc admin/store_moves.cc admin/votes.cc admin/wg_clients.cc
  DEPS ginnel_node_routing)

# Decides where packets go and which are allowed.
ginnel_module(node_routing NODE
  SOURCES acl/acl_enforcer.cc acl/network_rules.cc forwarding/connector.cc
    forwarding/forwarding_table.cc routes/client_routes.cc routes/route_selector.cc
    routes/route_policy.cc
    routes/route_table.cc routes/router_monitor.cc status/link_map.cc status/sighting_service.cc
    status/status_view.cc tcp_fallback/describe.cc tcp_fallback/frames.cc tcp_fallback/leader.cc
    tcp_fallback/transport_manager.cc uplinks/uplink_manager.cc
    wg_clients/client_endpoint_cache.cc wg_clients/wg_client_manager.cc
  DEPS ginnel_node_hubs ginnel_node_messaging)

# Finds peers and paths to them.
ginnel_module(node_hubs NODE
  SOURCES directory/directory_client.cc directory/entry_cache.cc directory/listings.cc
    directory/subscriber_table.cc directory/visibility.cc directory/watch_manager.cc
    endpoints/local_endpoints.cc endpoints/nat_discovery.cc endpoints/source_selector.cc
    hub_client/hub_certificate_fetcher.cc
    hub_client/hub_diagnosis.cc hub_client/hub_list.cc hub_client/hub_records.cc
    hub_client/hub_status.cc hub_client/lan_discovery.cc hub_client/learned_hubs.cc
    hub_client/link.cc hub_client/peer_cache.cc hub_client/revoked_hub_probe.cc
    hub_server/enrollment_server.cc hub_server/lease_issuer.cc hub_server/peer_table.cc
    hub_server/registrar.cc paths/address_observers.cc paths/describe.cc paths/hub_paths.cc
    paths/mtu.cc paths/path_manager.cc relay/peer_relays.cc relay/relay_server.cc
  DEPS ginnel_node_coordination)

# State that the whole network agrees on.
ginnel_module(node_coordination NODE
  SOURCES certificate/certificate_manager.cc certificate/deregistration.cc health/health_reports.cc
    kv/kv_client.cc kv/kv_server.cc kv/kv_service.cc master/election_manager.cc
    master/election_records.cc master/external_election.cc master/lock_client.cc
    master/lock_service.cc master/lock_table.cc master/pending_conf_changes.cc
    replication/record_service.cc
  DEPS ginnel_node_messaging)

# Carries messages, streams and repaired packets over a session.
ginnel_module(node_messaging NODE
  SOURCES link/link_repair_manager.cc link/relay_shaper.cc
    messaging/message_receiver.cc messaging/message_sender.cc messaging/messaging.cc
    messaging/jobs.cc
    messaging/outcomes.cc messaging/pings.cc messaging/publishing.cc messaging/parcel_table.cc
    messaging/streams.cc messaging/subscriptions.cc
    messaging/local_streams.cc messaging/streams_ports.cc
  DEPS ginnel_node_core)

# Membership and metadata.
ginnel_module(node_gossip NODE
  SOURCES gossip/cluster.cc gossip/gossip.cc gossip/gossip_authenticator.cc gossip/gossip_join.cc
    gossip/gossip_link.cc gossip/gossip_streams.cc gossip/local_tags.cc gossip/ring.cc
  DEPS ginnel_node_core)

# What all components share.
ginnel_module(node_core NODE
  SOURCES common/route.cc core/address_pool.cc core/directory.cc core/events.cc
    identity/bootstrap.cc identity/epoch.cc identity/handshake_history.cc identity/joiner.cc
    identity/pins.cc identity/trust_store.cc
    session_state/bypass_policy.cc session_state/hello_exchange.cc session_state/hub_link.cc
    session_state/peer_link.cc session_state/session_table.cc
  DEPS ginnel_base ginnel_channels ginnel_congestion ginnel_crypto ginnel_dataplane
    ginnel_directory ginnel_kcp ginnel_kv ginnel_path ginnel_port_search ginnel_raft ginnel_records
    ginnel_relay ginnel_stun
    ginnel_swim ginnel_tcp_fallback ginnel_tunnel_arq ginnel_wire ginnel_wireguard)

if(GINNEL_FUZZ)
  target_compile_definitions(ginnel_node_hubs PRIVATE FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION)
endif()
# Excluded from the unity build because many mutants (tests/mutants) replace this file.
set_source_files_properties(session/authorization.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

if(NOT GINNEL_BUILD_TESTS)
  return()
endif()

# The event loop of the fixtures is optimized, because tests spend much of their time in it.
ginnel_module(node_testing NODE SOURCES testing/network.cc DEPS ginnel_node GTest::gtest)
set(fixtures ginnel_node_testing ginnel_crypto_memo)

ginnel_test(node_test NODE
  SOURCES tests/security/attack_test.cc tests/security/claimed_key_test.cc
    tests/connectivity/burst_test.cc
    tests/connectivity/connection_policy_test.cc tests/hubs/enrollment_error_test.cc
    tests/security/eviction_test.cc tests/hubs/far_hub_test.cc tests/forward_compatibility_test.cc
    tests/connectivity/forwarding_control_test.cc tests/security/hostile_hub_test.cc
    tests/security/hostile_member_test.cc tests/hubs/hub_faults_test.cc tests/hubs/hub_moves_test.cc
    tests/security/incarnation_test.cc tests/connectivity/link_repair_test.cc
    tests/hubs/locks_test.cc tests/hubs/master_election_test.cc tests/security/member_limits_test.cc
    tests/hubs/multi_hub_test.cc tests/node_host_test.cc tests/node_test.cc
    tests/security/per_peer_quota_test.cc tests/hubs/registry_test.cc
    tests/connectivity/relay_rate_test.cc tests/connectivity/relay_selection_test.cc
    tests/messaging/killed_peer_test.cc
    tests/messaging/requests_test.cc tests/hubs/secret_network_test.cc
    tests/messaging/streams_test.cc tests/messaging/to_master_test.cc
    tests/messaging/undelivered_test.cc tests/connectivity/wg_client_test.cc
    acl/acl_enforcer_test.cc certificate/certificate_manager_test.cc
    certificate/deregister_retry_test.cc core/directory_test.cc endpoints/local_endpoints_test.cc
    endpoints/nat_discovery_test.cc endpoints/source_selector_test.cc forwarding/connector_test.cc
    gossip/cluster_test.cc gossip/gossip_link_test.cc gossip/gossip_test.cc
    gossip/hostile_gossip_test.cc gossip/local_tags_test.cc gossip/mesh_test.cc
    gossip/metadata_test.cc gossip/ring_test.cc
    hub_client/hub_certificate_fetcher_test.cc hub_client/hub_client_test.cc
    hub_client/hub_diagnosis_test.cc hub_client/learned_hubs_test.cc
    hub_server/enrollment_server_test.cc identity/epoch_test.cc
    identity/handshake_history_test.cc identity/pins_test.cc master/lock_client_test.cc
    master/lock_table_test.cc messaging/messaging_test.cc messaging/suspended_channels_test.cc
    paths/path_manager_test.cc port_search/port_search_manager_test.cc routes/route_selector_test.cc
    session/authorization_test.cc session/backlog_test.cc session_state/hello_exchange_test.cc
    session_state/bypass_policy_test.cc session_state/hub_link_test.cc session_state/ip_mode_test.cc
    session_state/message_duplicator_test.cc session_state/peer_link_test.cc
    session_state/peer_timeout_test.cc session_state/session_table_test.cc status/link_map_test.cc
    testing/message_fuzzer.cc wg_clients/wg_client_manager_test.cc
  DEPS ${fixtures})
ginnel_test(node_health_test NODE SOURCES health/health_reports_test.cc status/sighting_service_test.cc
  DEPS ${fixtures})
ginnel_test(node_directory_test NODE SOURCES directory/listings_test.cc directory/on_demand_test.cc
  directory/subscribers_test.cc DEPS ${fixtures})
# Counts signature checks, and measures their CPU time.
ginnel_test(node_routers_test NODE SOURCES routes/many_routers_test.cc
  DEPS ginnel_node_testing ginnel_allocations -Wl,--wrap=crypto_sign_ed25519_verify_detached)
ginnel_test(node_reachability_test NODE SOURCES tests/connectivity/reachability_test.cc DEPS ${fixtures})
ginnel_test(node_without_hubs_test NODE SOURCES tests/hubs/without_hubs_test.cc DEPS ${fixtures})
ginnel_test(node_early_data_test NODE SOURCES tests/messaging/early_data_test.cc DEPS ${fixtures})
ginnel_test(node_flood_test NODE SOURCES tests/security/flood_test.cc DEPS ${fixtures})
ginnel_test(node_vectors_test NODE SOURCES tests/vectors_test.cc DEPS ${fixtures})
# Measures the heap, which would include the memoized results.
ginnel_test(node_lifecycle_test NODE SOURCES tests/hubs/lifecycle_test.cc DEPS ginnel_node_testing)
set_source_files_properties(session/authorization_test.cc PROPERTIES
  COMPILE_DEFINITIONS GINNEL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
ginnel_test(node_admin_test NODE SOURCES admin/administration_test.cc admin/adversary_test.cc
  admin/compatibility_test.cc admin/hub_bindings_test.cc admin/owners_test.cc admin/policy_test.cc
  admin/wg_clients_test.cc
  DEPS ${fixtures})
# Measures CPU time, which the memoized results would shorten.
ginnel_test(node_history_test NODE SOURCES admin/history_test.cc DEPS ginnel_node_testing)
ginnel_test(node_kv_test NODE SOURCES kv/kv_test.cc DEPS ${fixtures})

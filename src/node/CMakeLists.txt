add_compile_options(${GINNEL_NON_PARSER_FLAGS})

# Each module depends only on those below it.

# Assembles the components, and dispatches packets and timers to them.
ginnel_module(node NODE
  SOURCES forwarding_control.cc forwarding_threads.cc routing/lookups.cc node.cc core/node_state.cc
    client_dns.cc routing/peer_resolver.cc core/persistent_state.cc reachability.cc receive.cc timers.cc
    members/admission_control.cc sessions/authorization.cc sessions/backlog.cc
    sessions/crash_detector.cc
    sessions/duplicate_detector.cc sessions/evictor.cc sessions/hello_handler.cc members/node_reaper.cc
    sessions/packet_builder.cc sessions/session_manager.cc paths/port_search/port_search_manager.cc
    paths/port_search/trial_manager.cc sessions/work_meter.cc
  DEPS ginnel_node_admin ginnel_node_gossip)

# The commands that sign records.
ginnel_module(node_admin COLD NODE
  SOURCES admin/admin_keys.cc admin/admin_signer.cc admin/administration.cc admin/invitations.cc
    admin/hub_bindings.cc
    admin/owners.cc admin/policy.cc admin/store_moves.cc admin/votes.cc admin/wg_clients.cc
  DEPS ginnel_node_routing)

# Decides where packets go and which are allowed.
ginnel_module(node_routing NODE
  SOURCES routing/acl/acl_enforcer.cc routing/acl/network_rules.cc routing/forwarding/connector.cc
    routing/forwarding/forwarding_table.cc routing/routes/client_routes.cc routing/routes/route_selector.cc
    routing/routes/route_policy.cc
    routing/routes/route_table.cc routing/routes/router_monitor.cc reporting/link_map.cc reporting/sighting_service.cc
    reporting/status_view.cc paths/tcp_fallback/describe.cc paths/tcp_fallback/frames.cc paths/tcp_fallback/leader.cc
    paths/tcp_fallback/transport_manager.cc paths/uplinks/uplink_manager.cc
    routing/wg_clients/client_endpoint_cache.cc routing/wg_clients/wg_client_manager.cc
  DEPS ginnel_node_hubs ginnel_node_messaging)

# Finds peers and paths to them.
ginnel_module(node_hubs NODE
  SOURCES members/directory/directory_client.cc members/directory/entry_cache.cc members/directory/listings.cc
    members/directory/subscriber_table.cc members/directory/visibility.cc members/directory/watch_manager.cc
    paths/endpoints/local_endpoints.cc paths/endpoints/nat_discovery.cc paths/endpoints/source_selector.cc
    paths/hub_client/hub_certificate_fetcher.cc
    paths/hub_client/hub_diagnosis.cc paths/hub_client/hub_list.cc paths/hub_client/hub_records.cc
    paths/hub_client/hub_status.cc paths/hub_client/lan_discovery.cc paths/hub_client/learned_hubs.cc
    paths/hub_client/link.cc paths/hub_client/peer_cache.cc paths/hub_client/revoked_hub_probe.cc
    hub/enrollment_server.cc hub/lease_issuer.cc hub/peer_table.cc
    hub/registrar.cc paths/address_observers.cc paths/describe.cc paths/hub_paths.cc
    paths/mtu.cc paths/path_manager.cc paths/relay/peer_relays.cc paths/relay/relay_server.cc
  DEPS ginnel_node_coordination)

# State that the whole network agrees on.
ginnel_module(node_coordination NODE
  SOURCES trust/certificate_manager.cc trust/deregistration.cc members/health_reports.cc
    coordination/kv/kv_client.cc coordination/kv/kv_server.cc coordination/kv/kv_service.cc coordination/master/election_manager.cc
    coordination/master/election_records.cc coordination/master/external_election.cc coordination/master/lock_client.cc
    coordination/master/lock_service.cc coordination/master/lock_table.cc coordination/master/pending_conf_changes.cc
    trust/record_service.cc
  DEPS ginnel_node_messaging)

# Carries messages, streams and repaired packets over a session.
ginnel_module(node_messaging NODE
  SOURCES paths/link/link_repair_manager.cc paths/link/relay_shaper.cc
    messaging/message_receiver.cc messaging/message_sender.cc messaging/messaging.cc
    messaging/jobs.cc
    messaging/outcomes.cc messaging/pings.cc messaging/publishing.cc messaging/parcel_table.cc
    messaging/streams.cc messaging/subscriptions.cc
    messaging/local_streams.cc messaging/streams_ports.cc
  DEPS ginnel_node_core)

# Membership and metadata.
ginnel_module(node_gossip NODE
  SOURCES members/gossip/cluster.cc members/gossip/gossip.cc members/gossip/gossip_authenticator.cc members/gossip/gossip_join.cc
    members/gossip/gossip_link.cc members/gossip/gossip_streams.cc members/gossip/local_tags.cc members/gossip/ring.cc
  DEPS ginnel_node_core)

# What all components share.
ginnel_module(node_core NODE
  SOURCES core/route.cc core/address_pool.cc core/directory.cc core/events.cc
    core/identity/bootstrap.cc core/identity/epoch.cc core/identity/handshake_history.cc core/identity/joiner.cc
    core/identity/pins.cc core/identity/trust_store.cc
    core/session_state/step_aside_policy.cc core/session_state/hello_exchange.cc core/session_state/hub_link.cc
    core/session_state/peer_link.cc core/session_state/session_table.cc
  DEPS ginnel_base ginnel_channels ginnel_congestion ginnel_crypto ginnel_dataplane
    ginnel_directory ginnel_kcp ginnel_kv ginnel_path ginnel_port_search ginnel_raft ginnel_records
    ginnel_relay ginnel_stun
    ginnel_swim ginnel_tcp_fallback ginnel_tunnel_arq ginnel_wire ginnel_wireguard)

if(GINNEL_FUZZ)
  target_compile_definitions(ginnel_node_hubs PRIVATE FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION)
endif()
# Excluded from the unity build because many mutants (tests/mutants) replace this file.
set_source_files_properties(sessions/authorization.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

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
    routing/acl/acl_enforcer_test.cc trust/certificate_manager_test.cc
    trust/deregister_retry_test.cc core/directory_test.cc paths/endpoints/local_endpoints_test.cc
    paths/endpoints/nat_discovery_test.cc paths/endpoints/source_selector_test.cc routing/forwarding/connector_test.cc
    members/gossip/cluster_test.cc members/gossip/gossip_link_test.cc members/gossip/gossip_test.cc
    members/gossip/hostile_gossip_test.cc members/gossip/local_tags_test.cc members/gossip/mesh_test.cc
    members/gossip/metadata_test.cc members/gossip/ring_test.cc
    paths/hub_client/hub_certificate_fetcher_test.cc paths/hub_client/hub_client_test.cc
    paths/hub_client/hub_diagnosis_test.cc paths/hub_client/learned_hubs_test.cc
    hub/enrollment_server_test.cc core/identity/epoch_test.cc
    core/identity/handshake_history_test.cc core/identity/pins_test.cc coordination/master/lock_client_test.cc
    coordination/master/lock_table_test.cc messaging/messaging_test.cc messaging/suspended_channels_test.cc
    paths/path_manager_test.cc paths/port_search/port_search_manager_test.cc routing/routes/route_selector_test.cc
    sessions/authorization_test.cc sessions/backlog_test.cc core/session_state/hello_exchange_test.cc
    core/session_state/step_aside_policy_test.cc core/session_state/hub_link_test.cc core/session_state/ip_mode_test.cc
    core/session_state/message_duplicator_test.cc core/session_state/peer_link_test.cc
    core/session_state/peer_timeout_test.cc core/session_state/session_table_test.cc reporting/link_map_test.cc
    testing/message_fuzzer.cc routing/wg_clients/wg_client_manager_test.cc
  DEPS ${fixtures})
ginnel_test(node_health_test NODE SOURCES members/health_reports_test.cc reporting/sighting_service_test.cc
  DEPS ${fixtures})
ginnel_test(node_directory_test NODE SOURCES members/directory/listings_test.cc members/directory/on_demand_test.cc
  members/directory/subscribers_test.cc DEPS ${fixtures})
# Counts signature checks, and measures their CPU time.
ginnel_test(node_routers_test NODE SOURCES routing/routes/many_routers_test.cc
  DEPS ginnel_node_testing ginnel_allocations -Wl,--wrap=crypto_sign_ed25519_verify_detached)
ginnel_test(node_reachability_test NODE SOURCES tests/connectivity/reachability_test.cc DEPS ${fixtures})
ginnel_test(node_without_hubs_test NODE SOURCES tests/hubs/without_hubs_test.cc DEPS ${fixtures})
ginnel_test(node_early_data_test NODE SOURCES tests/messaging/early_data_test.cc DEPS ${fixtures})
ginnel_test(node_flood_test NODE SOURCES tests/security/flood_test.cc DEPS ${fixtures})
ginnel_test(node_vectors_test NODE SOURCES tests/vectors_test.cc DEPS ${fixtures})
# Measures the heap, which would include the memoized results.
ginnel_test(node_lifecycle_test NODE SOURCES tests/hubs/lifecycle_test.cc DEPS ginnel_node_testing)
set_source_files_properties(sessions/authorization_test.cc PROPERTIES
  COMPILE_DEFINITIONS GINNEL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
ginnel_test(node_admin_test NODE SOURCES admin/administration_test.cc admin/adversary_test.cc
  admin/compatibility_test.cc admin/hub_bindings_test.cc admin/owners_test.cc admin/policy_test.cc
  admin/wg_clients_test.cc
  DEPS ${fixtures})
# Measures CPU time, which the memoized results would shorten.
ginnel_test(node_history_test NODE SOURCES admin/history_test.cc DEPS ginnel_node_testing)
ginnel_test(node_kv_test NODE SOURCES coordination/kv/kv_test.cc DEPS ${fixtures})

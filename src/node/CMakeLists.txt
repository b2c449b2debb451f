add_compile_options(${GINNEL_NON_PARSER_FLAGS})

# One module for each subsystem, lowest first.
foreach(subsystem core messaging trust paths hub coordination members routing admin reporting
                  sessions)
  add_subdirectory(${subsystem})
endforeach()

# Connects the subsystems.
ginnel_module(node NODE
  SOURCES client_dns.cc forwarding_control.cc node.cc node_access.cc reachability.cc
    wg_exports.cc
  DEPS ginnel_node_admin ginnel_node_sessions)

if(NOT GINNEL_BUILD_TESTS)
  return()
endif()

# The event loop of the fixtures is optimized, because tests spend much of their time in it.
ginnel_module(node_testing NODE SOURCES testing/network.cc DEPS ginnel_node GTest::gtest)
set(fixtures ginnel_node_testing ginnel_crypto_memo)

ginnel_test(node_test NODE
  SOURCES tests/security/attack_test.cc tests/security/claimed_key_test.cc
    tests/connectivity/burst_test.cc tests/connectivity/connection_policy_test.cc
    tests/hubs/enrollment_error_test.cc tests/security/eviction_test.cc tests/hubs/far_hub_test.cc
    tests/forward_compatibility_test.cc tests/connectivity/forwarding_control_test.cc
    tests/security/hostile_hub_test.cc tests/security/hostile_member_test.cc
    tests/hubs/hub_faults_test.cc tests/hubs/hub_moves_test.cc tests/security/incarnation_test.cc
    tests/connectivity/link_repair_test.cc tests/hubs/locks_test.cc
    tests/hubs/master_election_test.cc tests/security/member_limits_test.cc
    tests/hubs/multi_hub_test.cc tests/node_host_test.cc tests/node_test.cc
    tests/security/per_peer_quota_test.cc tests/hubs/registry_test.cc
    tests/connectivity/relay_rate_test.cc tests/connectivity/relay_selection_test.cc
    tests/messaging/killed_peer_test.cc tests/messaging/requests_test.cc
    tests/hubs/secret_network_test.cc tests/messaging/streams_test.cc
    tests/messaging/to_master_test.cc tests/messaging/undelivered_test.cc
    tests/connectivity/wg_client_test.cc routing/acl/acl_enforcer_test.cc
    trust/certificate_manager_test.cc trust/deregister_retry_test.cc core/directory_test.cc
    paths/endpoints/local_endpoints_test.cc paths/endpoints/nat_discovery_test.cc
    paths/endpoints/source_selector_test.cc routing/forwarding/connector_test.cc
    members/gossip/cluster_test.cc members/gossip/gossip_link_test.cc members/gossip/gossip_test.cc
    members/gossip/hostile_gossip_test.cc members/gossip/local_tags_test.cc
    members/gossip/mesh_test.cc members/gossip/metadata_test.cc members/gossip/ring_test.cc
    core/identity/hub_certificate_fetcher_test.cc paths/hub_client/hub_client_test.cc
    paths/hub_client/hub_diagnosis_test.cc paths/hub_client/learned_hubs_test.cc
    hub/enrollment_server_test.cc core/identity/epoch_test.cc
    core/identity/handshake_history_test.cc core/identity/pins_test.cc
    coordination/master/lock_client_test.cc coordination/master/lock_table_test.cc
    messaging/messaging_test.cc messaging/suspended_channels_test.cc paths/path_manager_test.cc
    paths/port_search/port_search_manager_test.cc routing/routes/route_selector_test.cc
    sessions/authorization_test.cc sessions/backlog_test.cc
    core/session_state/hello_exchange_test.cc
    core/session_state/hub_link_test.cc core/session_state/ip_mode_test.cc
    core/session_state/message_duplicator_test.cc core/session_state/peer_link_test.cc
    core/session_state/peer_timeout_test.cc core/session_state/session_table_test.cc
    reporting/link_map_test.cc testing/message_fuzzer.cc
    routing/wg_clients/wg_client_manager_test.cc
  DEPS ${fixtures})
ginnel_test(node_step_aside_test NODE SOURCES core/session_state/benefit_monitor_test.cc
  core/session_state/step_aside_policy_test.cc DEPS ginnel_node_core)
ginnel_test(node_health_test NODE SOURCES members/health_reports_test.cc reporting/sighting_service_test.cc
  DEPS ${fixtures})
ginnel_test(node_directory_test NODE SOURCES members/directory/listings_test.cc members/directory/on_demand_test.cc
  members/directory/subscribers_test.cc DEPS ${fixtures})
# Counts signature checks, and measures their CPU time.
ginnel_test(node_routers_test NODE SOURCES routing/routes/many_routers_test.cc
  DEPS ginnel_node_testing ginnel_allocations -Wl,--wrap=crypto_sign_ed25519_verify_detached)
ginnel_test(node_reachability_test NODE SOURCES tests/connectivity/reachability_test.cc DEPS ${fixtures})
ginnel_test(node_many_clients_test NODE SOURCES routing/wg_clients/many_clients_test.cc DEPS ${fixtures})
ginnel_test(node_without_hubs_test NODE SOURCES tests/hubs/without_hubs_test.cc DEPS ${fixtures})
ginnel_test(node_wrong_clock_test NODE SOURCES tests/hubs/wrong_clock_test.cc DEPS ${fixtures})
ginnel_test(node_early_data_test NODE SOURCES tests/messaging/early_data_test.cc DEPS ${fixtures})
ginnel_test(node_flood_test NODE SOURCES tests/security/flood_test.cc DEPS ${fixtures})
ginnel_test(node_vectors_test NODE SOURCES tests/vectors_test.cc DEPS ${fixtures})
# Measures the heap, which would include the memoized results.
ginnel_test(node_lifecycle_test NODE SOURCES tests/hubs/lifecycle_test.cc DEPS ginnel_node_testing)
set_source_files_properties(sessions/authorization_test.cc PROPERTIES
  COMPILE_DEFINITIONS GINNEL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
ginnel_test(node_admin_test NODE SOURCES admin/administration_test.cc admin/adversary_test.cc
  admin/compatibility_test.cc admin/fixed_addresses_test.cc admin/hub_bindings_test.cc
  admin/owners_test.cc admin/policy_test.cc admin/self_enrollment_test.cc
  admin/service_names_test.cc admin/wg_clients_test.cc
  DEPS ${fixtures})
# Measures CPU time, which the memoized results would shorten.
ginnel_test(node_history_test NODE SOURCES admin/history_test.cc DEPS ginnel_node_testing)
ginnel_test(node_kv_test NODE SOURCES coordination/kv/kv_test.cc DEPS ${fixtures})

ginnel_module(node_core NODE
  SOURCES address_pool.cc directory.cc events.cc node_state.cc persistent_state.cc route.cc
    identity/bootstrap.cc identity/epoch.cc identity/handshake_history.cc identity/joiner.cc
    identity/hub_certificate_fetcher.cc
    identity/pins.cc identity/trust_store.cc session_state/step_aside_policy.cc
    session_state/benefit_monitor.cc session_state/joint_slowdown.cc session_state/traffic_period.cc
    session_state/hello_exchange.cc session_state/hub_link.cc session_state/peer_link.cc
    session_state/session_table.cc
  DEPS ginnel_base ginnel_channels ginnel_congestion ginnel_crypto ginnel_dataplane ginnel_directory
    ginnel_kcp ginnel_kv ginnel_path ginnel_port_search ginnel_raft ginnel_records ginnel_relay
    ginnel_stun ginnel_swim ginnel_tcp_fallback ginnel_tunnel_arq ginnel_wire ginnel_wireguard)

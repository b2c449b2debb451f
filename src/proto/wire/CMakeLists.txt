ginnel_module(wire
  SOURCES acknowledgement.cc certificate.cc chain.cc control_message.cc datagram.cc dns_settings.cc fields.cc
    fragment.cc frame.cc gossip.cc hello.cc hub_list.cc hub_records.cc identity.cc join.cc
    kcp_stream.cc key_binding.cc link_map.cc lock.cc loss_report.cc network_defaults.cc
    network_info.cc network_key.cc ping.cc port_search.cc registration.cc renewal.cc resync.cc
    channel_list.cc record.cc revocation.cc
    route_advertisement.cc shared_secret.cc signing.cc succession.cc table.cc token.cc
  DEPS ginnel_base ginnel_crypto
  TESTS certificate_test.cc chain_test.cc datagram_test.cc fragment_test.cc frame_test.cc
    gossip_test.cc hello_test.cc hub_records_test.cc identity_test.cc join_test.cc
    kcp_stream_test.cc lock_test.cc network_defaults_test.cc network_key_test.cc
    registration_test.cc revocation_test.cc shared_secret_test.cc table_test.cc token_test.cc
    record_test.cc vectors_test.cc)

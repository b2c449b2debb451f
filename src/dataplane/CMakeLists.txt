ginnel_module(dataplane
  SOURCES checksum.cc coalescer.cc icmp.cc ip_packet.cc receiver.cc shared_relay.cc table.cc transmitter.cc
    tun_packet.cc
  DEPS ginnel_acl ginnel_base ginnel_crypto ginnel_wireguard ginnel_relay ginnel_wire
  TESTS allocations_test.cc checksum_test.cc coalescer_test.cc icmp_test.cc rcu_publisher_test.cc
    receiver_test.cc table_test.cc transmitter_test.cc tun_packet_test.cc
  TEST_DEPS ginnel_allocations)

ginnel_module(forward
  SOURCES checksum.cc coalescer.cc icmp.cc ip_packet.cc receiver.cc table.cc transmitter.cc
          tun_packet.cc
  DEPS ginnel_access ginnel_base ginnel_crypto ginnel_wg ginnel_relay ginnel_control
  TESTS allocations_test.cc checksum_test.cc coalescer_test.cc icmp_test.cc publication_test.cc
        receiver_test.cc table_test.cc transmitter_test.cc tun_packet_test.cc
  TEST_DEPS ginnel_allocations)

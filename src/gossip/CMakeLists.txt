ginnel_module(gossip COLD
  SOURCES advertise_address.cc datagram_framing.cc drop_error.cc member_driver.cc member_engine.cc
    seed_joiner.cc stream_table.cc tcp_datagrams.cc udp_datagrams.cc warning_text.cc
  DEPS ginnel_database ginnel_io ginnel_swim
  TESTS advertise_address_test.cc datagram_framing_test.cc seed_joiner_test.cc
    tcp_datagrams_test.cc)

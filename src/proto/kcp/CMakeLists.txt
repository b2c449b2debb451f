ginnel_module(kcp
  SOURCES config.cc kcp.cc receiver.cc sender.cc wire.cc
  DEPS ginnel::base
  TESTS ack_list_test.cc kcp_pair_test.cc kcp_test.cc kcp_vectors_test.cc receiver_test.cc
    sn_ring_test.cc wire_test.cc)

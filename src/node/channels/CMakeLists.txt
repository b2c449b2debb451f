ginnel_module(channels
  SOURCES channels.cc channels_receive.cc channels_transmit.cc kcp_receive_stream.cc
    kcp_send_stream.cc tail_fec.cc
  DEPS ginnel::base ginnel::kcp ginnel::wire ginnel::congestion ginnel::tunnel_arq
  TESTS budget_test.cc channels_test.cc tail_fec_test.cc window_growth_test.cc)

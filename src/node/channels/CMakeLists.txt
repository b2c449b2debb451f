ginnel_module(channels
  SOURCES channels.cc channels_receive.cc channels_transmit.cc kcp_receive_stream.cc
    kcp_send_stream.cc
  DEPS ginnel::base ginnel::kcp ginnel::wire ginnel::congestion
  TESTS budget_test.cc channels_test.cc window_growth_test.cc)

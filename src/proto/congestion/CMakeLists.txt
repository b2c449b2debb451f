ginnel_module(congestion
  SOURCES bbr.cc loss_model.cc pacer.cc path_transport.cc
  DEPS ginnel::recovery
  TESTS path_transport_test.cc)

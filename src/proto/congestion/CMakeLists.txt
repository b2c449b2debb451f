ginnel_module(congestion
  SOURCES bbr.cc inflight_hi.cc loss_model.cc pacer.cc path_transport.cc queue_model.cc
  DEPS ginnel::recovery
  TESTS inflight_hi_test.cc path_transport_test.cc)

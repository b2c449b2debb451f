# The only module that includes Boost.Asio.
ginnel_module(local_api_server COLD
  SOURCES body_values.cc call.cc connection.cc line_ring.cc metrics_text.cc routing.cc server.cc
    service.cc
  DEPS ginnel_local_api_http Boost::headers
  TESTS body_values_test.cc line_ring_test.cc server_test.cc)

ginnel_module(tcp_fallback
  SOURCES http.cc send_queue.cc stream.cc transport_selector.cc
  DEPS ginnel_base ginnel_wire ginnel_crypto ginnel_http ginnel_path
  TESTS http_test.cc send_queue_test.cc stream_test.cc transport_selector_test.cc)

# The sans-I/O part is separate, so that the fuzz targets need not build the rest.
ginnel_module(userspace_tcp
  SOURCES lwip_runtime.cc packet_filter.cc segment_guard.cc stack_connection.cc tcp_stack.cc
  DEPS ginnel_dataplane)
target_link_libraries(ginnel_userspace_tcp PRIVATE PkgConfig::GINNEL_LWIP ${CMAKE_DL_LIBS})

ginnel_module(gateway
  SOURCES dialer.cc dns_lookup.cc gateway.cc host_connection.cc proxy_handshake.cc session.cc
    splice.cc stack_driver.cc stream_pipe.cc tun_dialer.cc
  DEPS ginnel_dns ginnel_http ginnel_runtime_forwarding ginnel_userspace_tcp
  TESTS session_test.cc tcp_stack_test.cc
  TEST_DEPS PkgConfig::GINNEL_LWIP)

# The sans-I/O part is separate, so that the fuzz targets need not build the rest.
ginnel_module(userspace_tcp
  SOURCES packet_filter.cc segment_guard.cc stack_connection.cc tcp_stack.cc
  DEPS ginnel_dataplane)
target_link_libraries(ginnel_userspace_tcp PRIVATE PkgConfig::GINNEL_LWIP)

ginnel_module(tcp_switch
  SOURCES dialer.cc dns_lookup.cc tcp_switch.cc proxy_handshake.cc sandbox.cc
    session.cc stack_driver.cc stack_link.cc stack_process.cc stream_pipe.cc tun_bridge.cc
  DEPS ginnel_bridge ginnel_dns ginnel_http ginnel_runtime_forwarding ginnel_userspace_tcp
  TESTS sandbox_test.cc session_test.cc stack_process_test.cc tcp_stack_test.cc
  TEST_DEPS PkgConfig::GINNEL_LWIP PkgConfig::GINNEL_SECCOMP)
target_link_libraries(ginnel_tcp_switch PRIVATE PkgConfig::GINNEL_SECCOMP)

ginnel_module(runtime_portmap
  SOURCES lan.cc report.cc router_link.cc
  DEPS ginnel_io ginnel_portmap
  TESTS lan_test.cc)

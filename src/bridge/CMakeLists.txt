# Copies data between two connections, for the library's sockets, port forwarding and the TCP switch.
ginnel_module(bridge
  SOURCES socket_connection.cc splice.cc
  DEPS ginnel_io
  TESTS bridge_test.cc)

# DNS messages and names, without I/O.
ginnel_module(dns COLD
  SOURCES dns_message.cc name_table.cc
  DEPS ginnel_wire
  TESTS dns_message_test.cc name_table_test.cc)
target_link_libraries(ginnel_dns PRIVATE PkgConfig::GINNEL_LDNS)
# Without this, the ldns headers define bool, true and false as macros.
target_compile_definitions(ginnel_dns PRIVATE HAVE_STDBOOL_H)

# Serves names, and makes them resolvable on the host.
ginnel_module(dns_host COLD
  SOURCES dns_server.cc dns_socket.cc hosts_file.cc hosts_text.cc name_applier.cc name_publisher.cc
    resolver_probe.cc split_monitor.cc upstream_query.cc
  DEPS ginnel_dns ginnel_host_network ginnel_systemd
  TESTS dns_server_test.cc hosts_file_test.cc hosts_text_test.cc)

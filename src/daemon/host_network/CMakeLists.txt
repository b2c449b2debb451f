ginnel_module(host_network COLD
  SOURCES conntrack.cc device_tables.cc firewall.cc firewall_fix.cc host_configurator.cc
    host_journal.cc host_layout.cc host_router.cc host_routes.cc iptables.cc nftables.cc
    reconciler.cc repair_log.cc time_servers.cc
  DEPS ginnel_io spdlog::spdlog
  TESTS reconciler_test.cc time_servers_test.cc)

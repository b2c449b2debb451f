ginnel_module(runtime_routes
  SOURCES firewall.cc host_journal.cc host_router.cc host_routes.cc nftables.cc
  DEPS ginnel_base ginnel_io)

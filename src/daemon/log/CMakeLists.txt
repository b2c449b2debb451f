ginnel_module(log COLD
  SOURCES log.cc queued_sink.cc
  DEPS ginnel_config ginnel_local_api_server ginnel_systemd
  TESTS log_test.cc)

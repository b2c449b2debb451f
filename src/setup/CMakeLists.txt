ginnel_module(setup COLD
  SOURCES host_name.cc init.cc join.cc join_attempt.cc keys.cc node_directory.cc redeem.cc
  DEPS ginnel_runtime nlohmann_json::nlohmann_json
  TESTS host_name_test.cc keys_test.cc setup_test.cc
  TEST_DEPS ginnel_io_testing)

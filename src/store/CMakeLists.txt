ginnel_module(store COLD
  SOURCES database.cc enrollment.cc key_file.cc metadata_file.cc signing_key_file.cc state_paths.cc
    state_store.cc
  DEPS ginnel_io ginnel_records nlohmann_json::nlohmann_json PkgConfig::GINNEL_SQLITE
  TESTS identity_store_test.cc
  TEST_DEPS ginnel_io_testing)

# What gossip needs too.
ginnel_module(database COLD
  SOURCES database.cc metadata_file.cc
  DEPS ginnel_crypto ginnel_io PkgConfig::GINNEL_SQLITE)
if(NOT GINNEL_BUILD_NODE)
  return()
endif()

ginnel_module(store COLD
  SOURCES enrollment.cc key_file.cc signing_key_file.cc state_paths.cc state_store.cc
  DEPS ginnel_database ginnel_records nlohmann_json::nlohmann_json
  TESTS identity_store_test.cc
  TEST_DEPS ginnel_io_testing)

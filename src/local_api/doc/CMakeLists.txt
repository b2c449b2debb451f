# The documents of the local API, shared by the daemon, the library and the CLI.
ginnel_module(doc COLD
  SOURCES codec.cc errors.cc status.cc
  DEPS ginnel_crypto Boost::headers nlohmann_json::nlohmann_json
  TESTS codec_test.cc json_util_test.cc status_test.cc)

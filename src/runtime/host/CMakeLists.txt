find_package(nlohmann_json 3.11 REQUIRED)

ginnel_module(runtime_host
  SOURCES checks.cc disk_check.cc doctor.cc host_facts.cc hub_probe.cc leftovers.cc netcheck.cc network_key_check.cc node_facts.cc survey.cc
    tcp_survey.cc
  DEPS ginnel_runtime
  TESTS checks_test.cc hub_probe_test.cc netcheck_test.cc network_key_check_test.cc)
target_link_libraries(ginnel_runtime_host PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)

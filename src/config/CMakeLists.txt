ginnel_module(config COLD
  SOURCES config_file.cc edit.cc etcd_keys.cc load.cc port_keys.cc ports.cc problem.cc reload.cc
    route_keys.cc policy_dns.cc policy_file.cc rules.cc schema.cc show.cc suggest.cc toml_file.cc toml_syntax.cc
    values.cc
  DEPS ginnel_acl ginnel_io ginnel_tcp_fallback
  TESTS config_test.cc edit_test.cc port_keys_test.cc ports_test.cc reload_test.cc rules_test.cc
    policy_dns_test.cc policy_file_test.cc suggest_test.cc values_test.cc)
target_link_libraries(ginnel_config PRIVATE tomlplusplus::tomlplusplus)
# Debian ships toml++ precompiled, but its CMake package omits the matching definition.
get_target_property(toml_type tomlplusplus::tomlplusplus TYPE)
if(NOT toml_type STREQUAL "INTERFACE_LIBRARY")
  target_compile_definitions(ginnel_config PRIVATE TOML_HEADER_ONLY=0)
endif()

find_package(tomlplusplus 3.3 REQUIRED)

ginnel_module(runtime_config
  SOURCES edit.cc load.cc nearest.cc ports.cc problem.cc reload.cc route_keys.cc rules.cc schema.cc show.cc toml_file.cc values.cc
  DEPS ginnel_access ginnel_transport ginnel_base ginnel_crypto
  TESTS config_test.cc edit_test.cc nearest_test.cc ports_test.cc reload_test.cc rules_test.cc values_test.cc)
# Debian's library is already compiled. With only its headers, each file would compile it again.
target_link_libraries(ginnel_runtime_config PRIVATE tomlplusplus::tomlplusplus)
target_compile_definitions(ginnel_runtime_config PRIVATE TOML_HEADER_ONLY=0)

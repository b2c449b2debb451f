add_compile_options(${GINNEL_NON_PARSER_FLAGS})

ginnel_module(base
  SOURCES address.cc assert.cc bytes.cc error.cc host_port.cc hub_errors.cc id.cc
    message_pool.cc peer_spec.cc
    printable.cc problems.cc rfc3339.cc rng.cc route_rule.cc types.cc work_budget.cc
  DEPS ${GINNEL_ATOMIC_LIBRARY}
  TESTS address_test.cc assert_test.cc
    bytes_test.cc drain_test.cc flat_set_test.cc host_port_test.cc
    hub_errors_test.cc id_test.cc peer_spec_test.cc per_peer_quota_test.cc persistent_map_test.cc
    message_pool_test.cc problems_test.cc
    printable_test.cc reader_writer_test.cc result_test.cc retry_test.cc rfc3339_test.cc rng_test.cc
    shared_bytes_test.cc spsc_ring_test.cc strong_int_test.cc timers_test.cc work_budget_test.cc)

# The constants of the table of problems. The header is written only if it changes, so editing a
# wording recompiles only this module.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS problems.cc)
file(READ problems.cc table)
string(REGEX MATCHALL "HealthCode::k[A-Za-z0-9]+" health_codes "${table}")
list(TRANSFORM health_codes REPLACE "HealthCode::" "")
list(JOIN health_codes ", " health_codes)
string(REGEX MATCHALL "HINT\\(k[A-Za-z0-9]+, [0-9]+" hints "${table}")
list(TRANSFORM hints REPLACE "HINT.(.+), (.+)" "\\1{\\2}")
list(JOIN hints ", " hints)
configure_file(problem_ids.h.in generated/base/problem_ids.h @ONLY)
target_include_directories(ginnel_base PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/generated>)

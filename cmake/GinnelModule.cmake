# Helpers that declare modules, libraries and tests.

# ginnel_module(NAME [COLD] SOURCES ... [DEPS ...] [TESTS ...] [TEST_DEPS ...])
# Adds the static library ginnel_NAME (alias ginnel::NAME) and the unit test NAME_test.
# COLD marks code outside the packet path, which is optimized less to shorten the build.
function(ginnel_module name)
  cmake_parse_arguments(ARG "COLD" "" "SOURCES;DEPS;TESTS;TEST_DEPS" ${ARGN})
  add_library(ginnel_${name} STATIC ${ARG_SOURCES})
  add_library(ginnel::${name} ALIAS ginnel_${name})
  set_target_properties(ginnel_${name} PROPERTIES EXPORT_NAME ${name} OPTIMIZE_DEPENDENCIES ON)
  target_link_libraries(ginnel_${name} PUBLIC ${ARG_DEPS})
  target_compile_features(ginnel_${name} PUBLIC cxx_std_20)
  target_include_directories(ginnel_${name} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src> $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  if(ARG_COLD)
    target_compile_options(ginnel_${name} PRIVATE $<$<CONFIG:Release>:-Os>)
  endif()
  if(ARG_TESTS)
    ginnel_test(${name}_test SOURCES ${ARG_TESTS} DEPS ginnel_${name} ${ARG_TEST_DEPS})
  endif()
endfunction()

# ginnel_bundle(TARGET MODULE...)
# Makes TARGET a self-contained public library: it gets the object files of the modules and of all
# modules they depend on, and links privately to their third-party dependencies.
function(ginnel_bundle target)
  set(pending ${ARGN})
  set(visited "")
  while(pending)
    list(POP_FRONT pending library)
    string(REPLACE "ginnel::" "ginnel_" library "${library}")
    if(library IN_LIST visited)
      continue()
    endif()
    list(APPEND visited ${library})
    if(library MATCHES "^ginnel_")
      target_sources(${target} PRIVATE $<TARGET_OBJECTS:${library}>)
      add_dependencies(${target} ${library})
      get_property(dependencies TARGET ${library} PROPERTY LINK_LIBRARIES)
      list(APPEND pending ${dependencies})
    elseif(NOT library MATCHES "^nlohmann_json|Boost::headers")  # header-only
      target_link_libraries(${target} PRIVATE ${library})
    endif()
  endwhile()
  target_compile_features(${target} PUBLIC cxx_std_20)
  target_include_directories(${target} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
endfunction()

if(GINNEL_BUILD_TESTS)
  add_custom_target(unit_tests)  # everything that the tests labeled `unit` need
endif()

# The modules whose unit tests also run in the fuzz preset, under its sanitizers.
set(GINNEL_SANITIZED_TESTS base channels congestion crypto dataplane fec http kcp path
  port_search recovery relay stun swim tcp_fallback tunnel_arq wire wireguard)

# Test code gains nothing from optimization and compiles much faster without it.
function(ginnel_disable_optimization target)
  target_compile_options(${target} PRIVATE -O0 -U_FORTIFY_SOURCE -fno-function-sections)
endfunction()

# ginnel_test(NAME SOURCES ... DEPS ...)
# Adds a GoogleTest program. The macro GINNEL_TESTDATA is the testdata directory next to it.
function(ginnel_test name)
  string(REGEX REPLACE "_test$" "" module ${name})
  if(NOT GINNEL_BUILD_TESTS OR (GINNEL_FUZZ AND NOT module IN_LIST GINNEL_SANITIZED_TESTS))
    return()
  endif()
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  add_dependencies(unit_tests ${name})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest_main)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/testdata)
    target_compile_definitions(${name} PRIVATE
      GINNEL_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
  endif()
  ginnel_disable_optimization(${name})
  target_compile_options(${name} PRIVATE ${GINNEL_TEST_CODE_FLAGS})
  if(GINNEL_FUZZ)
    target_compile_options(${name} PRIVATE -fno-profile-instr-generate -fno-coverage-mapping)
  endif()
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 24
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  add_test(NAME ${name} COMMAND ${name} --gtest_brief=1)
  # tools/run-tests provides two slots per core, because most integration tests mainly wait.
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 3600 PROCESSORS 2)
endfunction()

# ginnel_script_test(NAME COMMAND program args... [LABEL label] [TIMEOUT seconds]
#                    [REQUIRES requirement...] [PROPERTIES ...])
# Adds a test that is reported as skipped if a requirement is not met (see tests/require).
# A relative program path starts at the current source directory.
function(ginnel_script_test name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "LABEL;TIMEOUT" "COMMAND;REQUIRES;PROPERTIES")
  if(NOT ARG_LABEL)
    cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME ARG_LABEL)
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 400)
  endif()
  list(POP_FRONT ARG_COMMAND program)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${program})
    set(program ${CMAKE_CURRENT_SOURCE_DIR}/${program})
  endif()
  add_test(NAME ${name}
    COMMAND ${PROJECT_SOURCE_DIR}/tests/require ${ARG_REQUIRES} -- ${program} ${ARG_COMMAND})
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT ${ARG_TIMEOUT}
    SKIP_RETURN_CODE 77 ${ARG_PROPERTIES})
endfunction()

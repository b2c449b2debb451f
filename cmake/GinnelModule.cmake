# Helpers that declare modules, libraries and tests.

# There are three kinds of code, which differ in optimization and in their precompiled headers:
#   hot    handles packets and messages, or runs in the simulator
#   cold   the rest of the product; optimizing it fully would only lengthen the build
#   test   tests, which spend their time in the code that they call
set(ginnel_unoptimized -O0 -Wp,-U_FORTIFY_SOURCE -fno-function-sections)
set(ginnel_hot_options "")
set(ginnel_cold_options $<$<CONFIG:Release>:-Os> "$<$<CONFIG:Debug>:${ginnel_unoptimized}>")
set(ginnel_test_options ${ginnel_unoptimized} ${GINNEL_TEST_CODE_FLAGS})
file(CONFIGURE OUTPUT empty.cc CONTENT "")

# Precompiled headers pay off with Clang, which also stores their template instantiations. Each kind
# has a second one that adds node.h and the node's shared state, whose headers take longer to parse
# than most modules do. It must not include a component, or every edit of one would rebuild all.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND GINNEL_BUILD_TESTS)
  add_compile_options(-fPIC -pthread)  # must be equal in a precompiled header and its users
  foreach(kind hot cold test)
    foreach(pch pch_${kind} pch_${kind}_node)
      add_library(${pch} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cc)
      target_compile_options(${pch} PRIVATE ${ginnel_${kind}_options})
      target_precompile_headers(${pch} PRIVATE <algorithm> <array> <atomic> <charconv> <chrono>
        <cmath> <condition_variable> <deque> <filesystem> <functional> <list> <map> <memory> <mutex>
        <optional> <set> <span> <string> <thread> <unordered_map> <variant> <vector>)
      if(kind STREQUAL "cold")
        target_precompile_headers(${pch} PRIVATE <nlohmann/json.hpp>)
        target_link_libraries(${pch} PRIVATE nlohmann_json::nlohmann_json)
      elseif(kind STREQUAL "test")
        target_precompile_headers(${pch} PRIVATE <gmock/gmock.h>)
        target_link_libraries(${pch} PRIVATE GTest::gmock)
      endif()
    endforeach()
    target_precompile_headers(pch_${kind}_node PRIVATE src/node/node.h
      src/node/core/node_state.h)
  endforeach()
endif()

# ginnel_compile_as(KIND TARGET [NODE])
# NODE, here and below, says that the sources include node.h or a component of the node.
function(ginnel_compile_as kind target)
  target_compile_options(${target} PRIVATE ${ginnel_${kind}_options})
  set(pch pch_${kind})
  if("NODE" IN_LIST ARGN)
    set(pch pch_${kind}_node)
  endif()
  if(TARGET ${pch})
    target_precompile_headers(${target} REUSE_FROM ${pch})
  endif()
endfunction()

# ginnel_module(NAME [COLD] [NODE] SOURCES ... [DEPS ...] [TESTS ...] [TEST_DEPS ...])
# Adds the static library ginnel_NAME (alias ginnel::NAME) and the unit test NAME_test.
function(ginnel_module name)
  cmake_parse_arguments(ARG "COLD;NODE" "" "SOURCES;DEPS;TESTS;TEST_DEPS" ${ARGN})
  set(node "")
  if(ARG_NODE)
    set(node NODE)
  endif()
  add_library(ginnel_${name} STATIC ${ARG_SOURCES})
  add_library(ginnel::${name} ALIAS ginnel_${name})
  set_target_properties(ginnel_${name} PROPERTIES EXPORT_NAME ${name} OPTIMIZE_DEPENDENCIES ON)
  target_link_libraries(ginnel_${name} PUBLIC ${ARG_DEPS})
  target_compile_features(ginnel_${name} PUBLIC cxx_std_23)
  target_include_directories(ginnel_${name} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src> $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  if(ARG_COLD)
    ginnel_compile_as(cold ginnel_${name} ${node})
  else()
    ginnel_compile_as(hot ginnel_${name} ${node})
    # A linker keeps the first copy of each inline function, which would be an unoptimized one.
    # Options precede the objects, so mold then finds the optimized copy first.
    target_link_options(ginnel_${name} INTERFACE
      $<BUILD_INTERFACE:$<$<CONFIG:Debug>:$<TARGET_FILE:ginnel_${name}>>>)
  endif()
  if(ARG_TESTS)
    ginnel_test(${name}_test ${node} SOURCES ${ARG_TESTS} DEPS ginnel_${name} ${ARG_TEST_DEPS})
  endif()
endfunction()

# ginnel_merge(NAME KIND MODULE...)
# Moves the sources of the modules, where they exist, into one translation unit of the given kind.
# The modules' targets stay, empty, and link to the new library.
function(ginnel_merge name kind)
  set(merged ginnel_merged_${name})
  list(TRANSFORM ARGN PREPEND ginnel_ OUTPUT_VARIABLE modules)
  add_library(${merged} STATIC)
  set_target_properties(${merged} PROPERTIES OPTIMIZE_DEPENDENCIES ON)
  ginnel_compile_as(${kind} ${merged})
  foreach(module IN LISTS modules)
    if(NOT TARGET ${module})
      continue()
    endif()
    foreach(property SOURCE_DIR SOURCES LINK_LIBRARIES COMPILE_DEFINITIONS)
      get_property(${property} TARGET ${module} PROPERTY ${property})
    endforeach()
    list(TRANSFORM SOURCES PREPEND ${SOURCE_DIR}/)
    list(TRANSFORM LINK_LIBRARIES REPLACE "^ginnel::" "ginnel_")
    list(REMOVE_ITEM LINK_LIBRARIES ${modules})
    target_sources(${merged} PRIVATE ${SOURCES})
    target_link_libraries(${merged} PRIVATE ${LINK_LIBRARIES})
    target_compile_definitions(${merged} PRIVATE ${COMPILE_DEFINITIONS})
    set_target_properties(${module} PROPERTIES SOURCES ${PROJECT_BINARY_DIR}/empty.cc
      DISABLE_PRECOMPILE_HEADERS ON)
    target_link_libraries(${module} PRIVATE ${merged})
  endforeach()
endfunction()

# ginnel_bundle(TARGET MODULE...)
# Makes TARGET a self-contained public library: it gets the object files of the modules and of all
# modules they depend on, and links privately to their third-party dependencies.
function(ginnel_bundle target)
  set(pending ${ARGN})
  set(visited "")
  set(objects "")
  while(pending)
    list(POP_FRONT pending library)
    string(REPLACE "ginnel::" "ginnel_" library "${library}")
    if(library IN_LIST visited)
      continue()
    endif()
    list(APPEND visited ${library})
    if(library MATCHES "^ginnel_")
      list(PREPEND objects $<TARGET_OBJECTS:${library}>)  # the lower, optimized layers first
      add_dependencies(${target} ${library})
      get_property(dependencies TARGET ${library} PROPERTY LINK_LIBRARIES)
      list(APPEND pending ${dependencies})
    elseif(NOT library MATCHES "^nlohmann_json|Boost::headers")  # header-only
      target_link_libraries(${target} PRIVATE ${library})
    endif()
  endwhile()
  target_sources(${target} PRIVATE ${objects})
  target_compile_features(${target} PUBLIC cxx_std_20)  # all that the public headers need
  target_include_directories(${target} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
endfunction()

# ginnel_public_library(TARGET NAME FILE MODULE...)
# Bundles the modules as libFILE. ginnel::NAME follows BUILD_SHARED_LIBS, and ginnel::NAME_static
# is always static. Objects that were compiled for a DLL cannot also form a static library.
function(ginnel_public_library target name file)
  add_library(${target})
  add_library(ginnel::${name} ALIAS ${target})
  ginnel_bundle(${target} ${ARGN})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${file} EXPORT_NAME ${name}
    SOVERSION 4  # GINNEL_ABI_VERSION
    VERSION 4.${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  if(NOT BUILD_SHARED_LIBS)
    add_library(${target}_static INTERFACE)
    target_link_libraries(${target}_static INTERFACE ${target})
  elseif(WIN32)
    return()
  else()
    set(exports ${CMAKE_CURRENT_BINARY_DIR}/exports.map)
    configure_file(${PROJECT_SOURCE_DIR}/cmake/exports.map.in ${exports} @ONLY)
    target_link_options(${target} PRIVATE LINKER:--version-script=${exports})
    set_target_properties(${target} PROPERTIES LINK_DEPENDS ${exports})
    add_library(${target}_static STATIC)
    ginnel_bundle(${target}_static ${ARGN})
    set_target_properties(${target}_static PROPERTIES OUTPUT_NAME ${file})
  endif()
  add_library(ginnel::${name}_static ALIAS ${target}_static)
  set_target_properties(${target}_static PROPERTIES EXPORT_NAME ${name}_static)
endfunction()

if(GINNEL_BUILD_TESTS)
  add_custom_target(unit_tests)  # everything that the tests labeled `unit` need
endif()

# ginnel_test(NAME [NODE] SOURCES ... DEPS ...)
# Adds a GoogleTest program. The macro GINNEL_TESTDATA is the testdata directory next to it.
function(ginnel_test name)
  if(NOT GINNEL_BUILD_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "NODE" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  add_dependencies(unit_tests ${name})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest_main)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/testdata)
    target_compile_definitions(${name} PRIVATE
      GINNEL_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
  endif()
  if(ARG_NODE)
    ginnel_compile_as(test ${name} NODE)
  else()
    ginnel_compile_as(test ${name})
  endif()
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 24
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  add_test(NAME ${name} COMMAND ${name} --gtest_brief=1)
  # tools/run-tests provides four slots per core. Some unit tests wait too, so two share a core.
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
    set(ARG_TIMEOUT 900)
  endif()
  if(GINNEL_SANITIZE)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 4")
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

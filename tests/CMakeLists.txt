set(pytest pytest)

# ginnel_pytest(NAME TEST [PYTEST_OPTION...] [options of ginnel_script_test])
# Adds a pytest module or node ID to CTest, which runs the entries in parallel.
function(ginnel_pytest name test)
  ginnel_script_test(${name} REQUIRES pytest COMMAND ${pytest} -v --color=no
    --build-dir=${PROJECT_BINARY_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${test} ${ARGN})
endfunction()

ginnel_pytest(lint_rules lint/test_lint.py LABEL lint)
ginnel_pytest(lint_new lint/test_lint_new.py LABEL lint)
ginnel_pytest(lint_abi lint/test_abi.py LABEL lint)
ginnel_pytest(lint_python_abi lint/test_python_abi.py LABEL lint)
add_subdirectory(packaging)

if(GINNEL_BUILD_DAEMON AND NOT CMAKE_CROSSCOMPILING)
  add_subdirectory(integration)
  add_subdirectory(interop)
endif()

# The install component `python` is for system-wide installs.
if(NOT DEFINED GINNEL_PYTHON_DIR)
  execute_process(COMMAND /usr/bin/python3 -c
    "import os, sysconfig as s; print(os.path.relpath(s.get_path('purelib'), s.get_path('data')))"
    OUTPUT_VARIABLE GINNEL_PYTHON_DIR OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(GINNEL_PYTHON_DIR)
  install(DIRECTORY ginnel DESTINATION ${GINNEL_PYTHON_DIR} COMPONENT python EXCLUDE_FROM_ALL
    FILES_MATCHING PATTERN "*.py" PATTERN py.typed PATTERN __pycache__ EXCLUDE)
  # The module looks next to itself first, so this link makes any prefix work.
  cmake_path(ABSOLUTE_PATH GINNEL_PYTHON_DIR BASE_DIRECTORY ${CMAKE_INSTALL_PREFIX}
    OUTPUT_VARIABLE module_dir)
  file(RELATIVE_PATH library ${module_dir}/ginnel ${CMAKE_INSTALL_FULL_LIBDIR}/libginnel.so.4)
  file(CREATE_LINK ${library} ${CMAKE_CURRENT_BINARY_DIR}/libginnel.so.4 SYMBOLIC)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/libginnel.so.4 DESTINATION ${GINNEL_PYTHON_DIR}/ginnel
    COMPONENT python EXCLUDE_FROM_ALL)
else()
  install(CODE [[message("Skipping the Python module: /usr/bin/python3 was not found")]]
    COMPONENT python EXCLUDE_FROM_ALL)
endif()

# The tests import the package from the build tree, with the library next to it.
if(GINNEL_BUILD_TESTS)
  add_custom_target(ginnel_python ALL
    COMMAND ${CMAKE_COMMAND} -E copy_directory ${CMAKE_CURRENT_SOURCE_DIR}/ginnel ginnel
    COMMAND ${CMAKE_COMMAND} -E copy_if_different $<TARGET_SONAME_FILE:libginnel> ginnel
    COMMENT "Copying the Python package")
endif()

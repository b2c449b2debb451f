# Install rules. `cmake --install` installs the components `program`, `library` and `development`.
# The components `cores`, `sim` and `python` are installed only when named with --component.
include(CMakePackageConfigHelpers)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/ginnel)

# Distributions build with RelWithDebInfo or None and split the debug information themselves.
if(PROJECT_IS_TOP_LEVEL)
  install(CODE "$<$<CONFIG:Release,MinSizeRel>:set(CMAKE_INSTALL_DO_STRIP ON)>" ALL_COMPONENTS)
endif()

install(TARGETS libginnel EXPORT ginnelTargets
  LIBRARY COMPONENT library NAMELINK_COMPONENT development
  RUNTIME COMPONENT library
  ARCHIVE COMPONENT development
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/ginnel COMPONENT library)
install(DIRECTORY include/ginnel TYPE INCLUDE COMPONENT development PATTERN sim.h EXCLUDE)
install(EXPORT ginnelTargets NAMESPACE ginnel:: DESTINATION ${package_dir} COMPONENT development)

get_target_property(GINNEL_LIBRARY_TYPE libginnel TYPE)
configure_package_config_file(cmake/ginnelConfig.cmake.in ginnelConfig.cmake
  INSTALL_DESTINATION ${package_dir} NO_SET_AND_CHECK_MACRO NO_CHECK_REQUIRED_COMPONENTS_MACRO)
# Before 1.0, a minor release may break the API.
write_basic_package_version_file(ginnelConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${PROJECT_BINARY_DIR}/ginnelConfig.cmake
  ${PROJECT_BINARY_DIR}/ginnelConfigVersion.cmake DESTINATION ${package_dir} COMPONENT development)

# The pkg-config file is relocatable, so that `cmake --install --prefix` works. The exception is
# /usr: pkg-config omits system directories from its output only if they are spelled literally.
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(pc_libdir ${CMAKE_INSTALL_FULL_LIBDIR})
  set(pc_includedir ${CMAKE_INSTALL_FULL_INCLUDEDIR})
else()
  set(pc_libdir [[${pcfiledir}/..]])
  file(RELATIVE_PATH pc_includedir ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  string(PREPEND pc_includedir [[${libdir}/]])
endif()
set(pc_requires "")
set(pc_libs "")
if(GINNEL_LIBRARY_TYPE STREQUAL "STATIC_LIBRARY")
  set(pc_requires "openssl libsodium libisal re2 sqlite3 tomlplusplus")
  set(pc_libs "-lstdc++ -lm -pthread ${GINNEL_ATOMIC_LIBRARY}")
endif()
configure_file(cmake/ginnel.pc.in ginnel.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/ginnel.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
  COMPONENT development)

if(GINNEL_BUILD_DAEMON)
  install(TARGETS ginnel COMPONENT program)
  install(DIRECTORY packaging/monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/ginnel
    COMPONENT program)
  # Generating the manual runs the program.
  if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)
    add_subdirectory(packaging/manual)
  endif()
endif()
if(GINNEL_WITH_SYSTEMD)
  add_subdirectory(packaging/systemd)
endif()
if(BUILD_SHARED_LIBS AND NOT WIN32)
  add_subdirectory(python)
endif()

set(core_headers ${CMAKE_INSTALL_INCLUDEDIR}/ginnel-cores)
foreach(directory IN LISTS GINNEL_CORES)
  cmake_path(GET directory FILENAME core)
  install(TARGETS ginnel_${core} EXPORT ginnelCoresTargets ARCHIVE COMPONENT cores EXCLUDE_FROM_ALL
    INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} ${core_headers})
  install(DIRECTORY src/${directory}/ DESTINATION ${core_headers}/${directory}
    COMPONENT cores EXCLUDE_FROM_ALL
    FILES_MATCHING PATTERN "*.h" PATTERN testing EXCLUDE PATTERN testdata EXCLUDE)
endforeach()
install(TARGETS ginnel_framing EXPORT ginnelCoresTargets ARCHIVE COMPONENT cores EXCLUDE_FROM_ALL
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} ${core_headers})
install(EXPORT ginnelCoresTargets NAMESPACE ginnel:: DESTINATION ${package_dir}
  COMPONENT cores EXCLUDE_FROM_ALL)

if(GINNEL_BUILD_SIM)
  install(TARGETS ginnel_sim EXPORT ginnelSimTargets ARCHIVE COMPONENT sim EXCLUDE_FROM_ALL
    INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
  install(FILES include/ginnel/sim.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/ginnel
    COMPONENT sim EXCLUDE_FROM_ALL)
  install(EXPORT ginnelSimTargets NAMESPACE ginnel:: DESTINATION ${package_dir}
    COMPONENT sim EXCLUDE_FROM_ALL)
else()
  install(CODE [[message(FATAL_ERROR "The sim component requires -DGINNEL_BUILD_SIM=ON")]]
    COMPONENT sim EXCLUDE_FROM_ALL)
endif()

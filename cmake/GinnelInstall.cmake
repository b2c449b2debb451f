# Install rules. `cmake --install` installs the components `program`, `library` and `development`.
# The components `cores`, `sim` and `python` are installed only when named with --component.
include(CMakePackageConfigHelpers)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/ginnel)

# Distributions build with RelWithDebInfo or None and split the debug information themselves.
if(PROJECT_IS_TOP_LEVEL)
  install(CODE "$<$<CONFIG:Release,MinSizeRel>:set(CMAKE_INSTALL_DO_STRIP ON)>" ALL_COMPONENTS)
endif()

set(libraries libginnel libginnel_static libginnel_memberlist libginnel_memberlist_static)
foreach(library IN LISTS libraries)
  if(NOT TARGET ${library})
    list(REMOVE_ITEM libraries ${library})
  endif()
endforeach()
install(TARGETS ${libraries} EXPORT ginnelTargets
  LIBRARY COMPONENT library NAMELINK_COMPONENT development
  RUNTIME COMPONENT library
  ARCHIVE COMPONENT development
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/ginnel COMPONENT library)
install(DIRECTORY include/ginnel TYPE INCLUDE COMPONENT development PATTERN sim.h EXCLUDE)
install(EXPORT ginnelTargets NAMESPACE ginnel:: DESTINATION ${package_dir} COMPONENT development)

list(GET libraries 0 largest)
get_target_property(GINNEL_LARGEST_LIBRARY ${largest} EXPORT_NAME)
get_target_property(GINNEL_LIBRARY_TYPE ${largest} TYPE)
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
# One file for each target: ginnel, ginnel-static, ginnel-memberlist and ginnel-memberlist-static.
# Requires.private would make even the users of a shared library install the dependencies' files.
foreach(library IN LISTS libraries)
  string(REGEX REPLACE "^lib" "" pc_name ${library})
  string(REPLACE "_" "-" pc_name ${pc_name})
  string(REPLACE "-static" "" file ${pc_name})
  set(pc_description "${PROJECT_DESCRIPTION}")
  set(pc_requires "openssl libsodium libisal re2 sqlite3 tomlplusplus")
  if(library MATCHES memberlist)
    set(pc_description "Gossip membership that interoperates with memberlist and serf")
    set(pc_requires "libcrypto libsodium libisal re2 sqlite3")
  endif()
  set(pc_libs "-l:lib${file}.a -lstdc++ -lm -pthread ${GINNEL_ATOMIC_LIBRARY}")
  get_target_property(type ${library} TYPE)
  if(type STREQUAL "SHARED_LIBRARY")
    set(pc_requires "")
    set(pc_libs -l${file})
  endif()
  configure_file(cmake/ginnel.pc.in ${pc_name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${pc_name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
    COMPONENT development)
endforeach()
if(NOT GINNEL_BUILD_NODE)
  return()
endif()

if(GINNEL_BUILD_DAEMON)
  install(TARGETS ginnel COMPONENT program)
  install(DIRECTORY packaging/monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/ginnel
    COMPONENT program)
  install(FILES packaging/login/apache.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/ginnel/login
    COMPONENT program)
  install(PROGRAMS packaging/login/login.cgi DESTINATION ${CMAKE_INSTALL_DATADIR}/ginnel/login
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

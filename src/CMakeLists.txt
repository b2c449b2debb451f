# The modules that can be used on their own: the install component `cores`.
set(GINNEL_CORES base crypto proto/acl proto/congestion proto/fec proto/http proto/kcp
  proto/path proto/port_search proto/portmap proto/raft proto/records
  proto/kv proto/directory proto/recovery proto/relay
  proto/stun proto/swim proto/tcp_fallback proto/tunnel_arq proto/wire proto/wireguard)
set(GINNEL_CORES ${GINNEL_CORES} PARENT_SCOPE)

# Ninja starts jobs in this order. The largest modules come first, so that all cores stay busy.
if(GINNEL_BUILD_DAEMON)
  add_subdirectory(daemon)
  add_subdirectory(cli)
  add_subdirectory(apps)
endif()
foreach(module node runtime local_api api setup config store gossip node/channels dataplane io
    ${GINNEL_CORES})
  add_subdirectory(${module})
endforeach()
if(NOT WIN32)
  add_subdirectory(bridge)
endif()

# The public library. (The target `ginnel` is the program.)
add_library(libginnel)
add_library(ginnel::ginnel ALIAS libginnel)
ginnel_bundle(libginnel ginnel_c_api ginnel_memberlist)
set_target_properties(libginnel PROPERTIES OUTPUT_NAME ginnel EXPORT_NAME ginnel
  SOVERSION 4  # GINNEL_ABI_VERSION
  VERSION 4.${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
if(BUILD_SHARED_LIBS AND NOT WIN32)
  set(exports ${CMAKE_CURRENT_BINARY_DIR}/exports.map)
  configure_file(${PROJECT_SOURCE_DIR}/cmake/exports.map.in ${exports} @ONLY)
  target_link_options(libginnel PRIVATE LINKER:--version-script=${exports})
  set_target_properties(libginnel PROPERTIES LINK_DEPENDS ${exports})
endif()

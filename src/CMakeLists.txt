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
if(GINNEL_BUILD_NODE)
  set(modules node runtime local_api api setup config store gossip node/channels dataplane io
    ${GINNEL_CORES})
  if(NOT WIN32)
    list(APPEND modules bridge)
  endif()
else()
  # api, store and proto/wire return after the modules that gossip needs.
  set(modules proto/swim api io gossip base store crypto proto/fec proto/wire)
endif()
foreach(module IN LISTS modules)
  add_subdirectory(${module})
endforeach()

# The public libraries. libginnel includes the other. (The target `ginnel` is the program.)
ginnel_public_library(libginnel_memberlist memberlist ginnel-memberlist ginnel_memberlist_api)
if(GINNEL_BUILD_NODE)
  ginnel_public_library(libginnel ginnel ginnel ginnel_c_api)
endif()

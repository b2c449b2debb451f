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

# A module above the cores spends most of its compile time on the headers and templates that its
# neighbors use too, so an optimized build compiles them together. A public library must contain
# all of a group or none of it. A debug build keeps the modules apart, so that an edit is quick.
if(GINNEL_UNITY_BUILD AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  if(GINNEL_BUILD_DAEMON)
    ginnel_merge(host cold systemd log host_network dns dns_host cluster gossip_agent web_ui
      etcd_client etcd_campaign apps)
  endif()
  if(GINNEL_BUILD_NODE)
    ginnel_merge(node_lower hot channels node_core node_messaging node_trust node_paths)
    ginnel_merge(node_upper hot node_hub node_coordination node_members node_routing node_admin
      node_reporting node_sessions node)
    ginnel_merge(api hot broker api outbox_scheduler)
    ginnel_merge(runtime hot runtime_tcp_transport runtime_forwarding runtime bridge)
    ginnel_merge(documents cold config store doc local_api_http local_api_server)
    ginnel_merge(library cold setup admin status backends sockets outbox_storage outbox c_api)
  endif()
  ginnel_merge(gossip cold database gossip threads memberlist_api)
endif()

# The public libraries. libginnel includes the other. (The target `ginnel` is the program.)
ginnel_public_library(libginnel_memberlist memberlist ginnel-memberlist ginnel_memberlist_api)
if(GINNEL_BUILD_NODE)
  ginnel_public_library(libginnel ginnel ginnel ginnel_c_api)
endif()

# A module of an outer ring may depend on inner ones, never the reverse.
foreach(module base crypto proto/stun proto/portmap proto/relay proto/path proto/wg proto/kcp proto/fec proto/kcpgo proto/pace
        proto/repair proto/control proto/swim proto/election proto/access proto/transport transfer node/messaging/channels node/forward node api io emulator runtime api/c demo cli)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${module}/CMakeLists.txt)
    add_subdirectory(${module})
  endif()
endforeach()

# The commit is read at configure time and whenever HEAD moves. Packagers without a repository set
# GINNEL_COMMIT.
set(GINNEL_COMMIT "" CACHE STRING "Commit printed by `ginnel version` (default: from git)")
if(NOT GINNEL_COMMIT AND EXISTS ${PROJECT_SOURCE_DIR}/.git)
  execute_process(COMMAND git rev-parse --short=12 HEAD WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    OUTPUT_VARIABLE found_commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  execute_process(COMMAND git rev-parse --path-format=absolute --git-path logs/HEAD
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    OUTPUT_VARIABLE head_log OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(EXISTS "${head_log}")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${head_log}")
  endif()
endif()
block()
  if(NOT GINNEL_COMMIT)
    set(GINNEL_COMMIT "${found_commit}")
  endif()
  if(NOT GINNEL_COMMIT)
    set(GINNEL_COMMIT unknown)
  endif()
  configure_file(version.cc.in version.cc @ONLY)
endblock()

# A separate module, so that a new commit recompiles only this file.
ginnel_module(version SOURCES ${CMAKE_CURRENT_BINARY_DIR}/version.cc)

ginnel_module(cli COLD
  SOURCES allow_list.cc as_owner.cc attachment.cc background.cc bugreport.cc command.cc daemon.cc
    document.cc filter.cc input.cc known_peers.cc lock_guard.cc lock_holder.cc message_writer.cc
    no_daemon.cc other_networks.cc paging.cc parse.cc reply_jobs.cc run.cc service.cc
    standard_streams.cc tag_args.cc tar.cc
    help/completion.cc help/help.cc help/help_config.cc help/help_errors.cc help/help_topics.cc
    render/humanize.cc render/progress.cc render/qr_code.cc render/render.cc render/render_host.cc
    render/render_nodes.cc render/table.cc
    admin_call.cc commands/admin_keys.cc
    commands/policy.cc commands/admin.cc commands/backup.cc commands/cluster.cc
    commands/cluster_key.cc commands/config.cc commands/connectivity.cc commands/diagnostics.cc
    commands/files.cc commands/forward.cc commands/gossip.cc commands/hub_moved.cc commands/key.cc
    commands/lock.cc commands/map.cc commands/master.cc commands/messaging.cc commands/metadata.cc
    commands/kv.cc commands/kv_move.cc
    commands/node_attributes.cc commands/pubsub.cc
    commands/level.cc commands/nodes.cc commands/request.cc commands/route.cc commands/setup.cc
    commands/shutdown.cc commands/status.cc commands/top.cc commands/wg.cc top/screen.cc
    top/top_view.cc commands/ip.cc commands/nc.cc
  DEPS ginnel_apps ginnel_daemon ginnel_diagnostics ginnel_gossip_agent ginnel_version
  TESTS bugreport_test.cc commands_test.cc help/completion_test.cc filter_test.cc
    help/help_test.cc parse_test.cc render/progress_test.cc render/render_test.cc
    standard_streams_test.cc top/top_view_test.cc)
target_link_libraries(ginnel_cli PRIVATE CLI11::CLI11 ${GINNEL_QRCODEGEN_LIBRARY})
target_include_directories(ginnel_cli SYSTEM PRIVATE ${GINNEL_QRCODEGEN_INCLUDE_DIR})

add_subdirectory(diagnostics)

add_executable(ginnel main.cc)
target_link_libraries(ginnel PRIVATE ginnel_cli)

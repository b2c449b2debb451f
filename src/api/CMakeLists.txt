add_compile_options(${GINNEL_NON_PARSER_FLAGS})

# What Node and Memberlist share: futures, handlers, messages and the metadata store. Sans-I/O.
ginnel_module(api_common
  SOURCES executor.cc future.cc local_metadata.cc message.cc metadata.cc
  DEPS ginnel_framing ginnel_swim)

# Their I/O thread and handler thread.
ginnel_module(threads COLD SOURCES threads/threaded_executor.cc DEPS ginnel_api_common ginnel_io)

ginnel_module(memberlist_api COLD
  SOURCES memberlist/memberlist.cc memberlist/memberlist_impl.cc memberlist/memberlist_keys.cc
    memberlist/memberlist_options.cc memberlist/metadata_watchers.cc memberlist/transport_driver.cc
    memberlist/hook_runner.cc memberlist/tuning.cc
  DEPS ginnel_gossip ginnel_threads)
ginnel_test(memberlist_test SOURCES memberlist/memberlist_test.cc memberlist/tuning_test.cc
  DEPS ginnel_memberlist_api)

if(NOT GINNEL_BUILD_NODE)
  return()
endif()

# Serves library clients on a node, in their own process or in the daemon. Sans-I/O.
ginnel_module(broker NODE
  SOURCES broker/broker.cc broker/consumer_credit.cc
    broker/distributor.cc broker/job_ledger.cc broker/protocol.cc broker/stream_broker.cc
    broker/endpoints.cc broker/endpoints_parse.cc
    broker/watch_broker.cc
  DEPS ginnel::base ginnel_node)

# The public Node, independent of how it is driven. Sans-I/O.
ginnel_module(api NODE
  SOURCES admin.cc driver.cc inline_executor.cc lock.cc node.cc node_impl.cc
    stream.cc client/call_table.cc client/caller.cc client/client.cc
    client/load_shedder.cc
    client/receive_queue.cc client/send_queue.cc client/stream_table.cc client/watch_table.cc
    kv.cc client/kv_calls.cc
  DEPS ginnel_api_common ginnel_broker
  TESTS api_test.cc broker/job_ledger_test.cc broker/protocol_test.cc client/load_shedder_test.cc
    client/wakeup_test.cc)

# Its two backends: a node inside the process, and a client of the local daemon.
if(WIN32)
  set(platform_sources embedded/platform_windows.cc)
else()
  set(platform_sources embedded/platform_linux.cc
    daemon_client/broker_connection.cc daemon_client/client_metadata.cc
    daemon_client/daemon_client.cc daemon_client/rpc_client.cc)
  set(platform_tests embedded/library_linux_test.cc)
endif()
ginnel_module(backends COLD NODE
  SOURCES ${platform_sources}
    daemon_client/admin_codec.cc embedded/embedded_driver.cc
    embedded/loop_executor.cc embedded/node_factory.cc embedded/node_log.cc
  DEPS ginnel_admin ginnel_api ginnel_setup ginnel_status ginnel_threads)
ginnel_test(library_test SOURCES embedded/library_test.cc embedded/lifetime_test.cc
  embedded/loop_executor_test.cc ${platform_tests}
  DEPS ginnel_backends ginnel_memberlist_api)

if(GINNEL_BUILD_TESTS)
  add_library(ginnel_cxx_headers OBJECT header_no_exceptions.cc)
  target_compile_options(ginnel_cxx_headers PRIVATE -fno-exceptions)
  add_dependencies(api_test ginnel_cxx_headers)
endif()

add_subdirectory(c)
add_subdirectory(outbox)
add_subdirectory(sockets)

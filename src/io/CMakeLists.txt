ginnel_module(io
  SOURCES child_process.cc clock.cc disk.cc entropy.cc event_loop.cc file.cc file_watch.cc
    fork_guard.cc loop_thread.cc netlink.cc netlink_message.cc network_monitor.cc network_parse.cc
    network_state.cc port_owner.cc process_identity.cc resolve.cc routing_rule.cc signals.cc
    socket_address.cc system_error.cc tcp.cc tun.cc udp_batch.cc udp_control.cc udp_socket.cc
    egress.cc privileges.cc punched_sockets.cc subreaper.cc wakeup.cc
  DEPS ginnel_base
  TESTS allocations_test.cc child_process_test.cc disk_test.cc event_loop_test.cc file_test.cc
    file_watch_test.cc loop_thread_test.cc netlink_test.cc network_state_test.cc
    process_identity_test.cc tun_test.cc udp_socket_test.cc)
# Compiled separately because it replaces operator new.
set_source_files_properties(allocations_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

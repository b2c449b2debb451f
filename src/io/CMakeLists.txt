if(WIN32)
  set(platform_sources
    windows/as_invoker.cc
    windows/errors.cc windows/file.cc windows/network.cc windows/path.cc windows/poller.cc
    windows/process.cc windows/security.cc windows/sockets.cc windows/time.cc windows/udp_socket.cc
    windows/wakeup.cc)
  set(platform_libraries advapi32 bcrypt iphlpapi ntdll ws2_32)
  set(platform_tests windows/faults_test.cc)
  set(testing_sources testing/permissions_windows.cc)
else()
  set(platform_sources
    linux/as_owner.cc
    linux/child_process.cc linux/clock.cc linux/disk.cc linux/entropy.cc linux/file.cc
    linux/file_watch.cc linux/fork_guard.cc linux/interface_counters.cc
    linux/local_socket.cc linux/netlink.cc
    linux/netlink_message.cc linux/network_monitor.cc linux/network_parse.cc
    linux/open_untrusted.cc linux/path.cc
    linux/poller.cc linux/port_owner.cc linux/private_socket.cc linux/privileges.cc linux/process.cc
    linux/process_identity.cc linux/routing_rule.cc linux/signals.cc linux/sockets.cc
    linux/subreaper.cc linux/timer.cc linux/tun.cc linux/udp_control.cc linux/udp_socket.cc
    linux/wakeup.cc)
  set(platform_tests
    linux/allocations_test.cc linux/child_process_test.cc linux/disk_test.cc linux/file_test.cc
    linux/file_watch_test.cc linux/netlink_test.cc linux/process_identity_test.cc
    linux/signals_test.cc linux/tun_test.cc linux/udp_socket_test.cc linux/as_owner_test.cc)
  set(testing_sources testing/permissions_linux.cc)
endif()

ginnel_module(io
  SOURCES ${platform_sources}
    blocking.cc egress.cc event_loop.cc network_state.cc punched_sockets.cc system_error.cc
    udp_batch.cc sockets/resolve.cc sockets/socket_address.cc sockets/tcp.cc
    sockets/udp_socket.cc
  DEPS ginnel_base Threads::Threads ${platform_libraries}
  TESTS ${platform_tests}
    event_loop_test.cc file_test.cc network_state_test.cc
    sockets/sockets_test.cc
  TEST_DEPS ginnel_io_testing)
# Compiled separately because it replaces operator new.
set_source_files_properties(linux/allocations_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_library(ginnel_io_testing OBJECT EXCLUDE_FROM_ALL ${testing_sources})

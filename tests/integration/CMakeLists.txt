# Tests of whole programs, on loopback or in network namespaces, and their helper programs.
add_executable(checker programs/checker.cc)
target_link_libraries(checker PRIVATE ginnel::ginnel)
ginnel_compile_as(hot checker)

add_executable(conformance programs/conformance.cc)
target_link_libraries(conformance PRIVATE ginnel::ginnel GTest::gtest)
ginnel_compile_as(test conformance)

add_executable(beast_peer programs/beast_peer.cc)
target_link_libraries(beast_peer PRIVATE ginnel::ginnel Boost::headers)
ginnel_compile_as(test beast_peer)
target_compile_options(beast_peer PRIVATE -Wno-deprecated-declarations)  # Beast 1.74 in C++23

add_executable(invariant_worker programs/invariant/worker.cc programs/invariant/worker_main.cc)
target_link_libraries(invariant_worker PRIVATE ginnel::ginnel)
ginnel_compile_as(test invariant_worker)

add_executable(invariant_sim programs/invariant/sim_main.cc programs/invariant/sim_process.cc
  programs/invariant/worker.cc)
target_link_libraries(invariant_sim PRIVATE ginnel_sim_nodes ginnel_outbox ginnel_crypto_memo)
ginnel_compile_as(test invariant_sim NODE)

add_library(skewed_clock MODULE programs/skewed_clock.c)
# It is also preloaded into programs of the system.
target_compile_options(skewed_clock PRIVATE -fno-sanitize=all)

add_library(slow_disk MODULE programs/slow_disk.c)
target_compile_options(slow_disk PRIVATE -fno-sanitize=all)

add_executable(hostile_flood programs/hostile/proc_stats.cc programs/hostile/insider.cc programs/hostile/main.cc
  programs/hostile/outsider.cc programs/hostile/seeds.cc)
target_link_libraries(hostile_flood PRIVATE ginnel_setup)
ginnel_compile_as(hot hostile_flood NODE)
set_target_properties(hostile_flood PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

add_executable(page_crowd programs/crowd.cc)
target_link_libraries(page_crowd PRIVATE ginnel_sim_nodes ginnel_daemon ginnel_crypto_memo)
ginnel_compile_as(test page_crowd NODE)

add_executable(page_large programs/large_ui.cc)
target_link_libraries(page_large PRIVATE ginnel_daemon)
ginnel_compile_as(cold page_large)

# Each test_NAME.py becomes the CTest entry integration_NAME.
file(GLOB modules CONFIGURE_DEPENDS test_*.py)
list(TRANSFORM modules REPLACE ".*/test_(.*)[.]py" "\\1")
# These contain only slow and soak tests.
list(REMOVE_ITEM modules faults lab login_browser mtu upgrade web_ui_browser)
if(NOT GINNEL_WITH_WEB_UI)
  list(REMOVE_ITEM modules web_ui)
  set(options_guides -k "not monitoring")
endif()
if(NOT GINNEL_WITH_ETCD)
  set(options_lock_faults -k "not etcd")
  set(options_kv_history -k "not etcd")
  set(options_kv_admin -k "not etcd")
endif()
if(GINNEL_SANITIZE STREQUAL "thread")
  # A few minutes of tests in which the threads of a daemon work together. Python is not
  # instrumented, so the tests that load the library into it are omitted.
  set(modules acl dns library multi_hop_relay multi_hub port_forward queues routes tcp_fallback
    uplinks userspace)
  set(options_acl -k changes_at_runtime)
  set(options_library -k "not stream_belongs_to_its_connection")
  # A process without free descriptors could not write its report.
  set(options_port_forward -k "not server_that_does_not_read and not descriptors")
  set(options_tcp_fallback -k "udp_comes_and_goes or direct_tcp")
  set(options_uplinks -k "silent_failure and (punched or tcp) or better_route and metrics")
  set(pytest env GINNEL_SANITIZED=1 pytest)
elseif(GINNEL_SANITIZE)
  list(REMOVE_ITEM modules go readme)  # these compile ordinary programs against the library
  # UBSan reads a vptr through a pipe, and reports it as invalid if no descriptor is left.
  set(options_gossip -k "not test_file_descriptor_exhaustion")
  set(options_port_forward -k "not test_a_connection_waits_for_descriptors")
  set(options_sockets -k "not descriptors and not grpc")  # grpcio is not instrumented, and leaks
  pkg_check_modules(GINNEL_LIBPYTHON QUIET IMPORTED_TARGET python3-embed)
endif()
if(GINNEL_LIBPYTHON_FOUND)
  add_executable(sanitized_python programs/sanitized_python.c)
  target_link_libraries(sanitized_python PRIVATE PkgConfig::GINNEL_LIBPYTHON)
  set_target_properties(sanitized_python PROPERTIES LINKER_LANGUAGE CXX)
  target_link_options(sanitized_python PRIVATE LINKER:--no-as-needed)  # the runtime wraps libstdc++
  set(pytest $<TARGET_FILE:sanitized_python> -m pytest)
endif()
if(GINNEL_SANITIZE OR NOT TARGET ginnel_python)  # these need the module in the system's Python
  list(APPEND options_guides --deselect "integration/test_guides.py::test_guide[sockets]"
    --deselect "integration/test_guides.py::test_guide[service]"
    --deselect "integration/test_guides.py::test_guide[vehicle]"
    --deselect integration/test_guides.py::test_pytest_fixture)
endif()
if(NOT TARGET ginnel_python)
  list(REMOVE_ITEM modules authority blocking_calls examples go headers invariant job_queue join_any_hub
    kv_history kv_python large_network outbox policy python readme service_names sockets stored_state telemetry)
endif()

# These saturate the CPUs, so nothing else runs at the same time.
set(options_hostile_flood PROPERTIES RUN_SERIAL TRUE)
set(options_hostile_local_api PROPERTIES RUN_SERIAL TRUE)
# This one is short, and has failed beside other load.
set(options_socket_overflow PROPERTIES RUN_SERIAL TRUE)
# A high COST starts a long test early, so that it does not end up running alone.
# These are sensitive to load, so they run one at a time. Together they are the longest.
set(quiet PROPERTIES RESOURCE_LOCK quiet COST 9000)
set(options_endpoints ${quiet})
set(options_invariant TIMEOUT 900 ${quiet})
set(options_nat_pairs ${quiet})
set(options_tcp_continuity ${quiet})
set(options_invariant_sim TIMEOUT 900 PROPERTIES PROCESSORS 2)
set(options_fleet_benchmark TIMEOUT 600)
set(options_go TIMEOUT 900)
set(options_host_network TIMEOUT 900)
set(options_readme TIMEOUT 600)
list(APPEND options_uplinks TIMEOUT 900)
list(APPEND options_guides TIMEOUT 1200)
list(APPEND options_kv_history TIMEOUT 600)
foreach(name guides host_network uplinks)
  list(APPEND options_${name} PROPERTIES COST 8000)
endforeach()
foreach(name authority examples go kv_history python readme sockets tcp_fallback userspace)
  list(APPEND options_${name} PROPERTIES COST 1000)
endforeach()

foreach(name IN LISTS modules)
  ginnel_pytest(integration_${name} test_${name}.py ${options_${name}})
endforeach()

set(lab root tun ip nft conntrack ping sysctl)
set(demo ${CMAKE_CURRENT_SOURCE_DIR}/fail_on_warning.sh $<TARGET_FILE:ginnel-demo>)
set(isolated unshare --net sh -c [[ip link set lo up && exec "$@"]] sh)
ginnel_script_test(demo_loopback REQUIRES root ip COMMAND ${isolated} ${demo} --loopback ${quiet})
ginnel_script_test(demo_hubs REQUIRES root ip COMMAND ${isolated} ${demo} hubs ${quiet})
ginnel_script_test(demo_nat REQUIRES ${lab} COMMAND ${demo} ${quiet}
  FAIL_REGULAR_EXPRESSION "On loopback")
ginnel_script_test(demo_bad_link REQUIRES ${lab} COMMAND ${demo} bad-link ${quiet})
ginnel_script_test(demo_triangle REQUIRES ${lab} COMMAND ${demo} triangle ${quiet})
ginnel_script_test(demo_uplinks REQUIRES ${lab} COMMAND ${demo} uplinks ${quiet})

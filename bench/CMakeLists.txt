# Microbenchmarks. See bench/forward for end-to-end throughput.
add_executable(forward_core_bench forward_core.cc)
target_link_libraries(forward_core_bench PRIVATE ginnel::dataplane
  benchmark::benchmark)
set_target_properties(forward_core_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY
  ${PROJECT_BINARY_DIR}/bench)

add_executable(messaging_bench messaging/endpoint.cc)
target_link_libraries(messaging_bench PRIVATE ginnel::ginnel PkgConfig::GINNEL_NATS
  PkgConfig::GINNEL_ZMQ)
set_target_properties(messaging_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY
  ${PROJECT_BINARY_DIR}/bench)

if(TARGET kv_worker)
  set_target_properties(kv_worker PROPERTIES EXCLUDE_FROM_ALL OFF)
endif()

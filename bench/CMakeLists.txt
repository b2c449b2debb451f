# Micro-benchmarks of the cores; bench/forward measures the real program.
add_executable(fec_core_bench fec_core.cc)
target_link_libraries(fec_core_bench PRIVATE ginnel::fec ginnel_options)
add_executable(kcp_core_bench kcp_core.cc)
target_link_libraries(kcp_core_bench PRIVATE ginnel::kcp ginnel_options)
set_target_properties(fec_core_bench kcp_core_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY
  ${CMAKE_BINARY_DIR}/bench)

find_package(benchmark QUIET)
if(NOT benchmark_FOUND)
  message(STATUS "Google Benchmark is missing: no micro-benchmarks")
  return()
endif()
add_executable(forward_core_bench forward_core.cc)
target_link_libraries(forward_core_bench PRIVATE ginnel::forward ginnel_options
  benchmark::benchmark)
set_target_properties(forward_core_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY
  ${CMAKE_BINARY_DIR}/bench)

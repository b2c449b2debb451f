find_package(Boost 1.81 REQUIRED)
find_package(nlohmann_json 3.11 REQUIRED)
find_package(Threads REQUIRED)

ginnel_module(runtime_control
  SOURCES body_values.cc call.cc client.cc connection.cc error_document.cc http_client.cc line_ring.cc metrics_text.cc
          server.cc service.cc target.cc tcp_user.cc
  DEPS ginnel_base ginnel_crypto Threads::Threads
  TESTS body_values_test.cc control_test.cc document_test.cc error_document_test.cc http_client_test.cc line_ring_test.cc)
# Only headers: programs that link the installed library do not need them.
target_link_libraries(ginnel_runtime_control PRIVATE $<BUILD_INTERFACE:Boost::headers>
  $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)

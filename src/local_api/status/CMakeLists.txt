# The status documents of the local API, which both the daemon and embedded nodes serve.
ginnel_module(status COLD NODE
  SOURCES documents.cc election_status.cc kv_status.cc level_status.cc peers.cc rate_history.cc recent_warnings.cc
    health.cc responses.cc status_tag.cc subjects.cc traffic_rates.cc
  DEPS ginnel_local_api_http ginnel_runtime
  TESTS documents_test.cc rate_history_test.cc recent_warnings_test.cc traffic_rates_test.cc)
target_compile_definitions(ginnel_status PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")
if(NOT WIN32)
  target_sources(ginnel_status PRIVATE status_socket.cc)
  target_link_libraries(ginnel_status PUBLIC ginnel_local_api_server)
endif()

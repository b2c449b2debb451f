ginnel_module(c_api COLD
  SOURCES admin.cc codes.cc futures.cc inbox.cc kv.cc locks.cc memberlist.cc messages.cc node.cc
    outbox.cc metadata.cc queries.cc sockets.cc status.cc streams.cc
  DEPS ginnel_backends ginnel_memberlist_api ginnel_outbox ginnel_sockets)
target_compile_definitions(ginnel_c_api PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

ginnel_test(c_test SOURCES c_test.cc DEPS ginnel::ginnel)
if(TARGET c_test)
  # The header must be valid C99 and C++17.
  add_library(ginnel_c_header OBJECT header_c99.c header_cxx17.cc)
  target_compile_options(ginnel_c_header PRIVATE -pedantic-errors)
  set_target_properties(ginnel_c_header PROPERTIES C_STANDARD 99 C_STANDARD_REQUIRED ON
    C_EXTENSIONS OFF CXX_STANDARD 17 UNITY_BUILD OFF)
  add_dependencies(c_test ginnel_c_header)
endif()

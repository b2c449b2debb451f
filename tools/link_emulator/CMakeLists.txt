ginnel_module(emulator
  SOURCES link_model.cc link_server.cc script.cc settings.cc tun_bridge.cc
    ${PROJECT_SOURCE_DIR}/sim/world/link_trace.cc
  DEPS ginnel_base ginnel_dataplane ginnel_io
  TESTS link_model_test.cc settings_test.cc tun_bridge_test.cc)

add_executable(ginnel-link ginnel_link.cc)
target_link_libraries(ginnel-link PRIVATE ginnel_emulator ginnel_demo)

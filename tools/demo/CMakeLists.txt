ginnel_module(demo COLD
  SOURCES cast.cc demo.cc enter.cc far_world.cc hubs_story.cc link_story.cc process.cc scenes.cc stage.cc story.cc transfer.cc world.cc
  DEPS ginnel_base ginnel_emulator ginnel_io nlohmann_json::nlohmann_json
  TESTS demo_test.cc)

add_executable(ginnel-demo main.cc)
target_link_libraries(ginnel-demo PRIVATE ginnel_demo)

ginnel_module(demo COLD
  SOURCES console.cc daemon_group.cc demo.cc environment.cc failover_demo.cc link_demo.cc
    link_lab.cc nat_demo.cc nat_lab.cc netns.cc ping_stream.cc process.cc transfer.cc
    triangle_demo.cc
  DEPS ginnel_base ginnel_emulator ginnel_io nlohmann_json::nlohmann_json
  TESTS demo_test.cc)

add_executable(ginnel-demo main.cc)
target_link_libraries(ginnel-demo PRIVATE ginnel_demo)

ginnel_module(emulator
  SOURCES cable.cc direction.cc script.cc served_link.cc settings.cc
  DEPS ginnel_base ginnel_io
  TESTS cable_test.cc direction_test.cc settings_test.cc)

add_executable(ginnel-link ginnel_link.cc)
target_link_libraries(ginnel-link PRIVATE ginnel_emulator ginnel_demo)

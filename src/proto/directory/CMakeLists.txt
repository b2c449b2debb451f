ginnel_module(directory
  SOURCES messages.cc server.cc watch_list.cc
  DEPS ginnel_base ginnel_crypto ginnel_records ginnel_wire
  TESTS directory_test.cc)

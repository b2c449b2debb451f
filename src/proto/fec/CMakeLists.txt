ginnel_module(fec
  SOURCES gf256.cc reed_solomon.cc sliding_window.cc
  DEPS ginnel::base PkgConfig::GINNEL_ISAL
  TESTS reed_solomon_test.cc sliding_window_test.cc)

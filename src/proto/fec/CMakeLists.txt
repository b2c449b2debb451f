ginnel_module(fec
  SOURCES crc32.cc gf256.cc
  DEPS ginnel::base PkgConfig::GINNEL_ISAL
  TESTS gf256_test.cc)

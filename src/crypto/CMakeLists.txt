# For tests only: counts every allocation in the program it is linked into.
add_library(ginnel_allocations OBJECT EXCLUDE_FROM_ALL testing/allocations.cc)
if(WIN32)
  target_link_libraries(ginnel_allocations PUBLIC OpenSSL::Crypto -Wl,--wrap=malloc)
endif()

ginnel_module(crypto
  SOURCES aead.cc aes_gcm.cc argon2.cc base64.cc dh.cc hash.cc libraries.cc
    sha256.cc sign.cc siphash.cc
  DEPS ginnel_base OpenSSL::Crypto PkgConfig::GINNEL_SODIUM
  TESTS aead_test.cc aes_gcm_test.cc argon2_test.cc base64_test.cc dh_test.cc
    hash_test.cc keys_test.cc sign_test.cc siphash_test.cc
  TEST_DEPS ginnel_allocations)

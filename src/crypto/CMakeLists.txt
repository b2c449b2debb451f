add_compile_options(${GINNEL_NON_PARSER_FLAGS})

# For tests only: counts every allocation in the program it is linked into.
add_library(ginnel_allocations OBJECT EXCLUDE_FROM_ALL testing/allocations.cc)
if(WIN32)
  target_link_libraries(ginnel_allocations PUBLIC OpenSSL::Crypto -Wl,--wrap=malloc)
endif()

# For simulations only: memoizes the public-key operations of the program it is linked into.
add_library(ginnel_crypto_memo OBJECT EXCLUDE_FROM_ALL testing/memo.cc)
target_link_libraries(ginnel_crypto_memo PRIVATE ginnel_base)
foreach(function scalarmult_curve25519 scalarmult_curve25519_base sign_ed25519_verify_detached)
  target_link_options(ginnel_crypto_memo INTERFACE LINKER:--wrap=crypto_${function})
endforeach()
if(GINNEL_FUZZ)
  target_compile_options(ginnel_crypto_memo PRIVATE -fno-sanitize=fuzzer-no-link)
endif()

ginnel_module(crypto
  SOURCES aead.cc aes_gcm.cc argon2.cc base64.cc dh.cc hash.cc ipsec_mb.cc libraries.cc
    sha256.cc sign.cc siphash.cc
  DEPS ginnel_base OpenSSL::Crypto PkgConfig::GINNEL_SODIUM
  TESTS aead_test.cc aes_gcm_test.cc argon2_test.cc base64_test.cc dh_test.cc
    hash_test.cc keys_test.cc sign_test.cc siphash_test.cc
  TEST_DEPS ginnel_allocations)

ginnel_module(relay
  SOURCES fair_rate.cc index_allocator.cc relay_table.cc token_bucket.cc wire.cc
  DEPS ginnel_base ginnel_crypto
  TESTS fair_rate_test.cc fair_share_test.cc index_allocator_test.cc relay_table_test.cc token_bucket_test.cc wire_test.cc
  TEST_DEPS ginnel_allocations)

ginnel_module(kv
  SOURCES change_log.cc group.cc memory_storage.cc messages.cc readers.cc store.cc
  DEPS ginnel_base ginnel_crypto ginnel_records
  TESTS store_test.cc)

add_subdirectory(scheduler)

ginnel_module(outbox_storage COLD
  SOURCES sqlite_storage.cc
  DEPS ginnel_outbox_scheduler ginnel::crypto ginnel_io PkgConfig::GINNEL_SQLITE
  TESTS model_test.cc sqlite_storage_test.cc)

# The public Outbox and its thread.
ginnel_module(outbox COLD SOURCES outbox.cc worker.cc DEPS ginnel_api ginnel_outbox_storage)

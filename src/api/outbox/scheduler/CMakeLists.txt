ginnel_module(outbox_scheduler SOURCES ordered_retry.cc scheduler.cc unordered_retry.cc
  DEPS ginnel::base)

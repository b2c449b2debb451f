ginnel_module(outbox_scheduler SOURCES retry_state.cc scheduler.cc DEPS ginnel::base)

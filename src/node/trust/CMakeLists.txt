ginnel_module(node_trust NODE
  SOURCES borrowed_time.cc certificate_manager.cc deregistration.cc record_service.cc trust.cc
  DEPS ginnel_node_core)

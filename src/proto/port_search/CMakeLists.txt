ginnel_module(port_search
  SOURCES plan.cc search.cc site_budget.cc
  DEPS ginnel_base ginnel_stun ginnel_wire
  TESTS plan_test.cc search_test.cc)

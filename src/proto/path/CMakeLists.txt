# For tests only: two agents connected by a simulated network.
add_library(ginnel_nat_world STATIC EXCLUDE_FROM_ALL testing/nat_world.cc)
target_link_libraries(ginnel_nat_world PUBLIC ginnel_path)

ginnel_module(path
  SOURCES agent.cc agent_detour.cc agent_punch.cc agent_selection.cc candidate.cc candidate_pair.cc
    monitor.cc nat64.cc probe_budget.cc reason.cc selection.cc tunnel_ranges.cc
    agent_trial.cc delivery_meter.cc measurement_budget.cc trial.cc
  DEPS ginnel_base ginnel_framing ginnel_stun
  TESTS agent_detour_test.cc agent_path_test.cc agent_test.cc attack_test.cc candidate_test.cc
    monitor_test.cc mtu_search_test.cc nat64_test.cc probe_budget_test.cc selection_test.cc
    trial_test.cc tunnel_ranges_test.cc wire_test.cc
  TEST_DEPS ginnel_nat_world)

# `ginnel doctor` and `ginnel netcheck`, which also work while no daemon runs.
ginnel_module(diagnostics COLD
  SOURCES checks.cc doctor.cc host_facts.cc hub_probe.cc leftovers.cc netcheck.cc node_facts.cc
    survey.cc tcp_survey.cc
  DEPS ginnel_daemon
  TESTS checks_test.cc hub_probe_test.cc netcheck_test.cc)

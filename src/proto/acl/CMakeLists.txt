ginnel_module(acl
  SOURCES filter.cc flow.cc messages.cc network_policy.cc policy.cc policy_diff.cc rule.cc
    test_runner.cc
  DEPS ginnel_base ginnel_crypto ginnel_wire
  TESTS filter_test.cc network_policy_test.cc policy_test.cc)

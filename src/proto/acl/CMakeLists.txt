ginnel_module(acl
  SOURCES filter.cc flow.cc messages.cc policy.cc rule.cc
  DEPS ginnel_base ginnel_crypto ginnel_wire
  TESTS filter_test.cc messages_test.cc policy_test.cc)

ginnel_module(runtime_etcd COLD
  SOURCES campaign.cc client.cc
  DEPS ginnel_runtime
  TESTS campaign_test.cc)

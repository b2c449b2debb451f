ginnel_module(etcd_campaign COLD
  SOURCES campaign.cc messages.cc storage.cc
  DEPS ginnel_crypto ginnel_kv nlohmann_json::nlohmann_json
  TESTS campaign_test.cc)

if(GINNEL_WITH_ETCD)
  ginnel_module(etcd_client COLD
    SOURCES client.cc transport.cc
    DEPS ginnel_etcd_campaign ginnel_io PkgConfig::GINNEL_CURL)
else()
  ginnel_module(etcd_client COLD
    SOURCES client.cc transport_disabled.cc
    DEPS ginnel_etcd_campaign ginnel_io)
endif()

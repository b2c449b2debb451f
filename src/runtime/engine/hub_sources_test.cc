#include "runtime/engine/hub_sources.h"

#include <gtest/gtest.h>

#include "base/rng.h"
#include "crypto/dh.h"
#include "proto/records/testing/samples.h"

namespace ginnel::runtime {
namespace {

class HubsAfterJoin : public testing::Test {
 protected:
  crypto::SessionPublic new_key() {
    return crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  }
  Rng rng_ = Rng::from_seed(1);
  const crypto::SessionPublic key_ = new_key();
  const std::vector<wire::HubEntry> joined_{
      {.session = key_, .name = "hub-a", .endpoints = {"198.51.100.4:7700"}}};
  const std::string current_ = key_.base64() + "@198.51.100.4:7700";
};

TEST(HubSources, NameCopiedFromAHubEndsWithItsRevocation) {
  const records::testing::Samples samples;
  records::Authority authority(samples.network, samples.node_id);
  for (const records::RecordPtr& record : samples.all) authority.insert(record);
  const std::vector<std::string> name{"hub.example.net:7700"};
  const std::vector<HubSource> hubs{{crypto::SessionPublic(), "hub-a", name}, {{}, "", name}};
  EXPECT_EQ(standing_addresses(hubs, authority)[0].addresses, name);
  authority.insert(records::sign_record(samples.admin, samples.network, {},
                                        records::Revocation{samples.hub_id}));
  EXPECT_TRUE(standing_addresses(hubs, authority)[0].addresses.empty());
  EXPECT_EQ(standing_addresses(hubs, authority)[1].addresses, name) << "the operator's entry";
}

TEST_F(HubsAfterJoin, UpdatesMovedHubAndPreservesOthers) {
  const auto other = new_key();
  const auto hubs =
      hubs_after_join({{key_, "203.0.113.9", 7700}, {other, "203.0.113.10", 7700}}, joined_);
  ASSERT_TRUE(hubs);
  EXPECT_EQ(*hubs, (std::vector{current_, other.base64() + "@203.0.113.10:7700"}));
  EXPECT_EQ(hubs_after_join({}, joined_), std::vector{current_});
}

TEST_F(HubsAfterJoin, LeavesUpToDateOrDnsEntriesUnchanged) {
  EXPECT_FALSE(hubs_after_join({{key_, "198.51.100.4", 7700}}, joined_));
  EXPECT_FALSE(hubs_after_join({{std::nullopt, "198.51.100.4", 7700}}, joined_));
  EXPECT_FALSE(hubs_after_join({{std::nullopt, "hub.example.net", 7700}}, joined_));
  EXPECT_FALSE(hubs_after_join({{key_, "203.0.113.9", 7700}}, {}));
}

}  // namespace
}  // namespace ginnel::runtime

#include "node/trust/certificate_manager.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct CertificateManagerTest : ComponentTest {
  RecordService replication{context(), own, trust.authority()};
  CertificateManager certificate{context(), own, self, trust, replication};
};

TEST_F(CertificateManagerTest, RenewsAfterOneThirdOfLifetime) {
  config.hub = HubConfig{};
  certificate.schedule_renewal(now);
  const auto due = certificate.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_LE(*due - now, records::kLeaseLifetime / 3);
  const std::uint64_t before = self.serial;
  certificate.handle_timeout(*due);
  EXPECT_GT(self.serial, before);
}

TEST_F(CertificateManagerTest, ActivatesNewKeyOnlyAfterStore) {
  const auto old = device.public_key();
  ASSERT_TRUE(certificate.rotate_session_key(now, crypto::SessionSecret::generate(rng)));
  const auto store = next<StoreRequest>();
  ASSERT_TRUE(store);
  certificate.finish_rotation(now);
  EXPECT_EQ(device.public_key(), old);
  certificate.handle_stored(store->ticket);
  certificate.finish_rotation(now);
  EXPECT_NE(device.public_key(), old);
  EXPECT_FALSE(next<KeyRotated>()->error);
}

}  // namespace
}  // namespace ginnel::node

#include "proto/wire/lock.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

const LockGrant kBackup{"backup", node_id(), 77};

LockProof proof() { return {77, hub_id(), sign_grant(hub_identity(), network(), kBackup)}; }

TEST(LockRequest, RoundTrips) {
  const LockRequest requests[] = {
      {LockAcquire{1, 2, false, false, "backup", {}}},
      {LockAcquire{~0ull, 2, true, true, std::string(kLockNameBytesMax, 'x'), proof()}},
      {LockRelease{1, "backup"}},
      {LockList{9}},
  };
  for (const LockRequest& request : requests) {
    EXPECT_EQ(*parse<LockRequest>(encoded(request)), request);
    expect_exact_size(encoded(request), parse<LockRequest>);
  }
  EXPECT_EQ(encoded(requests[1]).size(), LockRequest::kBytesMax);
}

TEST(LockRequest, RejectsInvalidNames) {
  for (const char* name : {"", "two words", "a\n", "\xc3\xa9"}) {
    EXPECT_EQ(parse<LockRequest>(encoded(LockRequest{LockRelease{1, name}})).error(),
              Drop::kBadField)
        << name;
  }
}

TEST(LockResponse, RoundTrips) {
  const LockResponse responses[] = {
      {1, LockHeld{2, 77, proof().signature}},
      {1, LockQueued{2, node_id()}},
      {1, LockRejected{LockRejected::Code::kProvisional, Id()}},
  };
  for (const LockResponse& response : responses) {
    EXPECT_EQ(*parse<LockResponse>(encoded(response)), response);
    expect_exact_size(encoded(response), parse<LockResponse>);
  }
  const LockResponse list{1,
                          LockEntries(kLockEntriesMax, {std::string(64, 'x'), node_id(), 77, 3})};
  EXPECT_EQ(encoded(list).size(), LockResponse::kBytesMax);
  expect_round_trip(encoded(list), parse<LockResponse>);
}

TEST(LockGrant, SignatureCoversNameHolderAndFence) {
  const auto signature = proof().signature;
  const auto hub = derive_public_key(hub_identity());
  EXPECT_TRUE(verify_grant(hub, network(), kBackup, signature));
  EXPECT_FALSE(verify_grant(hub, network(), {"backup", node_id(), 78}, signature));
  EXPECT_FALSE(verify_grant(hub, network(), {"backup", hub_id(), 77}, signature));
  EXPECT_FALSE(verify_grant(hub, network(), {"backups", node_id(), 77}, signature));
}

}  // namespace
}  // namespace ginnel::wire

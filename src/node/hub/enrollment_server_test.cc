#include "node/hub/enrollment_server.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct EnrollmentServerTest : ComponentTest {
  RecordService replication{context(), own, trust.authority()};
  records::Registry registry{trust.authority(), self.identity_key};
  LeaseIssuer leases{context(), own, trust, replication, registry};
  EnrollmentServer hub{context(), trust, replication, leases};
};

TEST_F(EnrollmentServerTest, RejectsMalformedJoin) {
  config.hub = HubConfig{};
  hub.start(now, {});
  Session& outsider = add_peer("outsider");
  hub.handle_join(now, outsider, bytes_of("nonsense"));
  ASSERT_EQ(outsider.frames.size(), 1u);
  wire::FrameReader frames(outsider.frames.front());
  EXPECT_EQ(frames.next()->type, wire::FrameType::kRejected);
}

}  // namespace
}  // namespace ginnel::node

#include "node/routing/forwarding/connector.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct ConnectorTest : ComponentTest {};

TEST_F(ConnectorTest, StopsTrafficWithoutHubsWhenConfigured) {
  config.stop_without_hubs = true;
  Connector connector(context());
  const Session& bob = add_peer("bob");
  EXPECT_TRUE(connector.is_stopped(bob));
  connector.handle_hubs_changed(now, true);
  EXPECT_FALSE(connector.is_stopped(bob));
  connector.handle_hubs_changed(now, false);
  EXPECT_TRUE(connector.is_stopped(bob));
}

}  // namespace
}  // namespace ginnel::node

#include "node/messaging/messaging.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct MessagingTest : ComponentTest {
  Messaging messaging{context(), 1};
};

TEST_F(MessagingTest, QueuesMessageUntilNameResolves) {
  ASSERT_TRUE(messaging.sender().send(now, "bob", "chat", bytes_of("hello")));
  EXPECT_EQ(messaging.sender().outstanding(), wire::kLengthPrefixBytes + 5);
  Session& bob = add_peer("bob");
  messaging.begin_incarnation(now, bob, 7);
  messaging.resume(now);
  EXPECT_TRUE(bob.messages.has_unacknowledged());
}

TEST_F(MessagingTest, ReportsUndeliveredIfNameNeverResolves) {
  ASSERT_TRUE(messaging.sender().send(now, "bob", "chat", bytes_of("hello")));
  now = now + config.resolve_timeout;
  messaging.handle_timeout(now - 1ms);
  EXPECT_EQ(messaging.next_timeout(), now);
  messaging.handle_timeout(now);
  const auto undelivered = next<Undelivered>();
  ASSERT_TRUE(undelivered);
  EXPECT_EQ(as_string_view(wire::first_message(*undelivered->batch)), "hello");
  EXPECT_EQ(undelivered->error.code, Errc::kUnknownPeer);
}

TEST_F(MessagingTest, StreamToUnknownPeerFailsOnTimeout) {
  messaging.streams().open(now, 1, "bob", "logs", 2s);
  messaging.handle_timeout(now + 2s);
  const auto opened = next<StreamOpened>();
  ASSERT_TRUE(opened);
  EXPECT_EQ(opened->stream.error().code, Errc::kUnknownPeer);
}

}  // namespace
}  // namespace ginnel::node

#include "daemon/monitoring/undelivered_log.h"

#include <gtest/gtest.h>

namespace ginnel::daemon {
namespace {

const Instant kNow{1'000'000'000'000};

node::Undelivered lost(bool sent) {
  return {{}, "C-1", "chat", {}, sent, {Errc::kUnreachable, "bob restarted", ""}};
}

TEST(UndeliveredLog, LogsFirstFailureImmediately) {
  UndeliveredLog log;
  EXPECT_EQ(log.line(kNow, "bob", lost(true)),
            "a message to bob may not have arrived: bob restarted [E_UNREACHABLE]; channel chat");
  EXPECT_EQ(log.line(kNow, "", lost(false)),
            "a message to C-1 could not be sent: bob restarted [E_UNREACHABLE]; channel chat");
}

TEST(UndeliveredLog, CoalescesSubsequentFailures) {
  UndeliveredLog log;
  (void)log.line(kNow, "bob", lost(true));
  for (int i = 0; i < 500; ++i) EXPECT_FALSE(log.line(kNow + 1s, "bob", lost(true)));
  EXPECT_TRUE(log.line(kNow + 1s, "carol", lost(true)));
  EXPECT_EQ(log.line(kNow + 10s, "bob", lost(true)),
            "501 messages to bob may not have arrived (latest shown): bob restarted "
            "[E_UNREACHABLE]; channel chat");
}

}  // namespace
}  // namespace ginnel::daemon

#include "proto/raft/message.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/wire/signing.h"

namespace ginnel::raft {
namespace {

TEST(RaftMessage, RoundTripsAllKinds) {
  const TestNetwork network(kMembersMax);
  const auto largest = network.certificate(6, network.config(kVotesMax), {0, 1, 2, 3, 4, 5, 6, 7});
  const Message::Payload kinds[] = {RequestVote{Campaign::kTransfer},
                                    VoteResponse{7, largest.master_signature},
                                    Heartbeat{{123}, 500, 8, 9}, HeartbeatAck{{123}}, TimeoutNow{}};
  for (const auto& payload : kinds) {
    for (const Message& message :
         {Message{6, largest.id(), 3, payload}, Message{6, {}, 0, payload, largest}}) {
      const auto read = parse_message(wire::to_bytes(message));
      ASSERT_TRUE(read) << payload.index();
      EXPECT_EQ(*read, message);
    }
  }
}

TEST(RaftMessage, RejectsTermOutsideGeneration) {
  EXPECT_FALSE(parse_message(wire::to_bytes(Message{kTermsPerGeneration, {}, 0, TimeoutNow{}})));
}

TEST(RaftMessage, RejectsTrailingBytes) {
  const TestNetwork network(1);
  ByteVector bytes = wire::to_bytes(
      Message{6, {}, 0, TimeoutNow{}, network.certificate(6, network.config(1), {0})});
  bytes.push_back(std::byte{0});
  EXPECT_EQ(parse_message(bytes).error(), wire::Drop::kTrailing);
}

}  // namespace
}  // namespace ginnel::raft

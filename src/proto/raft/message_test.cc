#include "proto/raft/message.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/records/codec.h"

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
      const auto read = parse_message(records::encode(message));
      ASSERT_TRUE(read) << payload.index();
      EXPECT_EQ(*read, message);
      EXPECT_LT(records::encode(message).size(), 3000u) << "must fit a fragmented frame";
    }
  }
}

TEST(RaftMessage, RejectsTermOutsideGeneration) {
  EXPECT_FALSE(parse_message(records::encode(Message{kTermsPerGeneration, {}, 0, TimeoutNow{}})));
}

TEST(RaftMessage, RejectsTrailingBytes) {
  const TestNetwork network(1);
  ByteVector bytes = records::encode(
      Message{6, {}, 0, TimeoutNow{}, network.certificate(6, network.config(1), {0})});
  bytes.push_back(std::byte{0});
  EXPECT_FALSE(parse_message(bytes));
}

TEST(RaftMessage, RejectsInvalidFields) {
  const TestNetwork network(1, 1);
  QuorumCertificate malformed = network.certificate(6, network.config(1), {0});
  malformed.config.members.clear();
  EXPECT_FALSE(parse_message(records::encode(Message{6, {}, 0, RequestVote{Campaign{4}}})));
  EXPECT_FALSE(parse_message(records::encode(Message{6, {}, 0, TimeoutNow{}, malformed})));
  EXPECT_FALSE(parse_announcement(records::encode(Announcement{Outage{9}, {}})));
  EXPECT_FALSE(parse_announcement(records::encode(Announcement{Outage::kNone, malformed})));
  const Id &hub = network.members[0].id, &witness = network.members[1].id;
  EXPECT_TRUE(parse_external_leader(records::encode(ExternalLeader{hub, make_fence(kTermMax)})));
  EXPECT_FALSE(
      parse_external_leader(records::encode(ExternalLeader{hub, make_fence(kTermMax + 1)})));
  EXPECT_FALSE(parse_external_leader(records::encode(ExternalLeader{witness, 1})));
}

}  // namespace
}  // namespace ginnel::raft

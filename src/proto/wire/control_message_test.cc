#include "proto/wire/control_message.h"

#include <gtest/gtest.h>

#include "proto/wire/acknowledgement.h"
#include "proto/wire/link_map.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

TEST(LinkMap, RoundTrips) {
  const Id alice(Role::kPeer, {1}), hub(Role::kHub, {2});
  const LinkReport link{
      .peer = hub, .path = PathKind::kDirect, .rtt_us = 25'000, .loss_per_65536 = 7};
  const Links links{.truncated = true, .nodes = {{alice, {link, link}}, {hub, {link}}}};
  EXPECT_EQ(*parse<Links>(encoded(links)), links);
  expect_round_trip(encoded(links), parse<Links>);
  std::array<std::byte, 64> buffer;
  EXPECT_EQ(write(Links{false, {{alice, {}}}}, buffer), 0u)
      << "a node without links must not encode";
  EXPECT_TRUE(parse<LinksRequest>({}));
}

TEST(Acknowledgements, RoundTripAndRejectZeroId) {
  expect_exact_size(encoded(MessageAck{5}), parse<MessageAck>);
  EXPECT_EQ(*parse<MessageAck>(encoded(MessageAck{5})), MessageAck{5});
  EXPECT_EQ(parse<MessageAck>(encoded(MessageAck{0})).error(), Drop::kBadField);
  expect_exact_size(encoded(Cancel{5}), parse<Cancel>);
  EXPECT_EQ(parse<Cancel>(encoded(Cancel{5}))->message_id, 5u);
  EXPECT_EQ(parse<Cancel>(encoded(Cancel{0})).error(), Drop::kBadField);
  expect_exact_size(encoded(KcpStreamReset{5}), parse<KcpStreamReset>);
  EXPECT_EQ(*parse<KcpStreamReset>(encoded(KcpStreamReset{5})), KcpStreamReset{5});
  EXPECT_EQ(parse<KcpStreamReset>(encoded(KcpStreamReset{0})).error(), Drop::kBadField);
  const MessageNack rejection{6, MessageNack::Code::kStopping};
  expect_exact_size(encoded(rejection), parse<MessageNack>);
  EXPECT_EQ(*parse<MessageNack>(encoded(rejection)), rejection);
  ByteVector bad = encoded(rejection);
  bad[8] = std::byte{0xff};
  EXPECT_EQ(parse<MessageNack>(bad).error(), Drop::kBadField);
}

TEST(ControlReader, HandlesAnyChunkSize) {
  ByteVector stream = encode_control_message(MessageAck{5});
  const ByteVector second = encode_control_message(GoAway{2});
  stream.insert(stream.end(), second.begin(), second.end());
  for (std::size_t step = 1; step <= stream.size(); ++step) {
    ControlReader reader;
    std::vector<ControlType> types;
    for (ConstBytes rest = stream; !rest.empty();) {
      rest = rest.subspan(reader.feed(rest.first(std::min(step, rest.size()))));
      if (reader.ready()) types.push_back(reader.take().header.type);
    }
    EXPECT_EQ(types, (std::vector{ControlType::kMessageAck, ControlType::kGoAway})) << step;
  }
}

TEST(ControlReader, FailsOnOversizedMessage) {
  ControlReader reader;
  const auto stream = *from_hex("0201000400ff");  // the length field is 262145
  EXPECT_EQ(reader.feed(stream), kControlHeaderBytes);
  EXPECT_EQ(reader.drop(), Drop::kTooLong);
  EXPECT_EQ(reader.feed(stream), 0u);
}

}  // namespace
}  // namespace ginnel::wire

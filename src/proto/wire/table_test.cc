#include "proto/wire/table.h"

#include <gtest/gtest.h>

#include "proto/wire/acknowledgement.h"
#include "proto/wire/link_map.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

TableEntry make_entry(ConstBytes certificate, ConstBytes info) {
  TableEntry entry;
  entry.relay_index = 0x0a0b0c;
  entry.id = node_id();
  entry.certificate = certificate;
  entry.network_info = info;
  return entry;
}

class TableTest : public ::testing::Test {
 protected:
  const ByteVector certificate_ = to_vector(bytes_of("opaque"));
  const ByteVector info_ = encoded(node_info());
  const TableEntry entry_ = make_entry(certificate_, info_);
};

TEST_F(TableTest, EntriesRoundTrip) {
  const std::array entries{entry_, entry_};
  const ByteVector bytes = encoded(TableEntries{entries});
  EXPECT_EQ(bytes.size(), 2 * table_entry_bytes(entry_));
  TableEntryReader reader(bytes);
  for (int i = 0; i < 2; ++i) {
    const auto entry = reader.next();
    ASSERT_TRUE(entry);
    EXPECT_EQ(to_hex(encoded(*entry)), to_hex(encoded(entry_)));
    EXPECT_EQ(to_vector(entry->certificate), certificate_);
  }
  EXPECT_FALSE(reader.next());
  EXPECT_FALSE(reader.drop());
}

TEST_F(TableTest, RejectsTruncatedEntry) {
  const ByteVector bytes = encoded(entry_);
  for (std::size_t size = 1; size < bytes.size(); ++size) {
    TableEntryReader reader(ConstBytes(bytes).first(size));
    EXPECT_FALSE(reader.next()) << size;
    EXPECT_TRUE(reader.drop()) << size;
  }
}

TEST_F(TableTest, RejectsInvalidFlagsOrState) {
  ByteVector bytes = encoded(entry_);
  for (const int flags : {0, 3, 8 + 1}) {  // bad states, reserved bit
    bytes[0] = static_cast<std::byte>(flags);
    TableEntryReader reader(bytes);
    EXPECT_FALSE(reader.next()) << flags;
    EXPECT_EQ(reader.drop(), Drop::kBadField) << flags;
  }
}

TEST_F(TableTest, SnapshotMessagesRoundTrip) {
  const SnapshotBegin begin{{0x77, 41}, 1000};
  expect_exact_size(encoded(begin), parse_snapshot_begin);
  EXPECT_EQ(*parse_snapshot_begin(encoded(begin)), begin);
  const SnapshotEnd end{41};
  expect_exact_size(encoded(end), parse_snapshot_end);
  EXPECT_EQ(*parse_snapshot_end(encoded(end)), end);
  const SnapshotRequest request{{0x77, 40}};
  expect_exact_size(encoded(request), parse_snapshot_request);
  EXPECT_EQ(*parse_snapshot_request(encoded(request)), request);
}

TEST_F(TableTest, DeltasRoundTrip) {
  Delta change;
  change.sequence = 42;
  change.op = Delta::Op::kChange;
  change.entry = entry_;
  change.entry.certificate = {};
  change.entry.hash = chain_hash(certificate_);
  Delta remove;
  remove.sequence = 43;
  remove.op = Delta::Op::kRemove;
  remove.removed = node_id();
  for (const Delta& delta : {change, remove}) {
    expect_exact_size(encoded(delta), parse_delta);
    expect_round_trip(encoded(delta), parse_delta);
  }
  EXPECT_EQ(parse_delta(encoded(remove))->removed, node_id());
  ByteVector bad = encoded(remove);
  bad[4] = std::byte{4};
  EXPECT_EQ(parse_delta(bad).error(), Drop::kBadField);
}

TEST_F(TableTest, CertificateMessagesRoundTrip) {
  ByteVector request = encoded(CertificateRequest{{node_id(), hub_id()}});
  ByteVector response = encoded(Certificates{{certificate_, certificate_}});
  expect_round_trip(request, parse_certificate_request);
  expect_round_trip(response, parse_certificates);
  request.pop_back();
  response.pop_back();
  EXPECT_FALSE(parse_certificate_request(request));
  EXPECT_FALSE(parse_certificates(response));
  EXPECT_EQ(parse_certificates(ByteVector(2)).error(), Drop::kBadField);
}

TEST_F(TableTest, MaxSizeEntryFitsDelta) {
  TableEntry entry = entry_;
  const ByteVector certificate(kCertificateBytesMax);
  const ByteVector info(NetworkInfo::kBytesMax);
  entry.certificate = certificate;
  entry.network_info = info;
  EXPECT_EQ(table_entry_bytes(entry), TableEntry::kBytesMax);
  Delta delta;
  delta.entry = entry;
  EXPECT_FALSE(encode_control_message(delta).empty());
}

TEST_F(TableTest, EntryByHashWithOneEndpointHas124Bytes) {
  NetworkInfo info = node_info();
  info.candidates.resize(1);
  EXPECT_EQ(encoded(make_entry({}, encoded(info))).size(), 124u);  // as documented
}

TEST(LinkMap, RoundTrips) {
  const Id alice(Role::kPeer, {1}), hub(Role::kHub, {2});
  const LinkReport link{
      .peer = hub, .path = PathKind::kDirect, .rtt_us = 25'000, .loss_per_65536 = 7};
  const Links links{.truncated = true, .nodes = {{alice, {link, link}}, {hub, {link}}}};
  EXPECT_EQ(*parse_links(encoded(links)), links);
  expect_round_trip(encoded(links), parse_links);
  std::array<std::byte, 64> buffer;
  EXPECT_EQ(write(Links{false, {{alice, {}}}}, buffer), 0u)
      << "a node without links must not encode";
  EXPECT_TRUE(parse_links_request({}));
}

TEST(Acknowledgements, RoundTripAndRejectZeroId) {
  expect_exact_size(encoded(MessageAck{5}), parse_message_ack);
  EXPECT_EQ(*parse_message_ack(encoded(MessageAck{5})), MessageAck{5});
  EXPECT_EQ(parse_message_ack(encoded(MessageAck{0})).error(), Drop::kBadField);
  expect_exact_size(encoded(Cancel{5}), parse_cancel);
  EXPECT_EQ(parse_cancel(encoded(Cancel{5}))->message_id, 5u);
  EXPECT_EQ(parse_cancel(encoded(Cancel{0})).error(), Drop::kBadField);
  expect_exact_size(encoded(KcpStreamReset{5}), parse_kcp_stream_reset);
  EXPECT_EQ(*parse_kcp_stream_reset(encoded(KcpStreamReset{5})), KcpStreamReset{5});
  EXPECT_EQ(parse_kcp_stream_reset(encoded(KcpStreamReset{0})).error(), Drop::kBadField);
  const MessageNack rejection{6, MessageNack::Code::kStopping};
  expect_exact_size(encoded(rejection), parse_message_nack);
  EXPECT_EQ(*parse_message_nack(encoded(rejection)), rejection);
  ByteVector bad = encoded(rejection);
  bad[8] = std::byte{7};
  EXPECT_EQ(parse_message_nack(bad).error(), Drop::kBadField);
}

TEST(ControlReader, HandlesAnyChunkSize) {
  ByteVector stream = encode_control_message(MessageAck{5});
  const ByteVector second = encode_control_message(SnapshotRequest{{1, 2}});
  stream.insert(stream.end(), second.begin(), second.end());
  for (std::size_t step = 1; step <= stream.size(); ++step) {
    ControlReader reader;
    std::vector<ControlType> types;
    for (ConstBytes rest = stream; !rest.empty();) {
      rest = rest.subspan(reader.feed(rest.first(std::min(step, rest.size()))));
      if (reader.ready()) types.push_back(reader.take().header.type);
    }
    EXPECT_EQ(types, (std::vector{ControlType::kMessageAck, ControlType::kSnapshotRequest}))
        << step;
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

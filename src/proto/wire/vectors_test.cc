// Checks the encoders against the test vectors in docs/protocol.md.
#include <gtest/gtest.h>

#include <map>

#include "proto/wire/acknowledgement.h"
#include "proto/wire/copy.h"
#include "proto/wire/datagram.h"
#include "proto/wire/fragment.h"
#include "proto/wire/gossip.h"
#include "proto/wire/hello.h"
#include "proto/wire/join.h"
#include "proto/wire/kcp_stream.h"
#include "proto/wire/network_defaults.h"
#include "proto/wire/ping.h"
#include "proto/wire/port_search.h"
#include "proto/wire/shared_secret.h"
#include "proto/wire/testing/fixtures.h"
#include "proto/wire/token.h"

namespace ginnel::wire {
namespace {

using namespace testing;

class Vectors : public ::testing::Test {
 protected:
  void expect(const std::string& name, ConstBytes bytes) {
    const auto it = vectors_.find(name);
    EXPECT_TRUE(it != vectors_.end() && it->second == to_hex(bytes))
        << "VECTOR\n"
        << ginnel::testing::format_vector(name, bytes);
  }
  template <FrameBody T>
  void expect_frame(const std::string& name, const T& body) {
    std::array<std::byte, 2048> buffer{};
    expect(name, Bytes(buffer).first(write_frame(body, buffer)));
  }
  template <class T>
  void expect_message(const std::string& name, const T& body) {
    expect(name, encode_control_message(body));
  }

  const std::map<std::string, std::string> vectors_ =
      ginnel::testing::read_vectors(GINNEL_TESTDATA "/vectors.txt");
  const ByteVector chain_ = node_chain();
  const ByteVector info_ = encoded(node_info());
};

TEST_F(Vectors, Identity) {
  expect("network id", network().bytes());
  expect("hub id, role letter and UUID", [] {
    ByteVector out(kIdBytes);
    Writer w(out);
    write_id(w, hub_id());
    return out;
  }());
  expect("node id, role letter and UUID", [] {
    ByteVector out(kIdBytes);
    Writer w(out);
    write_id(w, node_id());
    return out;
  }());
  expect("node IPv6", overlay_ipv6(network(), node_id()).wire());
  const auto range = *Prefix::parse("10.66.0.0/16");
  expect("node IPv4, n = 0, in 10.66.0.0/16", overlay_ipv4_candidate(node_id(), range, 0)->wire());
  expect("node IPv4, n = 1, in 10.66.0.0/16", overlay_ipv4_candidate(node_id(), range, 1)->wire());
  expect("default range, n = 0", default_range(network(), 0).address.wire());
  expect("default network name", bytes_of(default_name(network())));
}

TEST_F(Vectors, SharedSecret) {
  const auto network =
      derive_network(bytes_of("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")).value();
  expect("shared secret, root key", network.key.bytes());
  expect("shared secret, network id", crypto::derive_public_key(network.key).bytes());
  expect("shared secret, preshared key", network.preshared.bytes());
}

TEST_F(Vectors, Token) {
  Token token;
  token.network = network();
  token.secret = make_secret<TokenSecret>(0x44);
  token.expiry_seconds = kIssued + 3600;
  token.hubs = {{hub_session(), {"203.0.113.9:7700"}}};
  token.records = to_vector(bytes_of("records"));
  expect("token text in ASCII", bytes_of(encode_token(token)));
}

TEST_F(Vectors, Session) {
  Hello hello;
  hello.version_min = hello.version_max = 4;  // a released vector never changes
  hello.epoch = 0x1000;
  hello.chain = chain_;
  expect_frame("HELLO with the node's chain", hello);
  hello.chain = {};
  expect_frame("HELLO without a certificate", hello);
  expect_frame("JOIN", Join{bytes_of("records"), bytes_of("enrollment"), 4});
  expect_frame("JOINED", Joined{bytes_of("records")});
  expect_frame("REJECTED", Rejected{FrameType::kJoin, RejectCode::kTokenUsed, "token used"});
  expect_frame("REJECTED, busy", Rejected{FrameType::kJoin, RejectCode::kBusy, "busy", 1500});
  expect_frame("GOODBYE", Goodbye{Goodbye::Reason::kRestart, 1500});
  expect_frame("PING", Ping{1, 2, 3, bytes_of("pad")});
}

TEST_F(Vectors, Registration) {
  Register registration;
  registration.sequence = 5;
  registration.network_info = info_;
  registration.links = {{hub_id(), PathKind::kDirect, 3100, 655}};
  registration.hub_endpoint = {Address::v4(203, 0, 113, 9), 7700};
  expect_frame("REGISTER", registration);
  expect_frame("REGISTERED", Registered{5,
                                        0x0a0b0c,
                                        {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
                                        *Endpoint::parse("198.51.100.7:4164"),
                                        2000,
                                        0x77,
                                        7701});
  const Heartbeat heartbeat{
      9, 0x1122334455667788, {2, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8}, 2000};
  expect_frame("HEARTBEAT", heartbeat);
  expect_frame("HEARTBEAT_ACK",
               HeartbeatAck{heartbeat, *Endpoint::parse("198.51.100.7:4164"), 0x0a0b});
}

TEST_F(Vectors, PeerRelay) {
  const Id peer(Role::kPeer, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
  expect_frame("RELAY_BIND", RelayBind{peer});
  expect_frame("RELAY_BOUND", RelayBound{peer, 0x0a0b0c, 0x010203, {7}});
}

TEST_F(Vectors, Copies) {
  const Id hub(Role::kHub, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
  expect_frame("STANDBY", Standby{7, 0x1122334455667788});
  expect_frame("STANDBY_ACK", StandbyAck{7, 0x1122334455667788, true});
  expect_frame("COPY_REQUEST", CopyRequest{hub, 250'000});
  expect_frame("ORIGINAL", Original{0x0005000000000009, bytes_of("packet")});
  expect_frame("COPY", Copy{0x0005000000000009, 1, 2, bytes_of("ket")});
}

TEST_F(Vectors, PortSearch) {
  const Id peer(Role::kPeer, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
  const Endpoint at = *Endpoint::parse("198.51.100.7:4164");
  PortSearch search{
      7, PortSearch::Stage::kSelected, {PortPattern::Allocation::kSequential, -2, at}, 9, 5};
  expect_frame("PORT_SEARCH", search);
  expect_frame("ADDRESS_CHECK", AddressCheck{peer, at.address, 9});
  expect_frame("ADDRESS_CHALLENGE", AddressChallenge{peer, 9});
  expect_frame("SEARCH_REQUEST", SearchRequest{peer, 9, true});
  expect_frame("SEARCH_GRANT", SearchGrant{peer, 9});
  EXPECT_EQ(*parse<PortSearch>(encoded(search)), search);
  search.pattern.step = 0;
  EXPECT_FALSE(parse<PortSearch>(encoded(search)));
}

TEST_F(Vectors, ControlMessages) {
  expect_message("MESSAGE_ACK", MessageAck{7});
  expect_message("MESSAGE_NACK", MessageNack{8, MessageNack::Code::kNoSubscriber, 2});
  expect_message("MESSAGE_FAILED", MessageFailed{8, "no", {0, 2}});
  expect_message("CREDIT", Credit{2, 3, "jobs"});
  expect_message("RECALL", Recall{8, "jobs"});
  expect_message("GOAWAY", GoAway{8});
  expect_message("CANCEL", Cancel{8});
  expect_message("KCP_STREAM_RESET", KcpStreamReset{7});
  expect_message("STREAM_RESET", StreamReset{7, true, StreamReset::Code::kStopped, 9});
}

TEST_F(Vectors, Channels) {
  ByteVector stream = encoded(KcpStreamOpen{KcpStreamOpen::Kind::kMessages, 3, "chat"});
  const ByteVector header = encoded(MessageHeader{5, 7});
  stream.insert(stream.end(), header.begin(), header.end());
  const ConstBytes hello = bytes_of("hello");
  stream.insert(stream.end(), hello.begin(), hello.end());
  expect("KCP stream: OPEN and a message", stream);
  stream = encoded(KcpStreamOpen{KcpStreamOpen::Kind::kReplies, 0, "sum"});
  const ByteVector reply = encoded(MessageHeader{3, 7});
  stream.insert(stream.end(), reply.begin(), reply.end());
  stream.push_back(static_cast<std::byte>(ReplyCode::kOk));
  stream.insert(stream.end(), hello.begin(), hello.begin() + 2);
  expect("KCP stream: OPEN and the reply to request 7", stream);
  stream = encoded(KcpStreamOpen{KcpStreamOpen::Kind::kStream, 0, "logs", 7});
  const ByteVector chunk = encoded(MessageHeader{2, 0});
  stream.insert(stream.end(), chunk.begin(), chunk.end());
  stream.insert(stream.end(), hello.begin(), hello.begin() + 1);
  stream.push_back(std::byte{'i'});
  const ByteVector end = encoded(MessageHeader{0, 0});
  stream.insert(stream.end(), end.begin(), end.end());
  expect("KCP stream: OPEN of byte stream 7, two bytes and EOF", stream);
  expect_frame("DATAGRAM", Datagram{"chat", hello});
  expect_frame("FRAGMENT", Fragment{5, 1, 2, hello});
  expect_frame("GOSSIP: a datagram", Gossip{Gossip::Kind::kDatagram, {}, hello});
  expect_frame("GOSSIP: forward to fd00::1",
               Gossip{Gossip::Kind::kForward, *Address::parse("fd00::1"), hello});
}

TEST_F(Vectors, MatchProtocolDocument) {
  const auto text = ginnel::testing::read_text_file(GINNEL_TESTDATA "/vectors.txt");
  const auto document =
      ginnel::testing::read_text_file(GINNEL_TESTDATA "/../../../../docs/protocol.md");
  ASSERT_FALSE(text.empty());
  EXPECT_NE(document.find(text), std::string::npos);
}

}  // namespace
}  // namespace ginnel::wire

#include "daemon/gateway/tcp_stack.h"

#include <gtest/gtest.h>

#include "daemon/gateway/testing/stack_peer.h"

namespace ginnel::gateway::testing {
namespace {

class TcpStackTest : public ::testing::Test, protected StackPeer {
 protected:
  void run_for(Nanoseconds time) {
    for (; time > 0s; time -= TcpStack::kTickInterval) stack.tick();
    last_sent();
  }
  std::size_t count_answered_syns(const Address& source) {
    std::size_t out = 0;
    for (std::uint16_t port = 1; port <= 200; ++port)
      out += exchange({.from = {source, port}, .flags = kSyn}).has_value();
    return out;
  }
  // Returns the peer's FIN.
  Segment enter_time_wait(std::uint16_t port) {
    Segment fin{.from = {kPeerAddress, port}};
    const auto connection = establish(fin);
    connection->shutdown_write();
    fin.flags |= kFin;
    ++fin.acknowledged;
    exchange(fin);
    return fin;
  }

  Segment next;
  ByteVector buffer = ByteVector(1 << 17);
};

TEST_F(TcpStackTest, RefusesPortsThatAreNotServed) {
  EXPECT_EQ(exchange({.to = {kOwnAddress, 81}, .flags = kSyn}).value().flags, kRst | kAck);
  stack.set_listening_ports({81});
  EXPECT_EQ(exchange({.flags = kSyn}).value().flags, kRst | kAck);
  EXPECT_FALSE(stack.needs_ticks());
  EXPECT_EQ(exchange({.to = {kOwnAddress, 81}, .flags = kSyn}).value().flags, kSyn | kAck);
}

TEST_F(TcpStackTest, LimitsHalfOpenConnectionsPerAddressAndInTotal) {
  for (std::uint8_t host = 2; host < 6; ++host)
    EXPECT_EQ(count_answered_syns(Address::v4(10, 66, 0, host)), TcpStack::kInboundPerAddressMax);
  EXPECT_EQ(count_answered_syns(Address::v4(10, 66, 0, 6)), 0u);
  run_for(30s);
  EXPECT_FALSE(stack.needs_ticks());
  EXPECT_EQ(count_answered_syns(Address::v4(10, 66, 0, 6)), TcpStack::kInboundPerAddressMax);
}

TEST_F(TcpStackTest, LimitsTimeWaitAndAllowsPortReuse) {
  const Segment oldest = enter_time_wait(1);
  EXPECT_EQ(exchange(oldest).value().flags, kAck);
  for (std::uint16_t port = 2; port < TcpStack::kTimeWaitMax + 3; ++port) enter_time_wait(port);
  EXPECT_EQ(exchange(oldest).value().flags, kRst | kAck);
  EXPECT_EQ(exchange({.from = {kPeerAddress, 500}, .flags = kSyn}).value().flags, kSyn | kAck);
}

TEST_F(TcpStackTest, DiscardsExcessiveOutOfOrderSegments) {
  const auto connection = establish(next);
  next.payload_bytes = 1;
  for (next.sequence = 2; next.sequence < 3 + TcpStack::kOutOfOrderMax; ++next.sequence)
    exchange(next);
  next.sequence = 1;
  EXPECT_EQ(exchange(next).value().acknowledged, 2u);
}

TEST_F(TcpStackTest, BuffersOneWindowAndDeliversItAfterAReset) {
  const auto connection = establish(next);
  next.payload_bytes = 1000;
  for (int i = 0; i < 100; ++i) next.sequence = exchange(next).value().acknowledged;
  exchange({.flags = kRst, .sequence = next.sequence});
  EXPECT_EQ(connection->error(), ECONNRESET);
  EXPECT_EQ(connection->read(buffer).size, 65535u);
  EXPECT_EQ(connection->read(buffer).status, Connection::Status::kFailed);
}

// lwIP aborts the process in the next four cases unless the wrapper intervenes.
TEST_F(TcpStackTest, IgnoresAnMssOptionAfterTheHandshake) {
  next.window = 0;
  const auto connection = establish(next);
  EXPECT_EQ(connection->write(ByteVector(1000)).size, 1000u);
  next.mss = 10;
  exchange(next);
  EXPECT_EQ(connection->write(ByteVector(1000)).size, 1000u);
}

TEST_F(TcpStackTest, SurvivesAWindowThatOpensSlightly) {
  next.window = 0;
  next.acknowledged = exchange({.flags = kSyn, .window = 0}).value().sequence + 1;
  next.sequence = 1;
  exchange(next);
  const auto connection = stack.poll_accepted().value().connection;
  EXPECT_EQ(connection->write(ByteVector(500)).size, 500u);
  next.window = 10;
  exchange(next);
  EXPECT_EQ(connection->write(ByteVector(500)).size, 500u);
}

TEST_F(TcpStackTest, SurvivesAnAcknowledgedWindowProbe) {
  next.window = 0;
  const auto connection = establish(next);
  connection->write(ByteVector(1));
  run_for(5s);
  ++next.acknowledged;
  exchange(next);
  run_for(5s);
  EXPECT_FALSE(connection->has_unacknowledged());
}

TEST_F(TcpStackTest, NeverSendsToLocalAddresses) {
  for (const Address& local : {kOwnAddress, Address::v4(127, 0, 0, 1)}) {
    EXPECT_FALSE(exchange({.from = {local, 1}, .flags = kSyn}));
    EXPECT_FALSE(stack.dial({local, 1}));
  }
}

TEST_F(TcpStackTest, OnlyAMatchingIcmpErrorEndsAConnectionAttempt) {
  const auto connection = *stack.dial({kPeerAddress, 22});
  const ByteVector syn = stack.poll_packet().value();
  ByteVector error = *from_hex("4500003800000000400100000a4200020a420001030d000000000000");
  error.insert(error.end(), syn.begin(), syn.begin() + 28);
  ByteVector forged = error;
  forged.back() ^= std::byte{1};
  inject(forged);
  EXPECT_TRUE(connection->is_connecting());
  inject(error);
  EXPECT_EQ(connection->error(), EACCES);
  EXPECT_FALSE(stack.needs_ticks());
}

TEST_F(TcpStackTest, DetectsADeadPeer) {
  const auto connection = establish(next);
  run_for(25min);
  EXPECT_EQ(connection->error(), ETIMEDOUT);
}

TEST_F(TcpStackTest, FollowsAnAddressChange) {
  const auto connection = establish(next);
  const Address moved = Address::v4(10, 66, 0, 9);
  stack.set_addresses({kOwnAddress});
  EXPECT_EQ(connection->error(), 0);
  stack.set_addresses({moved});
  EXPECT_NE(connection->error(), 0);
  EXPECT_EQ(exchange({.to = {moved, kServedPort}, .flags = kSyn}).value().flags, kSyn | kAck);
  EXPECT_FALSE(exchange({.flags = kSyn}));
}

}  // namespace
}  // namespace ginnel::gateway::testing

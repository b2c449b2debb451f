#include "daemon/tcp_switch/tcp_stack.h"

#include <gtest/gtest.h>

#include "base/testing/sweep.h"
#include "daemon/tcp_switch/testing/hostile_peer.h"
#include "daemon/tcp_switch/testing/stack_peer.h"

namespace ginnel::tcp_switch::testing {
namespace {

class TcpStackTest : public ::testing::Test, protected StackPeer {
 protected:
  void TearDown() override { stack.flush_acks(); }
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

  void shrink_receive_window_to(std::uint32_t bytes) {
    for (const std::uint32_t end = 65536 - bytes; next.sequence != end;) {
      next.payload_bytes = std::min(end - next.sequence, 1000u);
      next.sequence = exchange(next).value().acknowledged;
    }
  }
  // Sends a segment at `offset` from `next`, and returns the offset that the stack acknowledges.
  std::uint32_t send_at(std::uint32_t offset, std::size_t bytes, std::uint8_t flags = kAck) {
    Segment segment = next;
    segment.sequence += offset;
    segment.payload_bytes = bytes;
    segment.flags = flags;
    return exchange(segment).value().acknowledged - next.sequence;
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
  constexpr std::size_t kLimit = 128;
  stack.set_limit(kLimit);
  const std::size_t first = count_answered_syns(Address::v4(10, 66, 0, 2));
  EXPECT_NEAR(static_cast<double>(first), 0.76 * kLimit, 1);
  // The peer can still reach another port, and other peers this one.
  stack.set_listening_ports({Segment().to.port, 81});
  EXPECT_TRUE(
      exchange({.from = {Address::v4(10, 66, 0, 2), 999}, .to = {kOwnAddress, 81}, .flags = kSyn}));
  EXPECT_GT(count_answered_syns(Address::v4(10, 66, 0, 3)), 0u);
  for (std::uint8_t host = 4; host < 20; ++host) count_answered_syns(Address::v4(10, 66, 0, host));
  EXPECT_LE(stack.open_flows().size(), kLimit);
  run_for(30s);
  EXPECT_FALSE(stack.needs_ticks());
  EXPECT_EQ(count_answered_syns(Address::v4(10, 66, 0, 6)), first);
}

TEST(ConnectionLimitTest, FollowsMemoryAndDescriptors) {
  EXPECT_EQ(connection_limit(64 << 20, 50'000), 1024u);
  EXPECT_EQ(connection_limit(6ull << 30, 50'000), 2048u);
  EXPECT_EQ(connection_limit(1ull << 40, 50'000), 4096u);
  EXPECT_EQ(connection_limit(1ull << 40, 700), 350u);
  EXPECT_EQ(connection_limit(1ull << 40, 0), 256u);
}

TEST_F(TcpStackTest, ReportsTheFlowsOfQueuedPackets) {
  inject(Segment{.from = {kPeerAddress, 7}, .to = {kOwnAddress, 81}, .flags = kSyn}.packet());
  EXPECT_TRUE(stack.open_flows().empty());
  EXPECT_TRUE(stack.flows_with_packets().contains({kOwnAddress, {81, {kPeerAddress, 7}}}));
  last_sent();
  EXPECT_TRUE(stack.flows_with_packets().empty());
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

// lwIP fails an assertion in the next four cases unless the wrapper intervenes.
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
  EXPECT_EQ(connection->unacknowledged(), 0u);
}

TEST_F(TcpStackTest, NeverSendsToLocalAddresses) {
  for (const Address& local : {kOwnAddress, Address::v4(127, 0, 0, 1)}) {
    EXPECT_FALSE(exchange({.from = {local, 1}, .flags = kSyn}));
    EXPECT_FALSE(stack.dial(kOwnAddress, {kSourcePort, {local, 1}}));
  }
}

TEST_F(TcpStackTest, RejectsDataHalfTheSequenceSpaceAway) {
  const auto connection = establish(next);
  for (std::uint32_t offset = 0x7ffffffe; offset <= 0x80000002; ++offset)
    EXPECT_EQ(send_at(offset, 1), 0u);
  EXPECT_EQ(send_at(0, 1), 1u);
}

TEST_F(TcpStackTest, RejectsOutOfOrderDataThatExceedsTheWindow) {
  const auto connection = establish(next);
  shrink_receive_window_to(100);
  send_at(1, 100);
  EXPECT_EQ(send_at(0, 1), 1u);
}

TEST_F(TcpStackTest, DiscardsAnOutOfOrderFinThatDataFollows) {
  const auto connection = establish(next);
  shrink_receive_window_to(100);
  send_at(50, 0, kFin | kAck);
  EXPECT_EQ(send_at(0, 100), 100u);
}

TEST_F(TcpStackTest, ReassemblesDataAndAFinThatFillTheWindow) {
  const auto connection = establish(next);
  shrink_receive_window_to(100);
  send_at(50, 49, kFin | kAck);
  send_at(40, 59);
  EXPECT_EQ(send_at(0, 40), 100u);
}

TEST_F(TcpStackTest, DoesNotAcceptAConnectionOnASynAck) {
  next.acknowledged = exchange({.flags = kSyn}).value().sequence + 1;
  next.flags = kSyn | kAck;
  exchange(next);
  EXPECT_FALSE(stack.poll_accepted());
}

TEST_F(TcpStackTest, KeepsTheMssWhenASynIsRetransmitted) {
  exchange({.flags = kSyn, .mss = 1460});
  next.acknowledged = exchange({.flags = kSyn, .mss = 1460}).value().sequence + 1;
  next.sequence = 1;
  exchange(next);
  stack.poll_accepted().value().connection->write(buffer);
  EXPECT_FALSE(dataplane::IpPacket::parse(stack.poll_packet().value())->is_fragment);
}

TEST_F(TcpStackTest, QueuesNoDataBeforeTheMssIsKnown) {
  const auto connection = *stack.dial(kOwnAddress, {kSourcePort, {kPeerAddress, 22}});
  EXPECT_EQ(connection->write(buffer).status, Connection::Status::kWouldBlock);
}

TEST_F(TcpStackTest, DropsASynWithATruncatedOption) {
  EXPECT_FALSE(exchange({.flags = kSyn, .mss = 1200, .options = *from_hex("01010102")}));
  const ByteVector linux_options = *from_hex("0402080a000000010000000001030307");
  EXPECT_TRUE(exchange({.flags = kSyn, .mss = 1200, .options = linux_options}));
}

TEST_F(TcpStackTest, SendsNoFinBeforeTheLastByte) {
  next.window = 10;
  const auto connection = establish(next);
  connection->write(ByteVector(100));
  connection->shutdown_write();
  while (!stack.has_packets()) stack.tick();
  EXPECT_EQ(last_sent().value().flags & kFin, 0);
  next.window = 1000;
  next.acknowledged += 10;
  EXPECT_EQ(exchange(next).value().flags & kFin, kFin);
}

TEST_F(TcpStackTest, ExpiresAStalledSimultaneousClose) {
  const auto connection = establish(next);
  connection->write(ByteVector(1000));
  connection->shutdown_write();
  next.acknowledged += 500;
  next.window = 10;
  send_at(0, 0, kFin | kAck);
  run_for(60min);
  EXPECT_FALSE(stack.needs_ticks());
}

TEST_F(TcpStackTest, SurvivesAScaledWindowDuringThePersistTimer) {
  const Segment syn{.flags = kSyn, .options = *from_hex("01030301")};
  next.acknowledged = exchange(syn).value().sequence + 1;
  next.sequence = 1;
  exchange(next);
  const auto connection = stack.poll_accepted().value().connection;
  connection->write(ByteVector(500));
  next.acknowledged += 250;
  next.window = 5;
  exchange(next);
  run_for(30s);
  next.window = 1 << 15;
  exchange(next);
  run_for(30s);
  next.acknowledged += 250;
  exchange(next);
  EXPECT_EQ(connection->unacknowledged(), 0u);
}

TEST_F(TcpStackTest, ReceivesTheLargestCoalescedPacket) {
  const auto connection = establish(next);
  next.payload_bytes = UINT16_MAX - 40;
  inject_coalesced(next, 1200);
  EXPECT_EQ(connection->read(buffer).size, next.payload_bytes);
}

TEST(TcpStackRandomTest, SurvivesAHostilePeer) {
  ByteVector script(2000);
  for (std::uint64_t seed = 0; seed < sweep_size(200u, 5000u); ++seed) {
    Rng::from_seed(seed).fill(script);
    HostilePeer(script).run();
    if (seed % 10 != 0) continue;
    HostilePeer(script, TcpStack::Mode::kTransparent).run();
  }
}

TEST_F(TcpStackTest, IgnoresAQuarantinedPeerForAWhile) {
  stack.quarantine(kPeerAddress, 10min);
  EXPECT_FALSE(exchange({.flags = kSyn}));
  EXPECT_EQ(drops[Drop::kQuarantined], 1u);
  Segment other{.from = {Address::v4(10, 66, 0, 3), 1}};
  EXPECT_TRUE(establish(other));
  run_for(10min);
  EXPECT_TRUE(establish(next));
}

TEST_F(TcpStackTest, ProbesOnlyPlausibleLostFlows) {
  for (const Address& remote : {kOwnAddress, Address::v4(127, 0, 0, 1), kPeerAddress6, Address()})
    stack.reset_lost_flow(kOwnAddress, {kServedPort, {remote, 1}});
  stack.reset_lost_flow(Address(), {kServedPort, {kPeerAddress6, 1}});
  EXPECT_FALSE(last_sent());
  stack.reset_lost_flow(kOwnAddress, {kServedPort, next.from});
  EXPECT_EQ(last_sent().value().flags, kAck);
}

TEST(TransparentStackTest, ServesSeveralAddresses) {
  StackPeer host(TcpStack::Mode::kTransparent);
  const Endpoint service{kOwnAddress, 22};
  std::vector<std::unique_ptr<Connection>> connections;
  std::uint16_t port = kSourcePort;
  for (const Address& source : {kPeerAddress, Address::v4(10, 66, 0, 3)}) {
    for (int i = 0; i < 100; ++i)
      connections.push_back(host.stack.dial(source, {++port, service}).value());
  }
  for (const auto& connection : connections) {
    const ByteVector syn = host.stack.poll_packet().value();
    const Endpoint from{dataplane::IpPacket::parse(syn)->source, dataplane::u16be_at(syn, 20)};
    host.inject(Segment{service, from, kSyn | kAck, 0, dataplane::u32be_at(syn, 24) + 1}.packet());
    EXPECT_FALSE(connection->is_connecting());
    EXPECT_EQ(connection->error(), 0);
  }
}

TEST(TransparentStackTest, DoesNotDialAsAQuarantinedPeer) {
  StackPeer host(TcpStack::Mode::kTransparent);
  const Endpoint service{kOwnAddress, 22};
  host.stack.quarantine(kPeerAddress, 10min);
  const auto dialed = host.stack.dial(kPeerAddress, {kSourcePort, service});
  ASSERT_FALSE(dialed);
  EXPECT_EQ(dialed.error(), ENOBUFS);
  EXPECT_TRUE(host.stack.dial(Address::v4(10, 66, 0, 3), {kSourcePort, service}));
}

TEST_F(TcpStackTest, OnlyAMatchingIcmpErrorEndsAConnectionAttempt) {
  const auto connection = *stack.dial(kOwnAddress, {kSourcePort, {kPeerAddress, 22}});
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

TEST_F(TcpStackTest, KeepsALivePeerAndReleasesADeadOneInEveryState) {
  for (int variant = 0; variant < 16; ++variant) {
    SCOPED_TRACE(variant);
    const bool is_stalled = variant & 1, sends_fin = variant & 2, gets_fin = variant & 4;
    const bool has_data_in_flight = variant & 8;
    if (sends_fin && gets_fin && !is_stalled) continue;  // an orderly close
    next.window = is_stalled ? 0 : 1000;
    const auto connection = establish(next);
    if (is_stalled) connection->write(ByteVector(100));
    if (sends_fin) connection->shutdown_write();
    if (sends_fin && !is_stalled) ++next.acknowledged;
    if (gets_fin) next.sequence += send_at(0, 0, kFin | kAck);
    for (Nanoseconds time = 0s; time < 10min; time += TcpStack::kTickInterval) {
      stack.tick();
      if (last_sent()) exchange(next);
    }
    EXPECT_EQ(stack.open_flows().size(), 1u);
    if (has_data_in_flight) connection->write(ByteVector(100));
    run_for(TcpStack::kPeerTimeout);
    EXPECT_EQ(connection->error(), sends_fin && gets_fin ? 0 : ETIMEDOUT);
    EXPECT_FALSE(stack.needs_ticks());
  }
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
}  // namespace ginnel::tcp_switch::testing

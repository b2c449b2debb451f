#include "daemon/tcp_switch/stack_process.h"

#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <csignal>

#include <lwip/udp.h>

#include "daemon/tcp_switch/stack_driver.h"
#include "daemon/tcp_switch/testing/stack_peer.h"
#include "daemon/tcp_switch/tun_bridge.h"
#include "io/clock.h"

namespace ginnel::tcp_switch::testing {
namespace {

using Type = LinkMessage::Type;

// This program is its own child. There, a UDP datagram to one of these ports simulates an exploit.
enum Exploit : std::uint16_t { kFailAssertion = 1, kWriteToLink, kHang, kSpin };

void run_exploit(void*, udp_pcb* pcb, pbuf* data, const ip_addr_t*, u16_t) {
  pbuf unreferenced{};
  if (pcb->local_port == kFailAssertion) pbuf_free(&unreferenced);
  if (pcb->local_port == kHang) std::raise(SIGSTOP);
  while (pcb->local_port == kSpin) std::ignore = io::now();
  if (::write(STDIN_FILENO, data->payload, data->len) < 0) std::abort();
}

[[gnu::constructor]] void run_exploitable_stack(int argc, char** argv) {
  if (argc == 2 && argv[1] == kHostStackArgument) {
    for (const Exploit port : {kFailAssertion, kWriteToLink, kHang, kSpin}) {
      udp_pcb* const pcb = udp_new();
      udp_bind(pcb, IP4_ADDR_ANY, port);
      udp_recv(pcb, run_exploit, nullptr);
    }
  }
  run_stack_if_requested(argc, argv);
}

class StackProcessTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (::prctl(PR_GET_SECCOMP) < 0) GTEST_SKIP() << "no seccomp, as under qemu-user";
    stack->configure({kOwnAddress}, {kServedPort});
    loop->after_iteration([this] { stack->flush(); });
  }
  bool run_until(const std::function<bool()>& is_done) {
    for (const Instant end = io::now() + 60s; io::now() < end; loop->run_once(10ms)) {
      if (is_done()) return true;
    }
    return false;
  }
  void inject(ConstBytes packet) {
    const ByteVector read = dataplane::testing::as_plain_tun_read(packet);
    stack->device().write(std::array{ConstBytes(read)});
  }
  void exploit(Exploit port, const LinkMessage& message = {}) {
    ByteVector packet = Segment{.to = {kOwnAddress, port}}.packet();
    packet[9] = std::byte{dataplane::kProtocolUdp};
    packet.resize(28 + sizeof message);
    std::memcpy(&packet[28], &message, sizeof message);
    dataplane::testing::fix_lengths_and_checksums(packet);
    inject(packet);
  }

  std::unique_ptr<io::EventLoop> loop = *io::EventLoop::make();
  DropCounters drops;
  std::vector<std::string> failures;
  std::unique_ptr<StackProcess> stack = *StackProcess::open(
      *loop, drops,
      {.mode = TcpStack::Mode::kHost,
       .on_accepted = [](const BoundFlow&, std::unique_ptr<Connection>) {},
       .before_flow_ends = [] {},
       .on_failure = [this](const std::string& reason) { failures.push_back(reason); }});
  ByteVector buffer = ByteVector(io::kTunBufferBytes);
};

TEST_F(StackProcessTest, QuarantinesThePeerThatCausedAnAssertion) {
  exploit(kFailAssertion);
  ASSERT_TRUE(run_until([&] { return !failures.empty(); }));
  EXPECT_NE(failures[0].find("pbuf_free"), std::string::npos) << failures[0];
  exploit(kFailAssertion);
  inject(Segment{.from = {Address::v4(10, 66, 0, 3), 1}, .flags = kSyn}.packet());
  EXPECT_TRUE(run_until([&] { return stack->device().read(buffer).size > 0; }));
  EXPECT_TRUE(run_until([&] { return drops[Drop::kQuarantined] == 1; }));
  EXPECT_EQ(drops[Drop::kStackRestart], 1u);
}

TEST_F(StackProcessTest, ReplacesAChildThatViolatesTheProtocolAtALimitedRate) {
  const Instant start = io::now();
  // The connections get the ids 2, 4 and so on.
  for (const LinkMessage& message : {LinkMessage{.type = Type::kReset, .id = 2, .value = 0},
                                     {.type = Type::kWindowUpdate, .id = 4, .value = 1},
                                     {.type = Type::kAccepted, .id = 8},
                                     {.type = Type::kDropped, .id = DropCounters::kReasons},
                                     {.type = static_cast<Type>(1000)}}) {
    const auto connection = *stack->dial(kOwnAddress, {kPeerAddress, 22});
    exploit(kWriteToLink, message);
    ASSERT_TRUE(run_until([&] { return connection->error() == ECONNABORTED; }));
    EXPECT_EQ(connection->read(buffer).status, Connection::Status::kFailed);
  }
  EXPECT_GE(loop->next_deadline().value(), start + 5s);
}

TEST_F(StackProcessTest, QuarantinesThePeerThatCausedAnEndlessLoop) {
  exploit(kSpin);
  ASSERT_TRUE(run_until([&] { return !failures.empty(); }));
  exploit(kSpin);
  EXPECT_TRUE(run_until([&] { return drops[Drop::kQuarantined] == 1; }));
}

TEST_F(StackProcessTest, ReplacesAnUnexpectedResetReason) {
  const auto connection = *stack->dial(kOwnAddress, {kPeerAddress, 22});
  exploit(kWriteToLink, {.type = Type::kReset, .id = 2, .value = EPROTONOSUPPORT});
  ASSERT_TRUE(run_until([&] { return connection->error() != 0; }));
  EXPECT_EQ(connection->error(), ECONNABORTED);
}

TEST_F(StackProcessTest, DoesNotWaitForAChildThatHangs) {
  exploit(kHang);
  std::size_t dialed = 0;
  for (; stack->dial(kOwnAddress, {kPeerAddress, 22}); ++dialed) loop->run_once(0s);
  EXPECT_GE(dialed, StackProcess::kFlowsMax);
  stack->stop();
}

TEST_F(StackProcessTest, BridgePassesOnlyTheSegmentsOfDialedFlows) {
  const Endpoint service{kPeerAddress, 22};
  const auto connection = *stack->dial(kOwnAddress, service);
  const io::Tun::Pair tun = *io::Tun::open_socket_pair();
  TunBridge bridge(*stack, *tun.first, drops, {});
  ASSERT_TRUE(run_until([&] {
    bridge.forward_from_stack();
    return tun.second->read(buffer).size > 0;
  }));
  const Endpoint source{kOwnAddress, dataplane::u16be_at(buffer, io::kVnetHeaderBytes + 20)};

  // Takes the place of the child.
  stack->stop();
  const io::Tun::Pair packets = *io::Tun::open_socket_pair();
  ::dup2(packets.second->fd(), stack->device().fd());
  const auto passes = [&](ConstBytes read) {
    packets.first->write({&read, 1});
    bridge.forward_from_stack();
    return tun.second->read(buffer).size > 0;
  };
  const auto segment = [](const Endpoint& from, const Endpoint& to) {
    return dataplane::testing::as_tun_read(Segment{.from = from, .to = to}.packet(), 0);
  };
  const Address other = Address::v4(10, 66, 0, 3);
  EXPECT_TRUE(passes(segment(source, service)));
  EXPECT_FALSE(passes(segment({other, source.port}, service)));
  EXPECT_FALSE(passes(segment(source, {other, service.port})));
  EXPECT_FALSE(passes(segment(source, {service.address, 23})));
  ByteVector checksum_over_port = segment(source, service);
  auto vnet = dataplane::VnetHeader::parse(checksum_over_port);
  vnet.csum_offset = 2;
  vnet.write(checksum_over_port);
  EXPECT_FALSE(passes(checksum_over_port));
}

// The child starts only when the loop runs, so no flow ends before that.
TEST_F(StackProcessTest, OnePeerCannotFillTheFlowTable) {
  const auto accepts = [&](const Endpoint& from, const Endpoint& to) {
    stack->accept(Segment{.from = from, .to = to, .flags = kSyn}.packet());
    return stack->role_in({to.address, {to.port, from}}).has_value();
  };
  const Address embedded = Address::v4(10, 66, 0, 3), other = Address::v4(10, 66, 0, 4);
  for (std::uint16_t port = 1; port <= StackProcess::kFlowsMax; ++port) {
    accepts({kPeerAddress, port}, {kOwnAddress, kServedPort});
    accepts({kOwnAddress, port}, {embedded, kServedPort});  // as quoted in a forged ICMP error
  }
  EXPECT_TRUE(accepts({other, 1}, {kOwnAddress, kServedPort}));
  EXPECT_TRUE(accepts({kOwnAddress, 1}, {other, kServedPort}));
  EXPECT_TRUE(stack->dial(kOwnAddress, {other, 22}));
  EXPECT_FALSE(accepts({kPeerAddress, 60000}, {kOwnAddress, kServedPort}));
  EXPECT_FALSE(accepts({kOwnAddress, 60000}, {embedded, kServedPort}));

  // The refused flows end, although nothing reads the packets of the others.
  EXPECT_TRUE(
      run_until([&] { return accepts({kPeerAddress, 60000}, {kOwnAddress, kServedPort}); }));
}

TEST(StackLinkTest, FailsIfTheOtherEndExceedsTheWindow) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends), 0);
  StackLink sender, receiver;
  sender.attach(io::Fd(ends[0]));
  receiver.attach(io::Fd(ends[1]));
  const auto from = sender.open(1), to = receiver.open(1);
  EXPECT_EQ(from->write(ByteVector(1 << 20)).size, StackLink::kWindowBytes);
  receiver.handle_ready({});
  EXPECT_FALSE(receiver.has_failed());
  sender.send({.type = Type::kData, .id = 1}, ByteVector(1));
  receiver.handle_ready({});
  EXPECT_TRUE(receiver.has_failed());
}

}  // namespace
}  // namespace ginnel::tcp_switch::testing

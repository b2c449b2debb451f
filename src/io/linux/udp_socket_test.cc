// These tests use real loopback sockets on ephemeral ports.
#include "io/udp_socket.h"

#include <gtest/gtest.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "io/linux/port_owner.h"
#include "io/linux/test_allocations.h"
#include "io/linux/test_namespace.h"
#include "io/poller.h"
#include "io/sockets/socket_address.h"
#include "io/testing/udp.h"

namespace {

bool simulate_gso_failure = false;

bool requests_gso(const msghdr& header) {
  for (cmsghdr* item = CMSG_FIRSTHDR(&header); item != nullptr;
       item = CMSG_NXTHDR(const_cast<msghdr*>(&header), item)) {
    if (item->cmsg_level == SOL_UDP && item->cmsg_type == UDP_SEGMENT) return true;
  }
  return false;
}

}  // namespace

// Interposes libc to fail GSO sends with EIO while `simulate_gso_failure` is set.
extern "C" int sendmmsg(int fd, mmsghdr* messages, unsigned count, int flags) {
  unsigned end = 0;
  while (end < count && !(simulate_gso_failure && requests_gso(messages[end].msg_hdr))) ++end;
  if (end == 0) {
    errno = EIO;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_sendmmsg, fd, messages, end, flags));
}

namespace ginnel::io {
namespace {

TEST(UdpSocket, RepliesFromDestinationAddress) {
  const auto hub = open_at("[::]:0");
  const auto peer = open_at("127.0.0.1:0");
  SendBatch batch(1);
  const ByteVector hello = pattern(10);
  send(*peer, batch, {.to = {Address::v4(127, 0, 0, 77), hub->local().port}, .bytes = hello});
  const ReceivedMessages in = receive(*hub, 1);
  ASSERT_EQ(in.messages.size(), 1u);
  EXPECT_EQ(in.messages[0].local, Address::v4(127, 0, 0, 77));
  send(*hub, batch, {.to = in.messages[0].from, .source = in.messages[0].local, .bytes = hello});
  EXPECT_EQ(receive(*peer, 1).messages.at(0).from.address, Address::v4(127, 0, 0, 77));
}

TEST(UdpSocket, CountsReceiveBufferDrops) {
  const auto a = open_at("127.0.0.1:0");
  const auto b = open_at("127.0.0.1:0");
  EXPECT_EQ(b->drops(), 0u);
  SendBatch batch(1);
  const ByteVector bytes = pattern(60'000);
  for (int i = 0; i < 1000; ++i) send(*a, batch, {.to = b->local(), .bytes = bytes});
  EXPECT_GT(b->drops(), 0u);
}

class UdpFamilies : public testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Udp, UdpFamilies, testing::Values("127.0.0.1:0", "[::1]:0", "0.0.0.0:0"));

// Loopback delivers a GSO packet intact, along with its segment size.
TEST_P(UdpFamilies, GsoSendArrivesCoalesced) {
  const auto a = open_at(GetParam());
  const auto b = open_at(GetParam());
  Endpoint to = b->local();
  if (to.address.is_unspecified()) to.address = Address::v4(127, 0, 0, 1);
  ASSERT_TRUE(a->gso());
  ASSERT_TRUE(b->gro());
  SendBatch batch(1);
  const ByteVector bytes = pattern(1400 * 40 + 33);
  const SendReport report = send(*a, batch, {.to = to, .bytes = bytes, .segment_size = 1400});
  EXPECT_EQ(report.messages, 1u);
  EXPECT_TRUE(report.failures.empty());
  const ReceivedMessages in = receive(*b, 41);
  ASSERT_EQ(in.datagrams, 41u);
  ByteVector joined;
  for (const Received& r : in.messages) joined.insert(joined.end(), r.bytes.begin(), r.bytes.end());
  EXPECT_TRUE(equal(joined, bytes));
  EXPECT_LT(in.messages.size(), 41u);
  EXPECT_EQ(in.messages[0].segment_size, 1400u);
}

TEST_P(UdpFamilies, SegmentsInUserSpaceWithoutGso) {
  const auto a = open_at(GetParam());
  const auto b = open_at(GetParam(), {.gro = false});
  Endpoint to = b->local();
  if (to.address.is_unspecified()) to.address = Address::v4(127, 0, 0, 1);
  a->disable_gso();
  SendBatch batch(3);
  const ByteVector bytes = pattern(1000 * 5 + 1);
  batch.add({.to = to, .bytes = std::span(bytes).first(9)});
  batch.add({.to = to, .bytes = bytes, .segment_size = 1000});
  batch.add({.to = to, .bytes = std::span(bytes).first(8)});
  EXPECT_EQ(a->send(batch).messages, 3u);
  const ReceivedMessages in = receive(*b, 8);
  std::vector<std::size_t> sizes;
  for (const Received& r : in.messages) sizes.push_back(r.bytes.size());
  EXPECT_EQ(sizes, (std::vector<std::size_t>{9, 1000, 1000, 1000, 1000, 1000, 1, 8}));
}

TEST(UdpSocket, StaleSourceFallsBackToDefault) {
  const auto a = open_at("[::]:0");
  const auto b = open_at("[::]:0");
  SendBatch batch(1);
  const ByteVector bytes = pattern(3000);
  for (const char* text : {"127.0.0.1", "::1"}) {
    const bool v4 = text[0] == '1';
    const Address stale = *Address::parse(v4 ? "203.0.113.77" : "2001:db8::77");
    const Endpoint to{*Address::parse(text), b->local().port};
    const SendReport report =
        send(*a, batch, {.to = to, .source = stale, .bytes = bytes, .segment_size = 1000});
    ASSERT_EQ(report.failures.size(), 1u) << text;
    EXPECT_EQ(report.failures[0].reason, SendError::kSourceGone)
        << text << report.failures[0].error_number;
    EXPECT_EQ(report.failures[0].source, stale);
    EXPECT_EQ(receive(*b, 3).datagrams, 3u);
  }
}

TEST(UdpSocket, WrongFamilyReportsNoRoute) {
  const auto v4 = open_at("127.0.0.1:0");
  const auto v6 = open_at("[::1]:0");
  SendBatch batch(1);
  const ByteVector bytes = pattern(3);
  SendReport report = send(*v4, batch, {.to = v6->local(), .bytes = bytes});
  ASSERT_EQ(report.failures.size(), 1u);
  EXPECT_EQ(report.failures[0].reason, SendError::kNoRoute);
  report = send(*v6, batch, {.to = v4->local(), .bytes = bytes});
  ASSERT_EQ(report.failures.size(), 1u);
  EXPECT_EQ(report.failures[0].reason, SendError::kNoRoute);
}

// Hole punching uses a low TTL to open the local NAT without reaching the remote one.
TEST(UdpSocket, TtlAppliesPerMessage) {
  const auto a = open_at("[::]:0");
  const Fd b(::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ASSERT_EQ(::setsockopt(b.get(), IPPROTO_IP, IP_RECVTTL, &on, sizeof on), 0);
  ASSERT_EQ(::setsockopt(b.get(), IPPROTO_IPV6, IPV6_RECVHOPLIMIT, &on, sizeof on), 0);
  SocketAddress name{};
  name.v6.sin6_family = AF_INET6;
  socklen_t size = sizeof name.v6;
  ASSERT_EQ(::bind(b.get(), &name.any, size), 0);
  ASSERT_EQ(::getsockname(b.get(), &name.any, &size), 0);
  const auto next_ttl = [&] {
    std::array<char, 64> bytes;
    alignas(cmsghdr) std::array<char, 256> control;
    iovec vector{bytes.data(), bytes.size()};
    msghdr header{};
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    header.msg_control = control.data();
    header.msg_controllen = control.size();
    if (::recvmsg(b.get(), &header, 0) < 0) return -1;
    int ttl = -1;
    const cmsghdr* item = CMSG_FIRSTHDR(&header);
    if (item != nullptr) std::memcpy(&ttl, CMSG_DATA(item), sizeof ttl);
    return ttl;
  };
  SendBatch batch(1);
  const ByteVector bytes = pattern(5);
  for (const char* text : {"127.0.0.1", "::1"}) {
    const Endpoint to{*Address::parse(text), ntohs(name.v6.sin6_port)};
    send(*a, batch, {.to = to, .bytes = bytes, .ttl = 3});
    EXPECT_EQ(next_ttl(), 3) << text;
    send(*a, batch, {.to = to, .bytes = bytes});
    EXPECT_GT(next_ttl(), 30) << text;
  }
}

TEST(UdpSocket, SendsAndReceivesEcn) {
  const auto a = open_at("[::]:0");
  const auto b = open_at("[::]:0");
  SendBatch batch(1);
  const ByteVector bytes = pattern(5);
  for (const char* text : {"127.0.0.1", "::1"}) {
    send(*a, batch, {.to = {*Address::parse(text), b->local().port}, .bytes = bytes, .ecn = 2});
    EXPECT_EQ(receive(*b, 1).messages.at(0).ecn, 2) << text;
    send(*a, batch, {.to = {*Address::parse(text), b->local().port}, .bytes = bytes});
    EXPECT_EQ(receive(*b, 1).messages.at(0).ecn, 0) << text;
  }
}

TEST(UdpSocket, PortBusyErrorIncludesPortAndOwner) {
  const auto holder = open_at("127.0.0.1:0");
  const auto second = UdpSocket::open({.bind = holder->local()});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, Errc::kPortBusy);
  EXPECT_NE(second.error().text.find(std::to_string(holder->local().port)), std::string::npos);
  EXPECT_NE(second.error().text.find("pid " + std::to_string(::getpid())), std::string::npos)
      << second.error().text;
  const auto wildcard = UdpSocket::open({.bind = {{}, holder->local().port}});
  ASSERT_FALSE(wildcard);
  EXPECT_EQ(wildcard.error().code, Errc::kPortBusy);
}

// Creates a link on which ARP fails, so packets occupy the send buffer for about 20 ms. Loopback
// never fills a socket. Returns false if unsupported.
bool make_blackhole_link() {
  return std::system(
             "ip link add v0 type veth peer name v1 && ip addr add 10.9.0.1/24 dev v0 && "
             "ip link set v0 up && ip link set v1 up && "
             "echo 1 > /proc/sys/net/ipv4/neigh/v0/mcast_solicit && "
             "echo 20 > /proc/sys/net/ipv4/neigh/v0/retrans_time_ms") == 0;
}

// Datagrams that all sockets of this namespace have sent.
std::string datagrams_sent() {
  std::ifstream in("/proc/thread-self/net/snmp");
  std::string word;
  for (int udp = 0; udp < 2 && in >> word;) udp += word == "Udp:" ? 1 : 0;  // names, then numbers
  for (int field = 0; field < 4; ++field) in >> word;  // OutDatagrams is the fourth
  return word;
}

// Drains the batch and returns how often the socket would have blocked.
int send_all(UdpSocket& socket, SendBatch& batch) {
  int full = 0;
  while (!batch.empty()) {
    const std::size_t waiting = batch.pending().size();
    const SendReport report = socket.send(batch);
    EXPECT_TRUE(report.failures.empty());
    EXPECT_EQ(batch.pending().size(), waiting - report.messages);
    if (!report.would_block) continue;
    ++full;
    pollfd ready{socket.fd(), POLLOUT, 0};
    if (::poll(&ready, 1, kSocketTimeoutMs) != 1) break;
  }
  return full;
}

TEST(UdpSocket, RetainsUnsentMessagesOnWouldBlock) {
  IN_NAMESPACE({
    if (!make_blackhole_link()) GTEST_SKIP() << "cannot create a veth pair";
    const auto socket = open_at("10.9.0.1:0", {.buffer_bytes = 4096});
    SendBatch batch(16);
    const ByteVector bytes = pattern(1000);
    while (batch.add({.to = {Address::v4(10, 9, 0, 2), 9}, .bytes = bytes})) {
    }
    EXPECT_GT(send_all(*socket, batch), 0);
    EXPECT_TRUE(batch.empty());
    EXPECT_FALSE(batch.full());
    EXPECT_EQ(datagrams_sent(), "16");
  });
}

TEST(UdpSocket, ResumesMidMessageAfterWouldBlock) {
  IN_NAMESPACE({
    if (!make_blackhole_link()) GTEST_SKIP() << "cannot create a veth pair";
    const auto socket = open_at("10.9.0.1:0", {.buffer_bytes = 4096});
    socket->disable_gso();
    SendBatch batch(2);
    const ByteVector bytes = pattern(1000 * 9 + 1);
    const Endpoint to{Address::v4(10, 9, 0, 2), 9};
    batch.add({.to = to, .bytes = bytes, .segment_size = 1000});
    batch.add({.to = to, .bytes = std::span(bytes).first(5)});
    EXPECT_GT(send_all(*socket, batch), 0);
    EXPECT_EQ(datagrams_sent(), "11");
  });
}

// With IP_PMTUDISC_PROBE only the device MTU is enforced; see ip(7).
TEST(UdpSocket, ReportsSegmentsAboveMtuOnce) {
  IN_NAMESPACE({
    if (!make_blackhole_link()) GTEST_SKIP() << "cannot create a veth pair";
    const auto socket = open_at("10.9.0.1:0");
    SendBatch batch(2);
    const ByteVector bytes = pattern(1480 * 3 + 7);
    const Endpoint to{Address::v4(10, 9, 0, 2), 9};
    batch.add({.to = to, .bytes = bytes, .segment_size = 1480});  // 8 bytes too many
    batch.add({.to = to, .bytes = bytes, .segment_size = 1400});
    const SendReport report = socket->send(batch);
    EXPECT_EQ(report.messages, 2u);
    EXPECT_EQ(report.failures.size(), 1u);
    for (const SendFailure& f : report.failures) {
      EXPECT_EQ(f.reason, SendError::kTooBig);
      EXPECT_EQ(f.datagram_bytes, 1480u);
      EXPECT_EQ(f.to, to);
    }
    EXPECT_TRUE(socket->gso()) << "EMSGSIZE must not disable GSO";
  });
}

// Simulates kernels before 6.11, which reject GSO on devices without checksum offload.
TEST(UdpSocket, GsoFailureFallsBackWithoutLoss) {
  const auto a = open_at("[::]:0");
  const auto b = open_at("[::]:0", {.gro = false});
  const Endpoint to{Address::v4(127, 0, 0, 1), b->local().port};
  const ByteVector bytes = pattern(1000 * 4);
  SendBatch batch(3);
  batch.add({.to = to, .bytes = std::span(bytes).first(7)});
  batch.add({.to = to, .bytes = bytes, .segment_size = 1000});
  batch.add({.to = to, .bytes = bytes, .segment_size = 2000});
  simulate_gso_failure = true;
  const SendReport report = a->send(batch);
  simulate_gso_failure = false;
  EXPECT_EQ(report.messages, 3u);
  EXPECT_TRUE(report.failures.empty());
  EXPECT_FALSE(a->gso());
  const ReceivedMessages in = receive(*b, 7);
  std::vector<std::size_t> sizes;
  for (const Received& r : in.messages) sizes.push_back(r.bytes.size());
  EXPECT_EQ(sizes, (std::vector<std::size_t>{7, 1000, 1000, 1000, 1000, 2000, 2000}));
}

TEST(UdpSocket, SendAndReceiveDoNotAllocate) {
  const auto a = open_at("[::]:0");
  const auto b = open_at("[::]:0");
  const Endpoint to{Address::v4(127, 0, 0, 1), b->local().port};
  SendBatch out(8);
  ReceiveBatch in(8);
  const ByteVector bytes = pattern(10'000);
  std::size_t datagrams = 0;
  const std::size_t before = allocations();
  for (int round = 0; round < 100; ++round) {
    for (int i = 0; i < 8; ++i) out.add({.to = to, .bytes = bytes, .segment_size = 1200});
    a->send(out);
    for (const Received& r : b->receive(in)) datagrams += count_datagrams(r);
  }
  EXPECT_EQ(allocations(), before);
  EXPECT_GT(datagrams, 1000u);
}

TEST(PortOwner, FindsOwnerOnlyWhileBound) {
  Endpoint free;
  {
    const auto socket = open_at("127.0.0.1:0");
    free = socket->local();
    const auto owner = port_owner(Transport::kUdp, free);
    ASSERT_TRUE(owner);
    EXPECT_EQ(owner->pid, ::getpid());
    char name[16] = {};  // not "io_test" under an emulator
    ASSERT_EQ(::prctl(PR_GET_NAME, name), 0);
    EXPECT_EQ(owner->program, name);
    EXPECT_FALSE(port_owner(Transport::kUdp, {Address::v4(127, 0, 0, 99), free.port}));
    EXPECT_TRUE(port_owner(Transport::kUdp, {{}, free.port}));
  }
  EXPECT_FALSE(port_owner(Transport::kUdp, free));
}

TEST(UdpSocket, QueuesDoNotShareAPortInUse) {
  const auto first = open_at("127.0.0.1:0", {.queues = 2});
  EXPECT_EQ(first->queue(1).local(), first->local());
  const auto second = UdpSocket::open({.bind = first->local(), .queues = 2});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, Errc::kPortBusy);
}

TEST(UdpSocket, QueuesLoseNothingToAnotherSocketWithReusePort) {
  constexpr std::size_t kSenders = 64;
  for (const char* local : {"[::]:0", "127.0.0.1:0"}) {
    const auto socket = open_at(local, {.queues = 2});
    const std::uint16_t port = socket->local().port;
    std::vector<Fd> others;
    for (const Address& address : {Address{}, Address::v4(0), Address::v4(127, 0, 0, 1)}) {
      const sa_family_t family = address.is_v4() ? AF_INET : AF_INET6;
      const int fd = others.emplace_back(::socket(family, SOCK_DGRAM, 0)).get();
      const int on = 1;
      ::setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
      SocketAddress name{};
      (void)::bind(fd, &name.any, to_socket_address({address, port}, family, name));
    }
    for (std::size_t i = 0; i < kSenders; ++i) {
      SendBatch batch(1);
      batch.add({.to = {Address::v4(127, 0, 0, 1), port}, .bytes = bytes_of("hello")});
      open_at("127.0.0.1:0")->send(batch);
    }
    ReceiveBatch batch(1);
    std::size_t first = 0, second = 0;
    for (int ms = 0; ms < kSocketTimeoutMs && first + second < kSenders; ++ms) {
      first += socket->receive(batch).size();
      second += socket->queue(1).receive(batch).size();
      ::poll(nullptr, 0, 1);
    }
    EXPECT_EQ(first + second, kSenders) << local;
    EXPECT_TRUE(first > 0 && second > 0) << local;
  }
}

TEST(UdpSocket, OpensWithFewerQueuesIfTheKernelRejectsMore) {
  const int next_fd = open_at("127.0.0.1:0")->fd();
  rlimit original{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &original), 0);
  const rlimit one_more{static_cast<rlim_t>(next_fd) + 1, original.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &one_more), 0);
  const auto socket = UdpSocket::open({.bind = {Address::v4(127, 0, 0, 1), 0}, .queues = 4});
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &original), 0);
  ASSERT_TRUE(socket);
  EXPECT_EQ((*socket)->queues(), 1u);
}

TEST(UdpSocket, CountsDropsOfAllQueues) {
  constexpr std::size_t kSenders = 200;
  const auto socket = open_at("127.0.0.1:0", {.receive_buffer_bytes = 1, .queues = 2});
  for (std::size_t i = 0; i < kSenders; ++i) {
    SendBatch batch(1);
    batch.add({.to = socket->local(), .bytes = bytes_of("hello")});
    open_at("127.0.0.1:0")->send(batch);
  }
  ReceiveBatch batch(1);
  std::size_t received = 0;
  for (int ms = 0; ms < kSocketTimeoutMs && received + socket->drops() < kSenders; ++ms) {
    received += socket->receive(batch).size() + socket->queue(1).receive(batch).size();
    ::poll(nullptr, 0, 1);
  }
  EXPECT_EQ(received + socket->drops(), kSenders);
  EXPECT_GT(socket->queue(1).drops(), 0u);
}

// Needed to run several nodes on one host.
TEST(UdpSocket, BindsSamePortOnDifferentAddresses) {
  const auto one = open_at("127.0.0.1:0");
  const auto two = UdpSocket::open({.bind = {Address::v4(127, 0, 0, 2), one->local().port}});
  EXPECT_TRUE(two);
}

TEST(UdpSocket, NonLocalAddressIsConfigError) {
  const auto socket = UdpSocket::open({.bind = *Endpoint::parse("203.0.113.7:0")});
  ASSERT_FALSE(socket);
  EXPECT_EQ(socket.error().code, Errc::kConfigValue);
}

// The error also fails the socket's next system call, which must not cost an unrelated datagram.
TEST(UdpSocketErrors, ReportsPortUnreachableAndKeepsSending) {
  const Address loopback = Address::v4(127, 0, 0, 1);
  const auto socket = UdpSocket::open({.icmp_errors = true}).value();
  const auto other = UdpSocket::open({.bind = {loopback, 0}}).value();
  const Endpoint closed = UdpSocket::open({.bind = {loopback, 0}}).value()->local();
  SendBatch out(2);
  out.add({.to = closed, .bytes = bytes_of("lost")});
  out.add({.to = other->local(), .bytes = bytes_of("kept")});
  EXPECT_TRUE(socket->send(out).failures.empty());
  ASSERT_TRUE(wait_readable(other->fd(), 5s));
  ASSERT_TRUE(wait_readable(socket->fd(), 5s));
  std::vector<std::pair<Endpoint, std::string>> errors;
  socket->read_errors([&](const Endpoint& to, ConstBytes quote) {
    errors.emplace_back(to, as_string_view(quote));
  });
  EXPECT_EQ(errors, (decltype(errors){{closed, "lost"}}));
  EXPECT_FALSE(wait_readable(socket->fd(), 0s));
}

}  // namespace
}  // namespace ginnel::io

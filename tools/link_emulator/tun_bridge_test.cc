// Compares real packets between two namespaces with the model in virtual time. System load can only
// delay packets, so it does not affect the result.
#include "tools/link_emulator/tun_bridge.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <sys/socket.h>

#include "io/clock.h"
#include "io/linux/test_namespace.h"

namespace ginnel::emulator {
namespace {

constexpr std::uint16_t kPort = 4000;
constexpr int kPackets = 5000;
constexpr int kBatchSize = 10;  // well within the socket buffer
constexpr auto kStallTimeout = 30s;
constexpr std::size_t kHeaderBytes = 28;  // IPv4 and UDP

struct End {
  std::unique_ptr<io::Tun> tun;
  io::Fd socket;  // it keeps the namespace alive
};

sockaddr_in address_of(std::uint8_t last) {
  sockaddr_in out{};
  out.sin_family = AF_INET;
  out.sin_port = htons(kPort);
  out.sin_addr.s_addr = htonl(0x0a630000U | last);  // 10.99.0.0/24
  return out;
}

// Moves this thread into a new namespace and creates an endpoint there.
End make_end(std::uint8_t last, bool offloads = false) {
  EXPECT_EQ(::unshare(CLONE_NEWNET), 0);
  auto tun = open_tun({.address = Address::v4(10, 99, 0, last), .length = 120}, "wan", offloads);
  EXPECT_TRUE(tun) << tun.error().text;
  io::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const sockaddr_in local = address_of(last);
  EXPECT_EQ(::bind(socket.get(), reinterpret_cast<const sockaddr*>(&local), sizeof local), 0);
  return {*std::move(tun), std::move(socket)};
}

struct Datagram {
  int number;
  Instant sent;
};

void send(const End& end, std::uint8_t to, int number) {
  const Datagram datagram{number, io::now()};
  const sockaddr_in target = address_of(to);
  EXPECT_EQ(::sendto(end.socket.get(), &datagram, sizeof datagram, 0,
                     reinterpret_cast<const sockaddr*>(&target), sizeof target),
            static_cast<ssize_t>(sizeof datagram));
}

// Collects received sequence numbers and checks the minimum delay.
void receive(const End& end, Nanoseconds delay, std::vector<int>& numbers) {
  Datagram datagram{};
  while (::recv(end.socket.get(), &datagram, sizeof datagram, 0) > 0) {
    EXPECT_GE(io::now() - datagram.sent, delay) << datagram.number;
    numbers.push_back(datagram.number);
  }
}

TEST(TunBridge, LossAndDuplicationMatchModel) {
  IN_NAMESPACE({
    Settings settings;
    ASSERT_TRUE(settings.set("delay=3 loss=3 burst=0.5:20 duplicate=1"));
    LinkModel model(settings, Rng::from_seed(7));
    std::vector<int> expected;
    for (int i = 0; i < kPackets; ++i) {
      const int copies = model.submit({i}, kHeaderBytes + sizeof(Datagram)).copies;
      for (int copy = 0; copy < copies; ++copy) expected.push_back(i);
    }

    End near = make_end(1);
    End far = make_end(2);
    TunBridge bridge(
        {std::move(near.tun), std::move(far.tun)},
        {LinkModel(settings, Rng::from_seed(7)), LinkModel(settings, Rng::from_seed(8))});
    std::vector<int> received;
    Instant last = io::now();
    for (int i = 0;
         io::now() < last + kStallTimeout && (i < kPackets || received.size() < expected.size());
         ++i) {
      if (i < kPackets) send(near, 2, i);
      if (i < kPackets && i % kBatchSize != 0) continue;
      bridge.run(io::now() + 200us, -1);
      const std::size_t before = received.size();
      receive(far, settings.delay, received);
      if (received.size() > before) last = io::now();
    }
    EXPECT_EQ(received, expected);
    const Counts counts = bridge.direction(0).take_counts();
    EXPECT_EQ(counts.offered, static_cast<std::uint64_t>(kPackets));
    EXPECT_EQ(bridge.take_faults().dropped, 0U);
  });
}

// Sends kBatchSize datagrams, numbered from `first`, with one call.
void send_batch(const End& end, std::uint8_t to, int first) {
  const int segment_bytes = sizeof(Datagram);
  EXPECT_EQ(
      ::setsockopt(end.socket.get(), SOL_UDP, UDP_SEGMENT, &segment_bytes, sizeof segment_bytes),
      0);
  std::array<Datagram, kBatchSize> batch{};
  for (Datagram& datagram : batch) datagram = {first++, io::now()};
  const sockaddr_in target = address_of(to);
  EXPECT_EQ(::sendto(end.socket.get(), batch.data(), sizeof batch, 0,
                     reinterpret_cast<const sockaddr*>(&target), sizeof target),
            static_cast<ssize_t>(sizeof batch));
}

TEST(TunBridge, BatchesAreSplitOnlyWhereSegmentsAreLost) {
  IN_NAMESPACE({
    Settings settings;
    ASSERT_TRUE(settings.set("delay=1 loss=5"));
    End near = make_end(1, true);
    End far = make_end(2, true);
    if (!near.tun->offloads().udp) return;  // before Linux 6.2, the kernel splits them
    TunBridge bridge(
        {std::move(near.tun), std::move(far.tun)},
        {LinkModel(settings, Rng::from_seed(7)), LinkModel(settings, Rng::from_seed(8))});

    LinkModel model(settings, Rng::from_seed(7));
    std::vector<int> expected;
    std::vector<int> received;
    std::uint64_t runs = 0;  // of consecutive segments that survive
    constexpr int kBatches = 100;
    for (int first = 0; first < kBatches * kBatchSize; first += kBatchSize) {
      for (int i = first; i < first + kBatchSize; ++i) {
        if (model.submit({i}, kHeaderBytes + sizeof(Datagram)).copies == 0) continue;
        if (i == first || expected.empty() || expected.back() != i - 1) ++runs;
        expected.push_back(i);
      }
      send_batch(near, 2, first);
      const Instant deadline = io::now() + kStallTimeout;
      while (received.size() < expected.size() && io::now() < deadline) {
        bridge.run(io::now() + 200us, -1);
        receive(far, settings.delay, received);
      }
    }
    EXPECT_EQ(received, expected);
    const TunBridge::Calls calls = bridge.take_calls(0);
    EXPECT_EQ(calls.reads, static_cast<std::uint64_t>(kBatches));
    EXPECT_EQ(calls.writes, runs);
    EXPECT_EQ(bridge.take_faults().dropped, 0U);
  });
}

}  // namespace
}  // namespace ginnel::emulator

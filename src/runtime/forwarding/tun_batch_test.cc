// Uses a real device in a network namespace of its own.
#include "runtime/forwarding/tun_batch.h"

#include <gtest/gtest.h>
#include <poll.h>

#include "dataplane/testing/packets.h"
#include "io/linux/test_namespace.h"
#include "io/udp_socket.h"

namespace ginnel::forwarding {
namespace {

void send_and_receive(std::size_t count) {
  const Address own = Address::v4(10, 66, 0, 1);
  const auto tun = io::Tun::open({}).value();
  ASSERT_TRUE(tun->configure(*io::Netlink::open().value(),
                             {.addresses = {{.address = own, .length = 112}}}));
  const auto socket = io::UdpSocket::open({.bind = {own, 443}}).value();
  dataplane::testing::PacketSpec spec{
      .tcp = false, .source = Address::v4(10, 66, 0, 2), .destination = own, .payload = 10};
  TunBatch batch(*tun);
  batch.add(ByteVector(3));
  for (std::size_t i = 0; i < count; ++i) {
    spec.fill = static_cast<std::uint8_t>(i);
    batch.add(dataplane::testing::make_packet(spec));
  }
  batch.flush();
  EXPECT_EQ(batch.tun_write_drops(), 1u);

  io::ReceiveBatch in(16);
  for (std::size_t received = 0; received < count;) {
    pollfd ready{socket->fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&ready, 1, 10'000), 1) << received;
    for (const io::Received& entry : socket->receive(in))
      entry.for_each_datagram(
          [&](Bytes bytes) { EXPECT_EQ(bytes[0], static_cast<std::byte>(received++)); });
  }
}

TEST(TunBatch, PreservesOrderBeyondCapacity) {
  IN_NAMESPACE({ send_and_receive(dataplane::Coalescer::kPacketsMax + 10); });
}

}  // namespace
}  // namespace ginnel::forwarding

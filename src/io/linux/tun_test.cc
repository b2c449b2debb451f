// These tests use a real TUN device in a private network namespace.
#include "io/linux/tun.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

#include "base/reader.h"
#include "base/writer.h"
#include "io/linux/test_namespace.h"
#include "io/udp_socket.h"

namespace ginnel::io {
namespace {

constexpr int kDeviceTimeoutMs = 5000;
// Copied from linux/virtio_net.h, which does not compile as C++ (it has a member named `class`).
struct VnetHeader {
  std::uint8_t flags = 0;
  std::uint8_t gso_type = 0;
  std::uint16_t hdr_len = 0;
  std::uint16_t gso_size = 0;
  std::uint16_t csum_start = 0;
  std::uint16_t csum_offset = 0;
};
static_assert(sizeof(VnetHeader) == kVnetHeaderBytes);
constexpr std::uint8_t kNeedsChecksum = 1;  // VIRTIO_NET_HDR_F_NEEDS_CSUM
constexpr std::uint8_t kGsoNone = 0;
constexpr std::uint8_t kGsoUdpL4 = 5;  // Linux 6.2
constexpr std::size_t kIpBytes = 20;
constexpr std::size_t kUdpBytes = 8;
const Address kLocal = Address::v4(10, 66, 0, 1);
const Address kPeer = Address::v4(10, 66, 0, 2);

bool becomes_readable(int fd) {
  pollfd ready{fd, POLLIN, 0};
  return ::poll(&ready, 1, kDeviceTimeoutMs) == 1;
}

struct TunFixture {
  std::unique_ptr<Netlink> netlink;
  std::unique_ptr<Tun> tun;
};

// A device with 10.66.0.1/16 and fd66::1/64, up.
TunFixture make_fixture(TunOptions options = {}) {
  TunFixture out{std::move(Netlink::open().value()), nullptr};
  auto tun = Tun::open(options);
  EXPECT_TRUE(tun) << tun.error().text;
  out.tun = *std::move(tun);
  const auto result = out.tun->configure(
      *out.netlink, {.mtu_bytes = 1392,
                     .addresses = {{.address = kLocal, .length = 112},
                                   {.address = *Address::parse("fd66::1"), .length = 64}},
                     .routes = {{.target = *Prefix::parse("10.77.0.0/16")}}});
  EXPECT_TRUE(result) << result.error().text;
  return out;
}

TunStatus read_status(const Tun& tun) {
  ByteVector buffer(kTunBufferBytes);
  return tun.read(buffer).status;
}

// Returns the next IPv4 packet with its vnet header.
ByteVector read_packet(const Tun& tun) {
  ByteVector buffer(kTunBufferBytes);
  while (becomes_readable(tun.fd())) {
    const TunResult r = tun.read(buffer);
    const bool v4 = r.status == TunStatus::kOk && (buffer[kVnetHeaderBytes] >> 4) == std::byte{4};
    if (v4) return {buffer.begin(), buffer.begin() + static_cast<std::ptrdiff_t>(r.size)};
  }
  return {};
}

VnetHeader read_vnet_header(ConstBytes packet) {
  VnetHeader header{};
  std::memcpy(&header, packet.data(), sizeof header);
  return header;
}

std::uint16_t ones_sum(ConstBytes bytes, std::uint32_t sum = 0) {
  Reader r(bytes);
  while (r.remaining() >= 2) sum += r.u16be();
  if (r.remaining() == 1) sum += std::uint32_t{r.u8()} << 8;
  while (sum >> 16 != 0) sum = (sum & 0xffff) + (sum >> 16);
  return static_cast<std::uint16_t>(sum);
}

// IPv4 + UDP headers from the peer to us; the UDP checksum field holds the pseudo-header's sum, as
// VIRTIO_NET_HDR_F_NEEDS_CSUM wants it.
ByteVector udp_headers(std::uint16_t port, std::size_t payload) {
  ByteVector out(kIpBytes + kUdpBytes);
  const auto udp_length = static_cast<std::uint16_t>(kUdpBytes + payload);
  Writer(out)
      .u8(0x45)
      .u8(0)
      .u16be(static_cast<std::uint16_t>(kIpBytes + udp_length))
      .u32be(0x4000)
      .u8(64)
      .u8(17)
      .u16be(0)
      .put(kPeer.wire())
      .put(kLocal.wire())
      .u16be(7777)
      .u16be(port)
      .u16be(udp_length)
      .u16be(ones_sum(kLocal.wire(), ones_sum(kPeer.wire(), 17u + udp_length)));
  const auto checksum = static_cast<std::uint16_t>(~ones_sum(std::span(out).first(kIpBytes)));
  out[10] = static_cast<std::byte>(checksum >> 8);
  out[11] = static_cast<std::byte>(checksum);
  return out;
}

VnetHeader needs_checksum() {
  VnetHeader header{};
  header.flags = kNeedsChecksum;
  header.hdr_len = kIpBytes + kUdpBytes;
  header.csum_start = kIpBytes;
  header.csum_offset = 6;
  return header;
}

#define WITH_TUN(...)                                                                            \
  do {                                                                                           \
    if (::access("/dev/net/tun", R_OK | W_OK) != 0) GTEST_SKIP() << "no access to /dev/net/tun"; \
    IN_NAMESPACE(__VA_ARGS__);                                                                   \
  } while (false)

TEST(Tun, ConfigureSetsAddressesRoutesAndMtu) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    EXPECT_EQ(fixture.tun->name(), "ginnel0");
    EXPECT_TRUE(fixture.tun->offloads().tcp);
    const auto interfaces = fixture.netlink->interfaces();
    for (const Interface& i : interfaces.value()) {
      if (i.index != fixture.tun->index()) continue;
      EXPECT_EQ(i.name, "ginnel0");
      EXPECT_EQ(i.mtu_bytes, 1392u);
      EXPECT_TRUE(i.up);
      EXPECT_TRUE(i.point_to_point);
      EXPECT_TRUE(i.tunnel);
    }
    const auto addresses = fixture.netlink->addresses();
    std::vector<std::string> assigned;
    for (const InterfaceAddress& a : addresses.value()) {
      if (a.index == fixture.tun->index()) assigned.push_back(a.address.text());
    }
    // No link-local address is assigned.
    EXPECT_EQ(assigned, (std::vector<std::string>{"10.66.0.1", "fd66::1"}));
    const auto conflict = find_range_conflict(*Prefix::parse("10.77.0.0/16"), interfaces.value(),
                                              addresses.value(), fixture.netlink->routes().value());
    ASSERT_TRUE(conflict);
    EXPECT_EQ(conflict->interface, "ginnel0");
    EXPECT_EQ(conflict->range.text(), "10.77.0.0/16");
    EXPECT_EQ(fixture.netlink->egress_interface(*Address::parse("10.77.3.4")),
              fixture.tun->index());
    EXPECT_FALSE(fixture.netlink->egress_interface(*Address::parse("192.0.2.1")));
  });
}

TEST(Tun, ReadsPacketWithVnetHeader) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    const auto socket = std::move(UdpSocket::open({.bind = {kLocal, 0}}).value());
    SendBatch batch(1);
    const ByteVector payload(100, std::byte{0x5a});
    batch.add({.to = {kPeer, 9}, .bytes = payload});
    EXPECT_EQ(socket->send(batch).messages, 1u);
    const ByteVector packet = read_packet(*fixture.tun);
    ASSERT_EQ(packet.size(), kVnetHeaderBytes + kIpBytes + kUdpBytes + 100);
    EXPECT_EQ(read_vnet_header(packet).gso_type, kGsoNone);
    EXPECT_TRUE(equal(std::span(packet).subspan(kVnetHeaderBytes + 16, 4), kPeer.wire()));
    EXPECT_EQ(read_status(*fixture.tun), TunStatus::kWouldBlock);
  });
}

TEST(Tun, ReadsSegmentedSendAsOneGsoPacket) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    if (!fixture.tun->offloads().udp) GTEST_SKIP() << "no USO before Linux 6.2";
    const auto socket = std::move(UdpSocket::open({.bind = {kLocal, 0}}).value());
    SendBatch batch(1);
    const ByteVector payload(1000 * 30, std::byte{0x5a});
    batch.add({.to = {kPeer, 9}, .bytes = payload, .segment_size = 1000});
    EXPECT_EQ(socket->send(batch).messages, 1u);
    const ByteVector packet = read_packet(*fixture.tun);
    ASSERT_EQ(packet.size(), kVnetHeaderBytes + kIpBytes + kUdpBytes + payload.size());
    EXPECT_EQ(read_vnet_header(packet).gso_type, kGsoUdpL4);
    EXPECT_EQ(read_vnet_header(packet).gso_size, 1000);
  });
}

TEST(Tun, GatherWriteReachesSocket) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    const auto socket = std::move(UdpSocket::open({.bind = {kLocal, 0}}).value());
    const VnetHeader vnet = needs_checksum();
    const ByteVector headers = udp_headers(socket->local().port, 7);
    const std::array<ConstBytes, 3> parts{std::as_bytes(std::span(&vnet, 1)), headers,
                                          bytes_of("payload")};
    const TunResult r = fixture.tun->write(parts);
    EXPECT_EQ(r.status, TunStatus::kOk);
    EXPECT_EQ(r.size, kVnetHeaderBytes + kIpBytes + kUdpBytes + 7);
    ASSERT_TRUE(becomes_readable(socket->fd()));
    ReceiveBatch batch(1);
    const auto in = socket->receive(batch);
    ASSERT_EQ(in.size(), 1u);
    EXPECT_EQ(as_string_view(in[0].bytes), "payload");
    EXPECT_EQ(in[0].from, (Endpoint{kPeer, 7777}));
    EXPECT_EQ(in[0].local, kLocal);
  });
}

TEST(Tun, GsoWriteIsSegmented) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    if (!fixture.tun->offloads().udp) GTEST_SKIP() << "no USO before Linux 6.2";
    const auto socket = std::move(UdpSocket::open({.bind = {kLocal, 0}, .gro = false}).value());
    VnetHeader vnet = needs_checksum();
    vnet.gso_type = kGsoUdpL4;
    vnet.gso_size = 1000;
    const ByteVector payload(1000 * 20 + 5, std::byte{0x5a});
    const ByteVector headers = udp_headers(socket->local().port, payload.size());
    const std::array<ConstBytes, 3> parts{std::as_bytes(std::span(&vnet, 1)), headers, payload};
    EXPECT_EQ(fixture.tun->write(parts).status, TunStatus::kOk);
    ReceiveBatch batch(32);
    std::vector<std::size_t> sizes;
    while (sizes.size() < 21 && becomes_readable(socket->fd())) {
      for (const Received& r : socket->receive(batch)) sizes.push_back(r.bytes.size());
    }
    ASSERT_EQ(sizes.size(), 21u);
    EXPECT_EQ(sizes.front(), 1000u);
    EXPECT_EQ(sizes.back(), 5u);
  });
}

TEST(Tun, SurvivesMalformedPacket) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    const ByteVector junk(kVnetHeaderBytes + 4, std::byte{0xff});
    const std::array<ConstBytes, 1> parts{ConstBytes(junk)};
    EXPECT_EQ(fixture.tun->write(parts).status, TunStatus::kRejected);
    EXPECT_EQ(read_status(*fixture.tun), TunStatus::kWouldBlock);
  });
}

TEST(Tun, RejectsNameInUseWithHint) {
  WITH_TUN({
    const TunFixture fixture = make_fixture({.name = "mesh0"});
    EXPECT_EQ(fixture.tun->name(), "mesh0");
    const auto second = Tun::open({.name = "mesh0"});
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code, Errc::kNoTun);
    EXPECT_FALSE(second.error().hint.empty());
    const auto loopback = Tun::open({.name = "lo"});
    ASSERT_FALSE(loopback);
    EXPECT_EQ(loopback.error().code, Errc::kNoTun);
    EXPECT_FALSE(Tun::open({.name = "a-name-that-is-too-long"}));
  });
}

TEST(Tun, DefaultNamesDoNotCollide) {
  WITH_TUN({
    const TunFixture one = make_fixture();
    const auto two = Tun::open({});
    ASSERT_TRUE(two);
    EXPECT_EQ((*two)->name(), "ginnel1");
  });
}

TEST(Tun, MultiQueueDeviceHasAnOwner) {
  WITH_TUN({
    const TunFixture fixture = make_fixture({.queues = 2});
    EXPECT_EQ(fixture.netlink->tun_users(fixture.tun->index()).owner, ::geteuid());
  });
}

TEST(Tun, DetectsAForeignQueueEvenIfDisabled) {
  WITH_TUN({
    const TunFixture fixture = make_fixture({.queues = 2});
    EXPECT_TRUE(fixture.tun->make_exclusive());
    const Fd intruder(::open("/dev/net/tun", O_RDWR | O_CLOEXEC));
    ifreq request{};
    fixture.tun->name().copy(request.ifr_name, IFNAMSIZ - 1);
    request.ifr_flags = IFF_TUN | IFF_MULTI_QUEUE;
    ASSERT_EQ(::ioctl(intruder.get(), TUNSETIFF, &request), 0);
    EXPECT_FALSE(fixture.tun->make_exclusive());
    request.ifr_flags = IFF_DETACH_QUEUE;
    ASSERT_EQ(::ioctl(intruder.get(), TUNSETQUEUE, &request), 0);
    EXPECT_FALSE(fixture.tun->make_exclusive());
  });
}

TEST(Tun, QueuesShareADeviceThatNobodyElseJoins) {
  WITH_TUN({
    const TunFixture fixture = make_fixture({.queues = 3});
    ASSERT_EQ(fixture.tun->queues(), 3u);
    EXPECT_NE(fixture.tun->queue(2).fd(), fixture.tun->fd());
    EXPECT_EQ(fixture.tun->queue(2).index(), fixture.tun->index());
    EXPECT_FALSE(Tun::open({.name = fixture.tun->name(), .queues = 3}));
  });
}

TEST(Tun, ConfigureSkipsIpv6WhenDisabled) {
  WITH_TUN({
    const auto netlink = std::move(Netlink::open().value());
    const auto tun = std::move(Tun::open({}).value());
    // /proc/sys/net shows the namespace of the thread that opens it.
    const Fd sysctl_fd(::open(("/proc/sys/net/ipv6/conf/" + tun->name() + "/disable_ipv6").c_str(),
                              O_WRONLY | O_CLOEXEC));
    ASSERT_TRUE(sysctl_fd);
    ASSERT_EQ(::write(sysctl_fd.get(), "1", 1), 1);
    EXPECT_FALSE(has_ipv6(tun->name()));
    const auto result = tun->configure(
        *netlink, {.addresses = {{.address = kLocal, .length = 112},
                                 {.address = *Address::parse("fd66::1"), .length = 64}},
                   .routes = {{.target = *Prefix::parse("fd77::/32")}}});
    EXPECT_TRUE(result) << result.error().text;
    EXPECT_EQ(netlink->addresses().value().size(), 1u);
  });
}

TEST(Tun, ReportsDeviceRemoval) {
  WITH_TUN({
    const TunFixture fixture = make_fixture();
    const std::string command = "ip link del " + fixture.tun->name() + " 2>/dev/null";
    if (std::system(command.c_str()) != 0) GTEST_SKIP() << "no iproute2";
    EXPECT_EQ(read_status(*fixture.tun), TunStatus::kDeviceRemoved);
  });
}

}  // namespace
}  // namespace ginnel::io

// End-to-end tests with real TUN devices and sockets in private network namespaces.
#include "runtime/forwarding/forwarding_threads.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <future>
#include <stop_token>
#include <thread>

#include "crypto/testing/allocations.h"
#include "dataplane/testing/table_contents.h"
#include "io/clock.h"
#include "io/linux/test_namespace.h"
#include "io/sockets/socket_address.h"

namespace ginnel::forwarding {
namespace {

using dataplane::ForwardingTable;
constexpr int kTimeoutMs = 10'000;
constexpr wireguard::PeerHandle kPeer{1};
const Address kLoopback = Address::v4(127, 0, 0, 1);

Address overlay(int node, bool v4) {
  return v4 ? Address::v4(10, 66, 0, static_cast<std::uint8_t>(node + 1))
            : *Address::parse("fd66::" + std::to_string(node + 1));
}

// The key pairs for the two ends of a session.
std::array<std::unique_ptr<wireguard::KeyPair>, 2> make_pairs(std::uint32_t generation = 0) {
  Rng rng = Rng::from_seed(generation + 1);
  const auto a = crypto::SymmetricKey::generate(rng);
  const auto b = crypto::SymmetricKey::generate(rng);
  std::array<std::unique_ptr<wireguard::KeyPair>, 2> out;
  for (std::uint32_t i = 0; i < 2; ++i) {
    const wireguard::TransportKeys keys{i == 0 ? a.clone() : b.clone(),
                                        i == 0 ? b.clone() : a.clone()};
    out[i] = std::make_unique<wireguard::KeyPair>(
        keys,
        wireguard::KeyPair::Init{.peer = kPeer,
                                 .local_index = wireguard::ReceiverIndex(generation * 2 + i),
                                 .remote_index = wireguard::ReceiverIndex(generation * 2 + 1 - i),
                                 .is_initiator = i == 0,
                                 .created = io::now(),
                                 .reject_after_time = 180s,
                                 .reject_after_messages = ~std::uint64_t{0} - 8192,
                                 .activity = std::make_shared<wireguard::Activity>()});
  }
  return out;
}

struct Side {
  std::unique_ptr<io::UdpSocket> socket;
  std::unique_ptr<io::Tun> tun;
  std::unique_ptr<ForwardingThreads> threads;
  std::vector<ControlItem> items;
  std::deque<ByteVector> item_bytes;

  void poll(int timeout_ms) {
    pollfd ready{threads->control_queue().fd(), POLLIN, 0};
    if (::poll(&ready, 1, timeout_ms) != 1) return;
    while (take_batch()) {
    }
  }
  bool take_batch() {
    const auto batch = threads->control_queue().take();
    for (const ControlItem* item : batch)
      items.emplace_back(*item).event.bytes = item_bytes.emplace_back(to_vector(item->bytes()));
    return !batch.empty();
  }
  template <class Predicate>
  ControlItem* wait_until(Predicate&& matches) {
    const Instant end = io::now() + std::chrono::milliseconds(kTimeoutMs);
    do {
      for (ControlItem& item : items) {
        if (matches(item)) return &item;
      }
      poll(kTimeoutMs);
    } while (io::now() < end);
    return nullptr;
  }
  ControlItem* wait_for(ControlItem::Kind kind) {
    return wait_until([kind](const ControlItem& item) { return item.kind == kind; });
  }
  std::optional<dataplane::RxEvent> wait_for(dataplane::RxEvent::Kind kind) {
    ControlItem* const item = wait_until([kind](const ControlItem& entry) {
      return entry.kind == ControlItem::Kind::kReceived && entry.event.kind == kind;
    });
    return item ? std::optional(item->event) : std::nullopt;
  }
};

std::unique_ptr<ForwardingTable> make_table(int node, wireguard::KeyPair* pair, const Endpoint& to,
                                            std::size_t mtu_bytes = 1392) {
  dataplane::TableContents contents;
  dataplane::Destination destination;
  destination.peer = kPeer;
  destination.key_pair = pair;
  destination.to = to;
  destination.mtu_bytes = mtu_bytes;
  contents.destinations = {destination};
  for (const bool v4 : {true, false}) {
    contents.routes.push_back({Prefix::host(overlay(1 - node, v4)), 0});
    contents.own_addresses.push_back(overlay(node, v4));
  }
  dataplane::Origin origin;
  if (pair != nullptr) {
    origin.key_pair = pair;
    origin.peer = kPeer;
    origin.expected = {kSocket, to};
    origin.ip_allowed = true;
    contents.origins = {origin};
  }
  return std::make_unique<ForwardingTable>(contents.build());
}

// Creates the TUN device in the calling thread's network namespace.
void make_tun(Side& side, int node) {
  auto netlink = std::move(io::Netlink::open().value());
  auto tun = io::Tun::open({.queues = side.socket->queues()});
  ASSERT_TRUE(tun) << tun.error().text;
  side.tun = *std::move(tun);
  const auto done = side.tun->configure(
      *netlink, {.mtu_bytes = 1392,
                 .addresses = {{.address = overlay(node, true), .length = 112},
                               {.address = overlay(node, false), .length = 64}}});
  ASSERT_TRUE(done) << done.error().text;
}

void make_socket(Side& side, bool gso, std::size_t queues = 1) {
  side.socket = std::move(io::UdpSocket::open({.bind = {kLoopback, 0}, .queues = queues}).value());
  if (!gso) side.socket->disable_gso();
}

int tcp_socket(bool v4) { return ::socket(v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0); }
socklen_t make_sockaddr(const Endpoint& endpoint, io::SocketAddress& out) {
  return io::to_socket_address(endpoint, endpoint.address.is_v4() ? AF_INET : AF_INET6, out);
}
std::byte pattern(std::size_t i) { return static_cast<std::byte>(i * 7 + (i >> 11)); }

constexpr std::size_t kStreamBytes = 8 << 20;

// A listener in the network namespace in which it was created. Its thread accepts one stream and
// reads it.
class Server {
 public:
  explicit Server(const Endpoint& endpoint) : listener_(tcp_socket(endpoint.address.is_v4())) {
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr(endpoint, name);
    EXPECT_EQ(::bind(listener_.get(), &name.any, size), 0);
    EXPECT_EQ(::listen(listener_.get(), 1), 0);
    // Fail rather than hang if no client connects.
    const timeval timeout{kTimeoutMs / 1000, 0};
    ::setsockopt(listener_.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    received_ = std::async(std::launch::async, [this] { return serve(); });
  }
  ~Server() { ::shutdown(listener_.get(), SHUT_RDWR); }  // unblocks accept()
  // The number of correct bytes that arrived before the stream ended.
  std::size_t received() { return received_.get(); }

 private:
  std::size_t serve() const {
    const io::Fd stream(::accept(listener_.get(), nullptr, nullptr));
    if (!stream) return 0;
    const timeval timeout{kTimeoutMs / 1000, 0};
    ::setsockopt(stream.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    ByteVector buffer(1 << 16);
    std::size_t verified = 0;
    for (;;) {
      const ssize_t got = ::recv(stream.get(), buffer.data(), buffer.size(), 0);
      if (got <= 0) return verified;
      for (std::size_t i = 0; i < static_cast<std::size_t>(got); ++i, ++verified) {
        if (buffer[i] != pattern(verified)) return verified;
      }
    }
  }

  io::Fd listener_;
  std::future<std::size_t> received_;  // joined before the listener is destroyed
};

void stream_to(
    int node, bool v4, std::uint16_t port,
    const std::function<void(std::size_t)>& sent_so_far = [](std::size_t) {}) {
  const timeval timeout{kTimeoutMs / 1000, 0};
  io::SocketAddress name{};
  const socklen_t size = make_sockaddr({overlay(node, v4), port}, name);
  const io::Fd fd(tcp_socket(v4));
  ::setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  ASSERT_EQ(::connect(fd.get(), &name.any, size), 0) << errno;
  ByteVector bytes(kStreamBytes);
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = pattern(i);
  for (std::size_t at = 0; at < bytes.size();) {
    const std::size_t chunk = std::min<std::size_t>(bytes.size() - at, 1 << 16);
    const ssize_t sent = ::send(fd.get(), bytes.data() + at, chunk, MSG_NOSIGNAL);
    ASSERT_GT(sent, 0) << errno;
    at += static_cast<std::size_t>(sent);
    sent_so_far(at);
  }
}

// A proxy between the two sockets that records the receiver index and counter of each data message.
// Must be created in the sockets' network namespace.
class Tap {
 public:
  using Seen = std::pair<std::uint32_t, std::uint64_t>;  // receiver index, counter

  void start(const std::array<Side, 2>& sides) {
    for (std::size_t i = 0; i < 2; ++i) ends_[i] = sides[i].socket->local();
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }
  // The address to which side `i` sends.
  Endpoint toward(std::size_t i) const { return sockets_[i]->local(); }
  // Ends the tap and returns every data message that it saw, sorted.
  std::vector<Seen> finish() {
    thread_.request_stop();
    thread_.join();
    std::sort(seen_.begin(), seen_.end());
    return std::move(seen_);
  }

 private:
  static std::unique_ptr<io::UdpSocket> make() {
    return std::move(io::UdpSocket::open({.bind = {kLoopback, 0}, .gro = false}).value());
  }
  void run(const std::stop_token& stop) {
    io::ReceiveBatch in(64, 2048);
    io::SendBatch out(64);
    std::array<pollfd, 2> ready{{{sockets_[0]->fd(), POLLIN, 0}, {sockets_[1]->fd(), POLLIN, 0}}};
    while (!stop.stop_requested()) {
      ::poll(ready.data(), ready.size(), 20);
      for (std::size_t i = 0; i < 2; ++i) {
        for (const io::Received& entry : sockets_[i]->receive(in)) {
          const auto header = wireguard::DataHeader::parse(entry.bytes);
          if (header) seen_.emplace_back(header->receiver.value(), header->counter);
          out.add({.to = ends_[1 - i], .bytes = entry.bytes});
        }
        sockets_[1 - i]->send(out);
        out.clear();  // drop if the socket is full
      }
    }
  }

  std::array<std::unique_ptr<io::UdpSocket>, 2> sockets_ = {make(), make()};
  std::array<Endpoint, 2> ends_;
  std::vector<Seen> seen_;
  std::jthread thread_;
};

// Node 0 has a device and two listeners in one network namespace. Node 1 has a device in another
// one, where `body` runs. The sockets of both use the loopback device of the first namespace.
struct World {
  std::array<Side, 2> sides;
  std::unique_ptr<Server> v4;
  std::unique_ptr<Server> v6;
  std::unique_ptr<Tap> tap;  // optional

  // The address to which side `i` sends.
  Endpoint other_end(std::size_t i) const {
    return tap ? tap->toward(i) : sides[1 - i].socket->local();
  }
  // A null pair means no session yet.
  void publish(const std::array<std::unique_ptr<wireguard::KeyPair>, 2>& pairs) {
    for (int i = 0; i < 2; ++i) {
      sides[i].threads->publish(make_table(i, pairs[i].get(), sides[1 - i].socket->local()));
    }
  }
};

constexpr std::uint16_t kPort = 7;

struct WorldOptions {
  bool gso = true;
  std::uint32_t outer_mtu_bytes = 65'536;  // of the path between the two sockets
  bool tap = false;
  std::size_t queues = 1;
};

template <class Body>
std::string in_world(const WorldOptions& options, Body&& body) {
  return io::in_namespace([&] {
    auto netlink = std::move(io::Netlink::open().value());
    const io::LinkChange loopback{.mtu_bytes = options.outer_mtu_bytes, .up = true};
    ASSERT_TRUE(netlink->set_link(io::InterfaceIndex(1), loopback));
    World world;
    for (Side& side : world.sides) make_socket(side, options.gso, options.queues);
    if (options.tap) {
      world.tap = std::make_unique<Tap>();
      world.tap->start(world.sides);
    }
    make_tun(world.sides[0], 0);
    world.v4 = std::make_unique<Server>(Endpoint{overlay(0, true), kPort});
    world.v6 = std::make_unique<Server>(Endpoint{overlay(0, false), kPort});
    const std::string reason = io::in_namespace([&] {
      make_tun(world.sides[1], 1);
      for (Side& side : world.sides) {
        side.threads =
            std::move(ForwardingThreads::start(*side.socket, side.tun.get(), {}).value());
      }
      body(world);
      for (Side& side : world.sides) side.threads.reset();
    });
    EXPECT_EQ(reason, "");
  });
}

#define IN_WORLD(options, ...)                                                                   \
  do {                                                                                           \
    if (::access("/dev/net/tun", R_OK | W_OK) != 0) GTEST_SKIP() << "no access to /dev/net/tun"; \
    const std::string why_not = in_world(options, [&](World & world) __VA_ARGS__);               \
    if (!why_not.empty()) GTEST_SKIP() << why_not;                                               \
  } while (false)

void stream_both_families(World& world) {
  stream_to(0, true, kPort);
  EXPECT_EQ(world.v4->received(), kStreamBytes);
  stream_to(0, false, kPort);
  EXPECT_EQ(world.v6->received(), kStreamBytes);
}

TEST(ForwardingThreads, CarriesTcpOverIpv4AndIpv6) {
  IN_WORLD({}, {
    const auto pairs = make_pairs();
    world.publish(pairs);
    stream_both_families(world);
    for (Side& side : world.sides) {
      const ForwardingCounters counters = side.threads->counters();
      EXPECT_EQ(counters.tun_write_drops, 0u);
      EXPECT_EQ(counters.send_drops, 0u);
      EXPECT_EQ(counters.drops[static_cast<std::size_t>(dataplane::Drop::kAuthFailed)], 0u);
      side.threads->stop();
    }
  });
}

TEST(ForwardingThreads, CarriesTcpWithoutUdpGso) {
  IN_WORLD({.gso = false}, {
    const auto pairs = make_pairs();
    world.publish(pairs);
    stream_both_families(world);
    for (Side& side : world.sides) side.threads->stop();
  });
}

TEST(ForwardingThreads, UsesSeveralQueuesOnMoreThanTwoCores) {
  EXPECT_EQ(queues_for_cores(1), 1u);
  EXPECT_EQ(queues_for_cores(2), 1u);
  EXPECT_EQ(queues_for_cores(3), 2u);
  EXPECT_EQ(queues_for_cores(128), wireguard::kQueuesMax);
}

TEST(ForwardingThreads, CarriesConcurrentStreamsWithSeveralQueues) {
  IN_WORLD({.queues = wireguard::kQueuesMax}, {
    const auto pairs = make_pairs();
    world.publish(pairs);
    const std::jthread other([] { stream_to(0, false, kPort); });
    stream_to(0, true, kPort);
    EXPECT_EQ(world.v4->received(), kStreamBytes);
    EXPECT_EQ(world.v6->received(), kStreamBytes);
    for (Side& side : world.sides) side.threads->stop();
  });
}

bool eventually(const std::function<bool()>& condition) {
  for (int ms = 0; ms < kTimeoutMs && !condition(); ++ms) std::this_thread::sleep_for(1ms);
  return condition();
}

// Enough flows that hashing leaves no queue unused.
constexpr std::uint16_t kFlows = 100;

TEST(ForwardingThreads, ReadsEveryTunQueue) {
  IN_WORLD({.queues = wireguard::kQueuesMax}, {
    const auto pairs = make_pairs();
    world.publish(pairs);
    const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    for (std::uint16_t port = 1; port <= kFlows; ++port) {
      io::SocketAddress name{};
      const socklen_t size = make_sockaddr({overlay(0, true), port}, name);
      EXPECT_EQ(::sendto(fd.get(), "hello", 5, 0, &name.any, size), 5);
    }
    EXPECT_TRUE(eventually([&] { return pairs[0]->receive_stats().packets == kFlows; }));
    for (Side& side : world.sides) side.threads->stop();
  });
}

// Sends with generation `sending` and receives with all of them.
std::unique_ptr<ForwardingTable> make_multi_key_table(
    int node, const std::deque<std::array<std::unique_ptr<wireguard::KeyPair>, 2>>& generations,
    std::size_t sending, const Endpoint& to) {
  dataplane::TableContents contents;
  dataplane::Destination& destination = contents.destinations.emplace_back();
  destination.peer = kPeer;
  destination.key_pair = generations[sending][node].get();
  destination.to = to;
  contents.routes = {{Prefix::host(overlay(1 - node, true)), 0}};
  for (const auto& pairs : generations) {
    dataplane::Origin& origin = contents.origins.emplace_back();
    origin.key_pair = pairs[node].get();
    origin.peer = kPeer;
    origin.expected = {kSocket, to};
    origin.ip_allowed = true;
  }
  return std::make_unique<ForwardingTable>(contents.build());
}

// As in WireGuard, both sides install a new pair before either sends with it, and old pairs remain
// for packets in flight.
TEST(ForwardingThreads, RekeyingDoesNotBreakStream) {
  IN_WORLD({}, {
    constexpr std::uint32_t kGenerations = 16;
    constexpr std::size_t kRetained = 3;
    std::deque<std::array<std::unique_ptr<wireguard::KeyPair>, 2>> generations;
    generations.push_back(make_pairs());
    const auto publish = [&](std::size_t sending) {
      for (int i = 0; i < 2; ++i) {
        const Endpoint to = world.sides[1 - i].socket->local();
        world.sides[i].threads->publish(make_multi_key_table(i, generations, sending, to));
      }
    };
    publish(0);
    const auto rotate = [&](std::uint32_t generation) {
      generations.push_back(make_pairs(generation));
      publish(generations.size() - 2);
      publish(generations.size() - 1);
      if (generations.size() <= kRetained) return;
      auto old = std::move(generations.front());
      generations.pop_front();
      publish(generations.size() - 1);
      for (int i = 0; i < 2; ++i) world.sides[i].threads->retire(std::move(old[i]));
    };
    std::uint32_t generation = 0;
    stream_to(0, true, kPort, [&](std::size_t sent) {
      if (sent > kStreamBytes / kGenerations * (generation + 1)) rotate(++generation);
    });
    EXPECT_EQ(world.v4->received(), kStreamBytes);
    EXPECT_GT(generations.back()[0]->local_index().value(), kGenerations);
    for (Side& side : world.sides) {
      side.threads->stop();
      EXPECT_EQ(side.threads->collect(), 0u);
    }
  });
}

// Acts as the control thread of both sides: rekeys twice a second and sends frames with the same
// key pair as the dataplane.
class FakeControlThread {
 public:
  explicit FakeControlThread(World& world) : world_(world) {
    generations_.push_back(make_pairs());
    publish(0);
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }
  std::uint32_t finish() {
    thread_.request_stop();
    thread_.join();
    return generation_;
  }

 private:
  static constexpr std::size_t kRetained = 3;

  void run(const std::stop_token& stop) {
    Instant next = io::now() + 500ms;
    while (!stop.stop_requested()) {
      for (std::size_t i = 0; i < 2; ++i) send_frame(i);
      std::this_thread::sleep_for(200us);
      for (Side& side : world_.sides) side.poll(0);
      if (io::now() < next) continue;
      next = io::now() + 500ms;
      rotate();
    }
  }
  void send_frame(std::size_t i) {
    wireguard::KeyPair& pair = *generations_.back()[i];
    const ByteVector frame = *from_hex("08010055");
    std::array<std::byte, 64> out{};
    const std::size_t size = pair.seal(wireguard::Sender::kControl, *pair.reserve(1), frame, out);
    io::SendBatch batch(1);
    batch.add({.to = world_.other_end(i), .bytes = ConstBytes(out).first(size)});
    world_.sides[i].socket->send(batch);
  }
  void rotate() {
    generations_.push_back(make_pairs(++generation_));
    publish(generations_.size() - 2);
    publish(generations_.size() - 1);
    if (generations_.size() <= kRetained) return;
    auto old = std::move(generations_.front());
    generations_.pop_front();
    publish(generations_.size() - 1);
    for (std::size_t i = 0; i < 2; ++i) world_.sides[i].threads->retire(std::move(old[i]));
  }
  void publish(std::size_t sending) {
    for (int i = 0; i < 2; ++i) {
      const Endpoint to = world_.other_end(static_cast<std::size_t>(i));
      world_.sides[i].threads->publish(make_multi_key_table(i, generations_, sending, to));
    }
  }

  World& world_;
  std::deque<std::array<std::unique_ptr<wireguard::KeyPair>, 2>> generations_;
  std::uint32_t generation_ = 0;
  std::jthread thread_;
};

// WireGuard section 5.4.6 forbids nonce reuse. Under TSan this also checks for data races.
TEST(ForwardingThreads, NeverReusesNonceAcrossThreadsAndRekeys) {
  constexpr auto kStreamTime = 4500ms;
  IN_WORLD({.tap = true}, {
    FakeControlThread control(world);
    stream_to(0, true, kPort, [&](std::size_t) {
      std::this_thread::sleep_for(kStreamTime / (kStreamBytes >> 16));
    });
    EXPECT_EQ(world.v4->received(), kStreamBytes);
    EXPECT_GE(control.finish(), 3u);
    for (Side& side : world.sides) side.threads->stop();
    const std::vector<Tap::Seen> seen = world.tap->finish();
    EXPECT_GT(seen.size(), kStreamBytes / 1392);
    const auto duplicate = std::ranges::adjacent_find(seen);
    EXPECT_TRUE(duplicate == seen.end())
        << "index " << duplicate->first << " counter " << duplicate->second;
  });
}

// The fast path must not allocate. 4 MiB pass between real sockets and devices.
TEST(ForwardingThreads, FastPathDoesNotAllocate) {
  IN_WORLD({}, {
    const auto pairs = make_pairs();
    // Warm up the keys so that their replay windows are fully grown.
    for (const auto& pair : pairs) {
      while (pair->messages_sent() <
             wireguard::ReplayWindow::kWords * wireguard::ReplayWindow::kWordBits) {
        ASSERT_TRUE(pair->reserve(wireguard::KeyPair::kReserveMax));
      }
    }
    world.publish(pairs);
    std::uint64_t before = 0;
    std::uint64_t after = 0;
    stream_to(0, true, kPort, [&](std::size_t sent) {
      if (before == 0 && sent >= kStreamBytes / 2) before = ginnel::testing::allocations();
      after = ginnel::testing::allocations();
    });
    EXPECT_EQ(world.v4->received(), kStreamBytes);
    EXPECT_GT(before, 0u);
    EXPECT_EQ(after - before, 0u);
    for (Side& side : world.sides) side.threads->stop();
  });
}

TEST(ForwardingThreads, PuntsPacketWithoutKeyPair) {
  IN_WORLD({}, {
    world.publish({});
    const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr({overlay(0, true), 9}, name);
    ASSERT_EQ(::sendto(fd.get(), "hello", 5, 0, &name.any, size), 5);
    const ControlItem* item = world.sides[1].wait_for(ControlItem::Kind::kTunPacket);
    ASSERT_NE(item, nullptr);
    EXPECT_EQ(item->event.peer, kPeer);
    const auto ip = dataplane::IpPacket::parse(item->bytes());
    ASSERT_TRUE(ip);
    EXPECT_EQ(ip->destination, overlay(0, true));
    EXPECT_EQ(as_string_view(item->bytes().last(5)), "hello");
  });
}

TEST(ForwardingThreads, NetworkFloodDoesNotStarveTunPackets) {
  IN_WORLD({}, {
    world.publish({});
    ForwardingThreads& threads = *world.sides[1].threads;
    const ByteVector datagram = *from_hex("01000000");
    // Refill the receive queue before each poll.
    const auto flood = [&] {
      for (const auto before = threads.counters().items_dropped;
           threads.counters().items_dropped == before;) {
        io::SendBatch batch(1);
        batch.add({.to = world.sides[1].socket->local(), .bytes = datagram});
        world.sides[0].socket->send(batch);
      }
    };
    flood();
    const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr({overlay(0, true), 9}, name);
    ASSERT_EQ(::sendto(fd.get(), "hello", 5, 0, &name.any, size), 5);
    const Instant end = io::now() + std::chrono::milliseconds(kTimeoutMs);
    for (; threads.control_queue().take().front()->kind != ControlItem::Kind::kTunPacket; flood())
      ASSERT_LT(io::now(), end);
  });
}

// The control thread takes nothing here, so the queue overflows in the middle of a GSO packet.
TEST(ForwardingThreads, EverySegmentIsQueuedOrCounted) {
  IN_WORLD({}, {
    world.publish({});
    Side& side = world.sides[1];
    if (!side.tun->offloads().udp) GTEST_SKIP() << "the TUN device has no UDP segmentation";
    const auto socket = std::move(io::UdpSocket::open({.bind = {overlay(1, true), 0}}).value());
    constexpr std::size_t kSegments = 47;
    constexpr std::size_t kSegmentBytes = 1300;
    const ByteVector payload(kSegments * kSegmentBytes);
    std::size_t sent = 0;
    // Fewer packets than the device's own queue holds, but more bytes than the whole pool.
    for (int i = 0; i < 300; ++i, sent += kSegments) {
      io::SendBatch batch(1);
      batch.add({.to = {overlay(0, true), 9}, .bytes = payload, .segment_size = kSegmentBytes});
      ASSERT_TRUE(eventually([&] { return !socket->send(batch).would_block; }));
    }
    const auto dropped = [&] { return side.threads->counters().items_dropped; };
    ASSERT_TRUE(eventually([&] { return dropped() > 0; }));
    const auto queued = [&] {
      side.poll(0);
      return static_cast<std::size_t>(
          std::ranges::count(side.items, ControlItem::Kind::kTunPacket, &ControlItem::kind));
    };
    EXPECT_TRUE(eventually([&] { return queued() + dropped() == sent; }));
    EXPECT_GT(queued() * kSegmentBytes, 4u << 20);  // the default limit of a TCP window
  });
}

TEST(ForwardingThreads, NoRouteGeneratesIcmpUnreachable) {
  IN_WORLD({}, {
    world.publish({});
    const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    const int on = 1;  // needed to see transient errors; see ip(7)
    ASSERT_EQ(::setsockopt(fd.get(), IPPROTO_IP, IP_RECVERR, &on, sizeof on), 0);
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr({Address::v4(10, 66, 7, 7), 9}, name);
    ASSERT_EQ(::connect(fd.get(), &name.any, size), 0);
    ASSERT_EQ(::send(fd.get(), "hello", 5, 0), 5);
    pollfd ready{fd.get(), POLLIN, 0};
    ASSERT_EQ(::poll(&ready, 1, kTimeoutMs), 1);
    EXPECT_EQ(::recv(fd.get(), &name, sizeof name, 0), -1);
    EXPECT_EQ(errno, EHOSTUNREACH);
  });
}

// Routes overlay(0) and, optionally, `extra_route`, whose packets `traffic` counts.
std::unique_ptr<ForwardingTable> make_table_with(wireguard::KeyPair* pair, const Endpoint& to,
                                                 const std::optional<Address>& extra_route,
                                                 std::shared_ptr<dataplane::PeerCounters> traffic) {
  dataplane::TableContents contents;
  contents.destinations.resize(2);
  for (dataplane::Destination& destination : contents.destinations) {
    destination.key_pair = pair;
    destination.to = to;
  }
  contents.destinations[1].traffic = std::move(traffic);
  contents.routes.push_back({Prefix::host(overlay(0, true)), 0});
  if (extra_route) contents.routes.push_back({Prefix::host(*extra_route), 1});
  return std::make_unique<ForwardingTable>(contents.build());
}

// A peer is reported online after its table is published, so later packets must not be routed with
// the old table.
TEST(ForwardingThreads, PacketAfterPublishUsesNewTable) {
  IN_WORLD({}, {
    const auto pairs = make_pairs();
    const Endpoint to = world.sides[0].socket->local();
    const Address new_peer = Address::v4(10, 66, 7, 7);
    const auto traffic = std::make_shared<dataplane::PeerCounters>();
    ForwardingThreads& threads = *world.sides[1].threads;
    const auto publish = [&](const std::optional<Address>& extra_route) {
      threads.publish(make_table_with(pairs[1].get(), to, extra_route, traffic));
    };
    publish({});
    const std::jthread busy([](const std::stop_token& stop) {
      const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
      io::SocketAddress name{};
      const socklen_t size = make_sockaddr({overlay(0, true), 9}, name);
      while (!stop.stop_requested()) ::sendto(fd.get(), "noise", 5, 0, &name.any, size);
    });
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr({new_peer, 9}, name);
    for (int i = 0; i < 150; ++i) {
      // A new socket gets no errors for packets left over from the previous round.
      const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
      const int on = 1;
      ASSERT_EQ(::setsockopt(fd.get(), IPPROTO_IP, IP_RECVERR, &on, sizeof on), 0);
      publish({});
      std::this_thread::sleep_for(100us);  // a batch begins with the old table
      publish(new_peer);
      const std::uint64_t before = traffic->sent_packets;
      std::uint64_t attempted = before;
      while (traffic->sent_packets == before) {
        // Retry, since a busy device drops packets.
        ASSERT_EQ(::sendto(fd.get(), "hello", 5, 0, &name.any, size), 5) << i << ": " << errno;
        ++attempted;
        pollfd ready{fd.get(), 0, 0};
        ::poll(&ready, 1, 1);
        ASSERT_EQ(ready.revents & POLLERR, 0) << i;
      }
      // Let the remaining packets drain before removing the route.
      for (int ms = 0; ms < 20 && traffic->sent_packets < attempted; ++ms) {
        std::this_thread::sleep_for(1ms);
      }
    }
    threads.stop();
  });
}

// The control thread needs EMSGSIZE to lower the path MTU.
TEST(ForwardingThreads, ReportsEmsgsize) {
  IN_WORLD({.outer_mtu_bytes = 1400}, {
    const auto pairs = make_pairs();
    world.publish(pairs);
    const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    io::SocketAddress name{};
    const socklen_t size = make_sockaddr({overlay(0, true), 9}, name);
    const ByteVector payload(1392 - 28);
    ASSERT_EQ(::sendto(fd.get(), payload.data(), payload.size(), 0, &name.any, size), 1364);
    const ControlItem* item = world.sides[1].wait_for(ControlItem::Kind::kSendFailed);
    ASSERT_NE(item, nullptr);
    EXPECT_EQ(item->failure.reason, io::SendError::kTooBig);
    EXPECT_EQ(item->failure.datagram_bytes, 1392 + wireguard::kDataOverheadBytes);
    EXPECT_EQ(item->failure.to, world.sides[0].socket->local());
    for (Side& side : world.sides) side.threads->stop();
  });
}

// --- without a device

struct ReceiveOnly : ::testing::Test {
  void SetUp() override {
    make_socket(side, true, wireguard::kQueuesMax);
    side.threads =
        std::move(ForwardingThreads::start(*side.socket, nullptr, {.relay_capacity = 4}).value());
    change_port();
  }
  void change_port() { peer = std::move(io::UdpSocket::open({.bind = {kLoopback, 0}}).value()); }
  void send(ConstBytes bytes) {
    io::SendBatch batch(1);
    batch.add({.to = side.socket->local(), .bytes = bytes});
    ASSERT_EQ(peer->send(batch).messages, 1u);
  }
  ByteVector sealed(wireguard::KeyPair& pair, ConstBytes plaintext) {
    ByteVector out(plaintext.size() + wireguard::kDataOverheadBytes);
    pair.seal(wireguard::Sender::kControl, *pair.reserve(1), plaintext, out);
    return out;
  }
  Side side;
  std::unique_ptr<io::UdpSocket> peer;
};

TEST_F(ReceiveOnly, HandshakesReachControl) {
  const ByteVector initiation = *from_hex("01000000aabb");
  send(initiation);
  const auto event = side.wait_for(dataplane::RxEvent::Kind::kDatagram);
  ASSERT_TRUE(event);
  EXPECT_TRUE(equal(event->bytes, initiation));
  EXPECT_EQ(event->from, (wireguard::Route{kSocket, peer->local()}));
  EXPECT_EQ(event->local, kLoopback);
}

// Packets may arrive before their key pair is published. They must not be lost.
TEST_F(ReceiveOnly, DecryptsReinjectedPacket) {
  const auto pairs = make_pairs();
  send(sealed(*pairs[0], *from_hex("08010055")));
  using RxKind = dataplane::RxEvent::Kind;
  const auto unknown = side.wait_for(RxKind::kUnknownIndex);
  ASSERT_TRUE(unknown);
  EXPECT_EQ(unknown->index, pairs[1]->local_index());
  side.threads->publish(make_table(1, pairs[1].get(), peer->local()));
  ASSERT_TRUE(side.threads->inject(*unknown));
  const auto frames = side.wait_for(RxKind::kFrames);
  ASSERT_TRUE(frames);
  EXPECT_EQ(to_hex(frames->bytes), "08010055");
  EXPECT_EQ(frames->peer, kPeer);
  const auto update = side.wait_for(RxKind::kSessionUpdate);
  ASSERT_TRUE(update);
  EXPECT_TRUE(update->confirmed);
  side.threads->stop();
}

TEST_F(ReceiveOnly, CountsQueueOverflow) {
  const ByteVector datagram = *from_hex("01000000");
  const Instant end = io::now() + std::chrono::milliseconds(kTimeoutMs);
  while (side.threads->counters().items_dropped == 0 && io::now() < end) send(datagram);
  EXPECT_GT(side.threads->counters().items_dropped, 0u);
}

TEST_F(ReceiveOnly, RejectsReplaysOnEveryQueue) {
  const auto pairs = make_pairs();
  side.threads->publish(make_table(1, pairs[1].get(), peer->local()));
  const ByteVector packet = sealed(*pairs[0], *from_hex("08010055"));
  for (int i = 0; i < kFlows; ++i, change_port()) send(packet);
  constexpr auto kReplayed = static_cast<std::size_t>(dataplane::Drop::kReplayed);
  EXPECT_TRUE(eventually([&] { return side.threads->counters().drops[kReplayed] >= kFlows - 1u; }));
  side.threads->stop();
  EXPECT_EQ(pairs[1]->receive_stats().packets, 1u);
}

TEST_F(ReceiveOnly, RelaysOnEveryQueue) {
  const auto target = std::move(io::UdpSocket::open({.bind = {kLoopback, 0}}).value());
  const relay::Index from(1), to(2);
  for (const relay::Index index : {from, to})
    side.threads->change_relay(
        {.attachment = {.index = index, .path = kSocket, .to = target->local()}});
  ByteVector packet(100);
  relay::write_header({.source = from, .destination = to}, {}, packet);
  io::ReceiveBatch batch(1);
  for (int i = 0; i < kFlows; ++i, change_port()) {
    send(packet);
    pollfd ready{target->fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&ready, 1, kTimeoutMs), 1);
    const io::Received relayed = target->receive(batch).front();
    EXPECT_EQ(relayed.from, side.socket->local());
    EXPECT_TRUE(relay::open(relayed.bytes, to, {}));
  }
}

}  // namespace
}  // namespace ginnel::forwarding

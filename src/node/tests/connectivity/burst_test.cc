// The order and grouping of the datagrams that a busy node sends, and batches on the receiving
// side.
#include <gtest/gtest.h>

#include "dataplane/testing/packets.h"
#include "node/messaging/message_sender.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class NodeBurstTest : public NodeTest {
 protected:
  enum class Load { kMessages, kIpPackets, kBoth };
  // A datagram from the server.
  struct Sent {
    Instant at;
    Endpoint to;
    std::optional<relay::Index> relayed_to;
    std::size_t size = 0;

    bool is_bulk() const { return size > 1000; }
  };
  static constexpr Nanoseconds kTick = 8ms;

  void SetUp() override {
    NodeTest::SetUp();
    server_ = start_peer("server");
    wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
      if (from != server_->host->endpoint) return;
      sent_.push_back({wire_.now(), to, std::nullopt, bytes.size()});
      if (relay::is_relay(bytes)) sent_.back().relayed_to = relay::parse_header(bytes)->destination;
    };
  }
  std::shared_ptr<TestNode> start_peer(const std::string& name) {
    auto [config, identity] = enroll(name);
    config.prefer = path::Preference::kDirect;
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  // Starts a peer, and lets the server find a path to it.
  std::shared_ptr<TestNode> connect(const std::string& name) {
    const auto peer = start_peer(name);
    peer->node->receiver().subscribe("data");
    EXPECT_TRUE(wire_.run(5s, [&] { return sees_online(*server_, name); }));
    send_message(*peer, 4000);
    pass(3s);
    return peer;
  }
  void connect_receivers() { receivers_ = {connect("a"), connect("b"), connect("c")}; }
  void pass(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Gives the server's uplink a per-packet service time and an unbounded queue.
  void limit_uplink(Nanoseconds interval) {
    wire_.extra_delay = [this, interval](const Endpoint& from, const Endpoint&) {
      if (from != server_->host->endpoint) return 0ns;
      uplink_idle_at_ = std::max(uplink_idle_at_, wire_.now()) + interval;
      return uplink_idle_at_ - wire_.now();
    };
  }
  // A busy host gets around to sending only now and then, and finds all of its sessions ready.
  void make_server_busy() {
    limit_uplink(250us);
    TestHost& host = *server_->host;
    host.pump = [pump = host.pump, timeout = host.timeout,
                 next = wire_.now()](Instant now) mutable {
      if (now >= next) {
        next = now + kTick;
        timeout(now);  // Wire::run() skips a deadline that coincides with its end
        pump(now);
      }
      return std::optional(next);
    };
  }
  void send_message(const TestNode& to, std::size_t bytes) {
    (void)server_->node->messages().send(wire_.now(), to.node->self().id.text(), "data",
                                         ByteVector(bytes));
  }
  void send_ip_packet(const TestNode& to) {
    server_->node->handle_tun_packet(
        wire_.now(), dataplane::testing::make_packet({.source = server_->node->self().addresses[0],
                                                      .destination = to.node->self().addresses[0],
                                                      .payload = 1100,
                                                      .sequence = sequence_ += 1100}));
  }
  // Offers each receiver about `packets` packets of each kind in every tick.
  void offer(Load load, std::size_t packets, Nanoseconds time) {
    for (; time > 0ns; time -= kTick) {
      for (const auto& receiver : receivers_) {
        if (load != Load::kIpPackets) send_message(*receiver, packets * 1300);
        for (std::size_t i = 0; load != Load::kMessages && i < packets; ++i)
          send_ip_packet(*receiver);
      }
      pass(kTick);
    }
  }
  // The lengths of the runs of large datagrams that a driver could send in one call.
  std::vector<std::size_t> runs() const {
    const auto key = [](const Sent& sent) { return std::tie(sent.at, sent.to, sent.relayed_to); };
    std::vector<std::size_t> out;
    const Sent* last = nullptr;
    for (const Sent& sent : sent_) {
      if (sent.is_bulk() && (!last || key(*last) != key(sent))) out.push_back(0);
      if (sent.is_bulk()) ++out.back();
      last = sent.is_bulk() ? &sent : nullptr;
    }
    return out;
  }
  // The uplink takes 32 packets per tick, which three receivers share.
  void expect_bursts(Load load) {
    connect_receivers();
    make_server_busy();
    offer(load, 12, 800ms);
    sent_.clear();
    offer(load, 12, 200ms);
    const auto bulk = static_cast<std::size_t>(std::ranges::count_if(sent_, &Sent::is_bulk));
    EXPECT_GT(bulk, 200u);
    EXPECT_GT(bulk, 6 * runs().size());
  }
  static std::size_t ip_packets_at(const TestNode& node) {
    return static_cast<std::size_t>(std::ranges::count_if(
        node.events, [](const Event& event) { return std::holds_alternative<TunPacket>(event); }));
  }

  std::shared_ptr<TestNode> server_;
  std::vector<std::shared_ptr<TestNode>> receivers_;
  std::vector<Sent> sent_;
  Instant uplink_idle_at_;
  std::uint32_t sequence_ = 0;
};

TEST_F(NodeBurstTest, MessagesForSeveralPeersLeaveInBursts) { expect_bursts(Load::kMessages); }

// At this RTT, IP packets are managed as a precaution.
TEST_F(NodeBurstTest, ManagedPacketsForSeveralPeersLeaveInBursts) {
  expect_bursts(Load::kIpPackets);
}

TEST_F(NodeBurstTest, RelayedSessionsSendBursts) {
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address;
  };
  expect_bursts(Load::kMessages);
  EXPECT_TRUE(std::ranges::all_of(
      sent_, [](const Sent& sent) { return !sent.is_bulk() || sent.relayed_to; }));
}

TEST_F(NodeBurstTest, HeartbeatsAndSparseFlowsGoBeforeBursts) {
  const auto client = connect("client");
  connect_receivers();
  make_server_busy();
  offer(Load::kMessages, 20, 400ms);
  sent_.clear();
  client->messages.clear();
  const auto is_to_hub = [this](const Sent& sent) {
    return sent.to == kHubEndpoint && !sent.relayed_to;
  };
  std::size_t messages = 0;
  for (; messages < 20 || std::ranges::none_of(sent_, is_to_hub); ++messages) {
    ASSERT_LT(messages, 200u) << "no heartbeat";
    send_message(*client, 100);
    offer(Load::kMessages, 20, 5 * kTick);
  }
  Instant last_bulk;
  for (const Sent& sent : sent_) {
    if (is_to_hub(sent) || sent.to == client->host->endpoint) {
      EXPECT_NE(sent.at, last_bulk) << "a datagram for " << sent.to.text() << " followed a burst";
    } else if (sent.is_bulk()) {
      last_bulk = sent.at;
    }
  }
  EXPECT_TRUE(wire_.run(2s, [&] { return client->messages.size() == messages; }));
}

// About 1 Mbit/s, where each packet of a burst would delay all other traffic by 10 ms.
TEST_F(NodeBurstTest, BurstsStaySmallOnSlowLink) {
  receivers_ = {connect("a")};
  limit_uplink(10ms);
  offer(Load::kMessages, 2, 3s);
  sent_.clear();
  pass(2s);
  ASSERT_GT(runs().size(), 50u);
  EXPECT_LE(std::ranges::max(runs()), 2u);
}

// A session with a hub is expedited whenever its pacer's timer expires, so its turns vary in
// length.
TEST_F(NodeBurstTest, MessagesAndManagedPacketsShareAPath) {
  hub_->node->receiver().subscribe("data");
  receivers_ = {hub_};
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*server_, "hub"); }));
  make_server_busy();
  offer(Load::kBoth, 24, 800ms);
  hub_->events.clear();
  hub_->messages.clear();
  offer(Load::kBoth, 24, 400ms);
  const std::size_t segments = hub_->messages.size() * 24, packets = ip_packets_at(*hub_);
  EXPECT_GT(2 * segments, packets);
  EXPECT_GT(2 * packets, segments);
}

// Only the bookkeeping is shared. Each datagram of a batch must pass authentication and replay
// protection by itself.
TEST_F(NodeBurstTest, BatchDeliversExactlyItsAuthenticDatagrams) {
  const auto peer = connect("a");
  std::vector<ByteVector> captured;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
    if (to == peer->host->endpoint && bytes.size() > 1000) captured.push_back(to_vector(bytes));
  };
  for (int i = 0; i < 6; ++i) send_ip_packet(*peer);
  ASSERT_TRUE(wire_.run(kOneWayDelay - 1ms, [&] { return captured.size() == 6; }));

  ByteVector forged = captured[5];
  forged.back() ^= std::byte{1};
  ByteVector batch;
  for (const ByteVector& datagram : {captured[0], forged, captured[1], captured[1], captured[2]}) {
    ASSERT_EQ(datagram.size(), forged.size());
    batch.insert(batch.end(), datagram.begin(), datagram.end());
  }
  peer->events.clear();
  peer->node->handle_datagrams(wire_.now(), kSocket, server_->host->endpoint, batch, forged.size());
  peer->host->pump(wire_.now());
  EXPECT_EQ(ip_packets_at(*peer), 3u);
  pass(1s);
  EXPECT_EQ(ip_packets_at(*peer), 6u);
}

}  // namespace
}  // namespace ginnel::node

// Connections to ports between complete nodes: early data, and the RTTs and bytes of a download.
#include <gtest/gtest.h>

#include "node/messaging/streams.h"
#include "node/testing/network.h"
#include "proto/wire/port_stream.h"

namespace ginnel::node {
namespace {

class EarlyDataTest : public NodeTest {
 protected:
  static constexpr Nanoseconds kRtt = 200ms;
  struct Cost {
    double rtts = 0;
    double wire_ratio = 0;  // bytes in both directions, with IP and UDP headers, per byte
  };

  std::shared_ptr<TestNode> start_direct(const std::string& name, bool is_metered = false) {
    auto [config, identity] = enroll(name);
    config.prefer = path::Preference::kDirect;
    config.metered = is_metered;
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  bool is_between_peers(const Endpoint& from, const Endpoint& to) const {
    return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address;
  }
  // Connects Alice and Bob by a path of 50 Mbit/s toward Alice.
  void start_peers(bool is_alice_metered = false) {
    wire_.extra_delay = [this](const Endpoint& from, const Endpoint& to) {
      const Nanoseconds delay = kRtt / 2 - kOneWayDelay;
      if (!is_between_peers(from, to) || to != alice_->host->endpoint) return delay;
      link_idle_at_ = std::max(link_idle_at_, wire_.now()) + 240us;
      return link_idle_at_ - wire_.now() + delay;
    };
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return is_between_peers(from, to) && rng_.chance(loss_);
    };
    wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
      if (is_between_peers(from, to)) wire_bytes_ += bytes.size() + 28;
    };
    alice_ = start_direct("alice", is_alice_metered);
    bob_ = start_direct("bob");
    bob().subscribe("tcp:80");
    ASSERT_TRUE(
        wire_.run(9s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    download(1);
    run(3s);  // for the direct path
  }

  Streams& alice() { return alice_->node->streams(); }
  Streams& bob() { return bob_->node->streams(); }
  void run(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  template <class T>
  std::optional<T> await(TestNode& node, Nanoseconds limit = 20s) {
    std::optional<T> out;
    wire_.run(limit, [&] {
      const auto found = std::ranges::find_if(
          node.events, [](const Event& event) { return std::holds_alternative<T>(event); });
      if (found == node.events.end()) return false;
      out = std::get<T>(*found);
      node.events.erase(found);
      return true;
    });
    return out;
  }
  ByteVector random_bytes(std::size_t size) {
    ByteVector out(size);
    rng_.fill(out);
    return out;
  }
  static void read(Streams& streams, const StreamId& id, ByteVector& out) {
    for (auto chunk = streams.take(id); chunk && !chunk->empty(); chunk = streams.take(id))
      out.insert(out.end(), chunk->begin(), chunk->end());
  }
  void open(std::string_view peer, std::string_view channel, ConstBytes early_data) {
    alice_->events.clear();
    bob_->events.clear();
    alice().open(wire_.now(), ++call_, peer, channel, 60s);
    run(100us);  // the client writes just after it has connected
    alice().offer_early_data(call_, 0, early_data);
  }

  // Does what `forward`, `serve` and an HTTP server do for one request.
  Cost download(std::size_t size) {
    const ByteVector request = random_bytes(100), response = random_bytes(size);
    const Instant begin = wire_.now();
    wire_bytes_ = 0;
    open("bob", "tcp:80", request);
    const StreamId server = await<StreamIncoming>(*bob_).value().id;
    EXPECT_TRUE(bob().accept(server));
    EXPECT_TRUE(bob().write(server, ByteVector(1)));  // the status
    std::optional<StreamId> client;
    ByteVector at_server, at_client;
    std::size_t written = 0;
    EXPECT_TRUE(wire_.run(60s, [&] {
      for (const Event& event : std::exchange(alice_->events, {})) {
        if (const auto* opened = std::get_if<StreamOpened>(&event)) client = opened->stream.value();
      }
      read(bob(), server, at_server);
      if (at_server == request && written < size) {
        const auto accepted = bob().write(server, ConstBytes(response).subspan(written));
        written += accepted.value_or(0);
        if (accepted) bob_->host->deadline = wire_.now();  // to send it at once
      }
      if (client) read(alice(), *client, at_client);
      return at_client.size() > size;
    }));
    EXPECT_TRUE(std::ranges::equal(ConstBytes(at_client).last(size), response));
    const double rtts = to_seconds(wire_.now() - begin) / to_seconds(kRtt);
    alice().release(client.value());
    bob().release(server);
    run(2 * kRtt);
    return {rtts, static_cast<double>(wire_bytes_) / static_cast<double>(size)};
  }
  // The mean cost of 100 kB on a warm session.
  Cost short_downloads() {
    constexpr int kRounds = 30;
    download(3'000'000);
    Cost mean;
    for (int i = 0; i < kRounds; ++i) {
      const Cost cost = download(100'000);
      mean.rtts += cost.rtts / kRounds;
      mean.wire_ratio += cost.wire_ratio / kRounds;
    }
    RecordProperty("rtts", std::to_string(mean.rtts));
    RecordProperty("wire_ratio", std::to_string(mean.wire_ratio));
    return mean;
  }

  std::shared_ptr<TestNode> alice_, bob_;
  std::uint64_t call_ = 0;
  double loss_ = 0;
  std::size_t wire_bytes_ = 0;
  Instant link_idle_at_;
};

TEST_F(EarlyDataTest, ShortDownloadOnALossyPathTakesLittleMoreThanOneRtt) {
  start_peers();
  loss_ = 0.03;
  const Cost cost = short_downloads();
  EXPECT_LE(cost.rtts, 1.5);
  EXPECT_LE(cost.wire_ratio, 1.5);
}

TEST_F(EarlyDataTest, CleanPathCarriesNoRepairs) {
  start_peers();
  const Cost cost = short_downloads();
  EXPECT_LE(cost.rtts, 1.2);
  EXPECT_LE(cost.wire_ratio, 1.12);  // headers and ACKs
}

TEST_F(EarlyDataTest, RepairsEndSoonAfterTheLoss) {
  start_peers();
  loss_ = 0.03;
  download(3'000'000);
  loss_ = 0;
  EXPECT_GT(download(100'000).wire_ratio, 1.15);
  for (int i = 0; i < 4; ++i) download(100'000);
  EXPECT_LE(download(100'000).wire_ratio, 1.12);
}

TEST_F(EarlyDataTest, WindowOutlastsAPauseButNotALongOne) {
  start_peers();
  for (int i = 0; i < 3; ++i) download(100'000);
  run(30s);
  EXPECT_LE(download(100'000).rtts, 1.5);
  run(70s);
  EXPECT_GE(download(100'000).rtts, 2);
}

TEST_F(EarlyDataTest, MeteredReceiverGetsNoRepairs) {
  start_peers(/*is_alice_metered=*/true);
  loss_ = 0.03;
  EXPECT_GE(short_downloads().rtts, 1.8);
}

TEST_F(EarlyDataTest, SenderLearnsWhenTheReceiversUplinkIsMetered) {
  start_peers();
  loss_ = 0.03;
  for (const bool is_metered : {true, false, true}) {
    alice_->node->set_uplinks(wire_.now(), {{"wwan0", {}, is_metered}});
    EXPECT_EQ(short_downloads().rtts >= 1.8, is_metered);
  }
}

TEST_F(EarlyDataTest, ResponseDoesNotWaitForTheFirstWindowUpdate) {
  start_peers();
  download(3'000'000);
  EXPECT_LT(download(400'000).rtts, 1.7);
}

// However the offers and the handshake interleave, the server gets each byte once and in order.
TEST_F(EarlyDataTest, EarlyAndLaterDataFormOneStream) {
  start_peers();
  loss_ = 0.05;
  bob().serve_host_ports();
  for (int round = 0; round < 30; ++round) {
    const ByteVector data = random_bytes(1 + rng_.below(200'000));
    // Port 81 is not published, so its stream goes to the host.
    open("bob", rng_.chance(0.5) ? "tcp:80" : "tcp:81", {});
    for (std::size_t offset = 0; offset < data.size() && rng_.chance(0.9);) {
      const auto size = static_cast<std::size_t>(1 + rng_.below(data.size() - offset));
      if (rng_.chance(0.9))
        alice().offer_early_data(call_, offset, ConstBytes(data).subspan(offset, size));
      offset += size;
      run(static_cast<int>(rng_.below(100)) * 1ms);
    }
    const StreamId server = await<StreamIncoming>(*bob_).value().id;
    ASSERT_TRUE(bob().accept(server));
    const StreamOpened opened = await<StreamOpened>(*alice_).value();
    ASSERT_LE(opened.early_bytes, std::min(data.size(), wire::kEarlyBytesMax));
    ASSERT_EQ(alice().write(*opened.stream, ConstBytes(data).subspan(opened.early_bytes)).value(),
              data.size() - opened.early_bytes);
    ByteVector received;
    ASSERT_TRUE(wire_.run(30s, [&] {
      read(bob(), server, received);
      return received.size() >= data.size();
    }));
    ASSERT_TRUE(received == data);
    alice().release(*opened.stream);
    bob().release(server);
  }
}

TEST_F(EarlyDataTest, RejectionDiscardsTheDataAndReportsItsReason) {
  start_peers();
  open("bob", "tcp:80", random_bytes(100'000));
  const StreamId server = await<StreamIncoming>(*bob_).value().id;
  run(2s);
  bob().reject(server, wire::StreamReset::Code::kDenied);
  EXPECT_EQ(await<StreamOpened>(*alice_).value().stream.error().code, Errc::kDenied);
  EXPECT_FALSE(bob().take(server));
  EXPECT_EQ(bob_->node->sessions().window_budget().used(), 0u);
}

TEST_F(EarlyDataTest, PendingOpensHoldABoundedAmount) {
  start_peers();
  const ByteVector data(2 * wire::kEarlyBytesMax);
  constexpr std::size_t kOpens = kEarlyBytesPerNodeMax / wire::kEarlyBytesMax + 4;
  for (std::size_t i = 0; i < kOpens; ++i) {
    alice().open(wire_.now(), ++call_, "bob", "tcp:80", 60s);
    alice().offer_early_data(call_, 0, data);
  }
  std::size_t total = 0;
  for (std::size_t i = 0; i < kOpens; ++i)
    ASSERT_TRUE(bob().accept(await<StreamIncoming>(*bob_).value().id));
  for (std::size_t i = 0; i < kOpens; ++i) {
    const std::size_t early_bytes = await<StreamOpened>(*alice_).value().early_bytes;
    EXPECT_LE(early_bytes, wire::kEarlyBytesMax);
    total += early_bytes;
  }
  EXPECT_EQ(total, kEarlyBytesPerNodeMax);
}

TEST_F(EarlyDataTest, EndedOpensReleaseTheirShareOfTheBound) {
  start_peers();
  const ByteVector data(wire::kEarlyBytesMax);
  for (std::size_t i = 0; i < kEarlyBytesPerNodeMax / wire::kEarlyBytesMax; ++i) {
    alice().open(wire_.now(), ++call_, "nobody", "tcp:80", 60s);
    alice().offer_early_data(call_, 0, data);
    alice().cancel(call_);
    alice().open(wire_.now(), ++call_, "nobody", "tcp:80", 10ms);
    alice().offer_early_data(call_, 0, data);
    ASSERT_FALSE(await<StreamOpened>(*alice_).value().stream);
  }
  open("bob", "tcp:80", random_bytes(100));
  ASSERT_TRUE(bob().accept(await<StreamIncoming>(*bob_).value().id));
  EXPECT_EQ(await<StreamOpened>(*alice_).value().early_bytes, 100u);
}

TEST_F(EarlyDataTest, AnyListenerGetsNoDataBeforeItHasAccepted) {
  start_peers();
  open("@any", "tcp:80", random_bytes(100));
  const StreamId server = await<StreamIncoming>(*bob_).value().id;
  run(2 * kRtt);
  EXPECT_EQ(bob().take(server).error().code, Errc::kWouldBlock);
  ASSERT_TRUE(bob().accept(server));
  EXPECT_EQ(await<StreamOpened>(*alice_).value().early_bytes, 0u);
}

TEST_F(EarlyDataTest, FirstConnectionAfterAnEarlierCrashSucceeds) {
  start_peers();
  bob_->host->down = true;
  bob_ = start(bob_->config, bob_->identity.clone(), bob_->host->endpoint, 6);
  bob().subscribe("tcp:80");
  run(10s);
  download(1000);
}

TEST_F(EarlyDataTest, DataIsNotRepeatedToARestartedPeer) {
  start_peers();
  open("bob", "tcp:80", random_bytes(100));
  ASSERT_TRUE(await<StreamIncoming>(*bob_));
  bob_->host->down = true;
  bob_ = start(bob_->config, bob_->identity.clone(), bob_->host->endpoint, 6);
  bob().subscribe("tcp:80");
  EXPECT_EQ(await<StreamOpened>(*alice_, 59s).value().stream.error().code, Errc::kUnreachable);
  EXPECT_FALSE(await<StreamIncoming>(*bob_, 5s));
}

}  // namespace
}  // namespace ginnel::node

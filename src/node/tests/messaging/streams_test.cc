// Streams between complete nodes.
#include <gtest/gtest.h>

#include <random>

#include "node/messaging/message_sender.h"
#include "node/messaging/streams.h"
#include "node/node.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

// Generates position-dependent test data.
ByteVector pattern(std::size_t begin, std::size_t size) {
  ByteVector out(size);
  for (std::size_t i = 0; i < size; ++i) {
    out[i] = static_cast<std::byte>(((begin + i) * 2654435761U) >> 13U);
  }
  return out;
}

class StreamsTest : public NodeTest {
 protected:
  // One peer's share of it on one channel is 762, which is well beyond kIncomingMax.
  static constexpr std::size_t kSmallLimit = 1000;
  static constexpr std::size_t kSmallShare = 762;

  std::shared_ptr<TestNode> start_with_limit(const std::string& name, std::size_t streams_max) {
    auto [config, identity] = enroll(name);
    config.streams_max = streams_max;
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  // Opens `count` streams to Bob, and returns how many ended with each result.
  std::map<std::string, std::size_t> open_many(TestNode& from, std::string_view channel,
                                               std::size_t count) {
    std::map<std::string, std::size_t> results;
    for (std::size_t left = count; left > 0;) {
      std::size_t pending = std::min(left, kPendingOpensMax / 2);
      left -= pending;
      std::size_t next = from.events.size();
      for (std::size_t i = 0; i < pending; ++i)
        from.node->streams().open(wire_.now(), ++last_call_, "bob", channel, 1h);
      EXPECT_TRUE(run(5s, [&] {
        accept_all();
        for (; next < from.events.size(); ++next) {
          const auto* result = std::get_if<StreamOpened>(&from.events[next]);
          if (!result) continue;
          --pending;
          ++results[result->stream ? "ok" : std::string(code_name(result->stream.error().code))];
        }
        return pending == 0;
      }));
    }
    return results;
  }
  using Results = std::map<std::string, std::size_t>;
  std::uint64_t last_call_ = 10'000;

  void start_peers(std::size_t alice_limit = Config().streams_max,
                   std::size_t bob_limit = Config().streams_max) {
    alice_ = start_with_limit("alice", alice_limit);
    bob_ = start_with_limit("bob", bob_limit);
    ASSERT_TRUE(
        wire_.run(3s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
  }
  bool run(Nanoseconds limit, const std::function<bool()>& until) {
    return wire_.run(limit, until);
  }
  void run(Nanoseconds limit) {
    wire_.run(limit, [] { return false; });
  }
  template <class T>
  static const T* last(const TestNode& node) {
    const T* out = nullptr;
    for (const Event& event : node.events) {
      if (const auto* found = std::get_if<T>(&event)) out = found;
    }
    return out;
  }
  static const StreamOpened* opened(const TestNode& node, std::uint64_t call) {
    for (const Event& event : node.events) {
      const auto* found = std::get_if<StreamOpened>(&event);
      if (found && found->call == call) return found;
    }
    return nullptr;
  }
  // Opens a stream from Alice to Bob and accepts it.
  void open(std::uint64_t call = 1) {
    alice_->node->streams().open(wire_.now(), call, "bob", "logs", 10s);
    ASSERT_TRUE(run(5s, [&] {
      accept_all();
      return opened(*alice_, call) != nullptr;
    }));
    const StreamOpened& result = *opened(*alice_, call);
    ASSERT_TRUE(result.stream) << result.stream.error().text;
    a_ = *result.stream;
    b_ = last<StreamIncoming>(*bob_)->id;
  }
  void accept_all() {
    for (; accepted_ < bob_->events.size(); ++accepted_) {
      const auto* incoming = std::get_if<StreamIncoming>(&bob_->events[accepted_]);
      if (incoming && !bob_->node->streams().accept(incoming->id)) ADD_FAILURE() << "accept failed";
    }
  }
  // Bypasses the stream API to simulate a misbehaving peer.
  Channels& alice_channels() { return *alice_->node->sessions().find(a_.peer)->messages.channels; }
  void serve_and_open() {
    start_peers();
    bob_->node->streams().subscribe("logs");
    open();
  }
  static ByteVector read_all(Node& node, const StreamId& id) {
    ByteVector out;
    for (auto chunk = node.streams().take(id); chunk && !chunk->empty();
         chunk = node.streams().take(id))
      out.insert(out.end(), chunk->begin(), chunk->end());
    return out;
  }
  static bool at_eof(Node& node, const StreamId& id) {
    const auto n = node.streams().take(id);
    return n && n->empty();
  }
  // Returns true if `size` bytes arrive intact, followed by EOF.
  bool transfer(TestNode& from, const StreamId& out, TestNode& to, const StreamId& in,
                std::size_t size, Nanoseconds limit) {
    const ByteVector data = pattern(0, size);
    std::size_t sent = 0;
    ByteVector got;
    const bool done = run(limit, [&] {
      for (; sent < size;) {
        const auto n = from.node->streams().write(out, ConstBytes(data).subspan(sent));
        if (!n) break;
        sent += *n;
      }
      if (sent == size) (void)from.node->streams().finish(out);
      const ByteVector more = read_all(*to.node, in);
      got.insert(got.end(), more.begin(), more.end());
      return at_eof(*to.node, in);
    });
    return done && got == data;
  }
  Errc read_error(Node& node, const StreamId& id) {
    const auto n = node.streams().take(id);
    return n ? Errc::kInternal : n.error().code;
  }

  std::shared_ptr<TestNode> alice_, bob_;
  StreamId a_, b_;  // Alice's and Bob's ids for the stream
  std::size_t accepted_ = 0;
};

TEST_F(StreamsTest, SupportsHalfClose) {
  serve_and_open();
  EXPECT_TRUE(transfer(*alice_, a_, *bob_, b_, 300'000, 10s));
  EXPECT_EQ(read_error(*alice_->node, a_), Errc::kWouldBlock);  // bob has not finished
  EXPECT_TRUE(transfer(*bob_, b_, *alice_, a_, 300'000, 10s));
  EXPECT_TRUE(alice_->node->streams().is_terminated(a_));
  EXPECT_TRUE(bob_->node->streams().is_terminated(b_));
}

TEST_F(StreamsTest, BlockedWriterGetsWritableEvent) {
  serve_and_open();
  const ByteVector data = pattern(0, 64 << 10);
  std::size_t written = 0;
  for (auto n = alice_->node->streams().write(a_, data); n;
       n = alice_->node->streams().write(a_, data)) {
    written += *n;
    ASSERT_LE(written, kChannelWindowBytes);
  }
  EXPECT_EQ(alice_->node->streams().unacknowledged(a_), written);
  EXPECT_EQ(last<StreamWritable>(*alice_), nullptr);
  std::size_t got = 0;
  ASSERT_TRUE(run(20s, [&] {
    got += read_all(*bob_->node, b_).size();
    return last<StreamWritable>(*alice_) != nullptr;
  }));
  ASSERT_TRUE(run(20s, [&] {
    got += read_all(*bob_->node, b_).size();
    return got == written;
  }));
  run(1s);
  EXPECT_EQ(alice_->node->streams().unacknowledged(a_), 0u);
}

TEST_F(StreamsTest, StalledReaderBlocksOnlyItsStream) {
  serve_and_open();
  bob_->node->receiver().subscribe("chat");
  const ByteVector data = pattern(0, kStreamChunkBytes);
  std::size_t written = 0;
  run(20s, [&] {
    while (const auto n = alice_->node->streams().write(a_, data)) written += *n;
    return false;
  });
  // Both windows, and the chunk that is ready for the reader.
  EXPECT_LE(written, 2 * kChannelWindowMax + kStreamChunkBytes);
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  EXPECT_TRUE(run(1s, [&] { return !bob_->messages.empty(); }));
}

TEST_F(StreamsTest, OpenFailsFastWithoutListener) {
  start_peers();
  alice_->node->streams().open(wire_.now(), 1, "bob", "logs", 10s);
  ASSERT_TRUE(run(2s, [&] { return opened(*alice_, 1) != nullptr; }));
  EXPECT_EQ(opened(*alice_, 1)->stream.error().code, Errc::kNotServed);
  run(1s);
  EXPECT_EQ(alice_->node->messages().outstanding(), 0u);
}

TEST_F(StreamsTest, OpenFailsForUnknownPeer) {
  start_peers();
  alice_->node->streams().open(wire_.now(), 1, "carol", "logs", 2s);
  run(1900ms);
  EXPECT_EQ(opened(*alice_, 1), nullptr);
  ASSERT_TRUE(run(200ms, [&] { return opened(*alice_, 1) != nullptr; }));
  EXPECT_EQ(opened(*alice_, 1)->stream.error().code, Errc::kUnknownPeer);
}

TEST_F(StreamsTest, CanceledOpenNeverCompletes) {
  start_peers();
  bob_->node->streams().subscribe("logs");
  for (const std::uint64_t call : {1, 2}) {
    alice_->node->streams().open(wire_.now(), call, "bob", "logs", 1h);
  }
  run(1s);
  alice_->node->cancel(1);
  EXPECT_EQ(opened(*alice_, 1), nullptr);
  run(1s);
  for (const Event& event : bob_->events) {
    const auto* incoming = std::get_if<StreamIncoming>(&event);
    if (incoming) (void)bob_->node->streams().accept(incoming->id);
  }
  ASSERT_TRUE(run(1s, [&] { return opened(*alice_, 2) != nullptr; }));
  EXPECT_EQ(opened(*alice_, 1), nullptr);
}

TEST_F(StreamsTest, OpenTimesOutOnUnresponsivePeer) {
  start_peers();
  bob_->node->streams().subscribe("logs");
  bob_->host->down = true;
  alice_->node->streams().open(wire_.now(), 1, "bob", "logs", 2s);
  run(1900ms);
  EXPECT_EQ(opened(*alice_, 1), nullptr);
  ASSERT_TRUE(run(200ms, [&] { return opened(*alice_, 1) != nullptr; }));
  EXPECT_EQ(opened(*alice_, 1)->stream.error().code, Errc::kTimeout);
}

TEST_F(StreamsTest, ResetAbortsBothDirections) {
  serve_and_open();
  ASSERT_TRUE(alice_->node->streams().write(a_, pattern(0, 1000)));
  bob_->node->streams().reset(b_);
  EXPECT_EQ(read_error(*bob_->node, b_), Errc::kClosed);
  ASSERT_TRUE(run(1s, [&] { return last<StreamReadable>(*alice_) != nullptr; }));
  EXPECT_EQ(read_error(*alice_->node, a_), Errc::kCancelled);
  EXPECT_EQ(alice_->node->streams().write(a_, pattern(0, 1)).error().code, Errc::kCancelled);
  run(1s);
  EXPECT_EQ(alice_->node->messages().outstanding() + bob_->node->messages().outstanding(), 0u);
}

TEST_F(StreamsTest, ReleasingUnfinishedStreamResetsIt) {
  serve_and_open();
  alice_->node->streams().release(a_);
  ASSERT_TRUE(run(1s, [&] { return last<StreamReadable>(*bob_) != nullptr; }));
  EXPECT_EQ(read_error(*bob_->node, b_), Errc::kCancelled);
}

TEST_F(StreamsTest, PeerRestartAbortsStreams) {
  serve_and_open();
  bob_->host->down = true;
  bob_ = start(bob_->config, bob_->identity.clone(), bob_->host->endpoint, 6);
  ASSERT_TRUE(run(10s, [&] { return sees_online(*bob_, "alice"); }));
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("back")));
  ASSERT_TRUE(run(10s, [&] { return last<StreamReadable>(*alice_) != nullptr; }));
  EXPECT_EQ(read_error(*alice_->node, a_), Errc::kUnreachable);
}

TEST_F(StreamsTest, RestartedPeerOpensStreamWhileOldOneIsHeld) {
  serve_and_open();
  const StreamId former = b_;
  alice_->host->down = true;
  alice_ = start(alice_->config, alice_->identity.clone(), alice_->host->endpoint, 6);
  ASSERT_TRUE(run(10s, [&] { return sees_online(*alice_, "bob"); }));
  open();
  EXPECT_EQ(read_error(*bob_->node, former), Errc::kUnreachable);
  EXPECT_TRUE(transfer(*alice_, a_, *bob_, b_, 1000, 5s));
}

TEST_F(StreamsTest, AcknowledgedDataOutlivesWriterRestart) {
  serve_and_open();
  const ByteVector data = pattern(0, 300'000);
  ASSERT_EQ(alice_->node->streams().write(a_, data).value(), data.size());
  ASSERT_TRUE(alice_->node->streams().finish(a_));
  ASSERT_TRUE(
      run(5s, [&] { return alice_->node->streams().progress(a_).acknowledged > data.size(); }));
  const StreamId former = b_;
  alice_->host->down = true;
  alice_ = start(alice_->config, alice_->identity.clone(), alice_->host->endpoint, 6);
  ASSERT_TRUE(run(10s, [&] { return sees_online(*alice_, "bob"); }));
  open();
  EXPECT_TRUE(bob_->node->streams().progress(former).error);
  EXPECT_EQ(read_all(*bob_->node, former), data);
  EXPECT_TRUE(at_eof(*bob_->node, former));
}

TEST_F(StreamsTest, PeerTimeoutAbortsBothEnds) {
  serve_and_open();
  bob_->host->down = true;
  ASSERT_TRUE(alice_->node->streams().write(a_, pattern(0, 1000)));
  ASSERT_TRUE(run(16min, [&] { return last<StreamReadable>(*alice_) != nullptr; }));
  EXPECT_EQ(read_error(*alice_->node, a_), Errc::kUnreachable);
  bob_->host->down = false;
  alice_->node->streams().open(wire_.now(), 2, "bob", "logs", 30s);
  ASSERT_TRUE(run(40s, [&] { return read_error(*bob_->node, b_) == Errc::kUnreachable; }));
}

TEST_F(StreamsTest, SurvivesTwentySecondOutage) {
  serve_and_open();
  ASSERT_TRUE(alice_->node->streams().write(a_, pattern(0, 1000)));
  run(1s);
  bob_->host->down = true;
  run(20s);
  bob_->host->down = false;
  EXPECT_EQ(read_all(*bob_->node, b_), pattern(0, 1000));
  EXPECT_TRUE(transfer(*bob_, b_, *alice_, a_, 500'000, 60s));
}

TEST_F(StreamsTest, ClosedStreamsReleaseKcpStreams) {
  start_peers(16, 16);
  bob_->node->streams().subscribe("logs");
  for (std::uint64_t call = 1; call <= kIncomingMax + 8; ++call) {
    ASSERT_NO_FATAL_FAILURE(open(call));
    ASSERT_TRUE(transfer(*alice_, a_, *bob_, b_, 10, 5s));
    ASSERT_TRUE(transfer(*bob_, b_, *alice_, a_, 10, 5s));
    alice_->node->streams().release(a_);
    bob_->node->streams().release(b_);
  }
}

TEST_F(StreamsTest, RejectsOpenBeyondOwnLimit) {
  start_peers(kSmallLimit);
  bob_->node->streams().subscribe("logs");
  ASSERT_NO_FATAL_FAILURE(open());
  EXPECT_EQ(open_many(*alice_, "logs", kSmallShare + 9),
            (Results{{"ok", kSmallShare - 1}, {"E_LIMIT", 10}}));
  EXPECT_TRUE(transfer(*alice_, a_, *bob_, b_, 1000, 5s));
  alice_->node->streams().release(a_);
  run(1s);  // it counts until its FIN is acknowledged
  EXPECT_EQ(open_many(*alice_, "logs", 2), (Results{{"ok", 1}, {"E_LIMIT", 1}}));
}

TEST_F(StreamsTest, BusyPeerAndChannelLeaveStreamsForOthers) {
  start_peers(Config().streams_max, kSmallLimit);
  const auto carol = join_and_start("carol");
  for (const char* channel : {"logs", "web", "health"}) bob_->node->streams().subscribe(channel);
  EXPECT_EQ(open_many(*alice_, "logs", kSmallLimit),
            (Results{{"ok", kSmallShare}, {"E_REFUSED", kSmallLimit - kSmallShare}}));
  EXPECT_TRUE(open_many(*alice_, "web", 250).contains("E_REFUSED"));
  EXPECT_EQ(open_many(*alice_, "health", 10), (Results{{"ok", 10}}));
  EXPECT_EQ(open_many(*carol, "logs", 10), (Results{{"ok", 10}}));
}

TEST_F(StreamsTest, UnservedChannelLeavesPendingOpensForOthers) {
  serve_and_open();
  run(3s);
  for (std::size_t i = 0; i < kPendingOpensMax; ++i)
    alice_->node->streams().open(wire_.now(), ++last_call_, "@any", "unserved", 1h);
  alice_->node->streams().open(wire_.now(), 2, "@any", "logs", 1h);
  ASSERT_TRUE(run(2s, [&] {
    accept_all();
    return opened(*alice_, 2) != nullptr;
  }));
  EXPECT_TRUE(opened(*alice_, 2)->stream);
}

TEST_F(StreamsTest, PausedStreamsDoNotBlockAnActiveOne) {
  serve_and_open();
  const std::size_t first = alice_->events.size();
  ASSERT_EQ(open_many(*alice_, "logs", 600), (Results{{"ok", 600}}));
  const ByteVector chunk(kStreamChunkBytes);
  for (std::size_t i = first, end = alice_->events.size(); i < end; ++i) {
    const auto* result = std::get_if<StreamOpened>(&alice_->events[i]);
    if (!result) continue;
    ASSERT_TRUE(alice_->node->streams().write(*result->stream, chunk));
    if (i % 100 == 0) run(100ms);
  }
  run(5s);
  EXPECT_TRUE(transfer(*alice_, a_, *bob_, b_, 1'000'000, 30s));
}

TEST_F(StreamsTest, OversizedChunkResetsStream) {
  serve_and_open();
  ASSERT_TRUE(alice_channels().send({KcpStreamKind::kStream, "logs", a_.number}, 0,
                                    pattern(0, kStreamChunkBytes + 1)));
  ASSERT_TRUE(alice_->node->streams().finish(a_));
  run(2s);
  const auto got = bob_->node->streams().take(b_);
  ASSERT_FALSE(got);
  EXPECT_EQ(got.error().code, Errc::kTooLarge);
  EXPECT_TRUE(run(2s, [&] { return alice_->node->streams().is_terminated(a_); }));
}

TEST_F(StreamsTest, AbandonedStreamsCountTowardLimit) {
  start_peers(Config().streams_max, 16);
  bob_->node->streams().subscribe("logs");
  for (std::uint64_t call = 1; call <= 13; ++call) {
    ASSERT_NO_FATAL_FAILURE(open(call));
    ASSERT_TRUE(transfer(*bob_, b_, *alice_, a_, 10, 5s));
    alice_channels().abort_stream({KcpStreamKind::kStream, "logs", a_.number});
  }
  alice_->node->streams().open(wire_.now(), 1000, "bob", "logs", 10s);
  ASSERT_TRUE(run(5s, [&] { return opened(*alice_, 1000) != nullptr; }));
  EXPECT_EQ(opened(*alice_, 1000)->stream.error().code, Errc::kRefused);
}

TEST_F(StreamsTest, ResetStreamsCountUntilTheApplicationReleasesThem) {
  start_peers(Config().streams_max, 16);
  bob_->node->streams().subscribe("logs");
  for (std::uint64_t call = 1; call <= 13; ++call) {
    ASSERT_NO_FATAL_FAILURE(open(call));
    alice_->node->streams().release(a_);
  }
  EXPECT_EQ(open_many(*alice_, "logs", 1), (Results{{"E_REFUSED", 1}}));
  bob_->node->streams().release(b_);
  EXPECT_EQ(open_many(*alice_, "logs", 1), (Results{{"ok", 1}}));
}

TEST_F(StreamsTest, ResetFreesReleasedStreamWithPendingFin) {
  serve_and_open();
  Streams& bob_streams = bob_->node->streams();
  ASSERT_TRUE(transfer(*alice_, a_, *bob_, b_, 10, 5s));
  while (bob_streams.write(b_, pattern(0, 1 << 20))) run(1s);  // Alice does not read
  ASSERT_TRUE(bob_streams.finish(b_));
  bob_streams.release(b_);
  ASSERT_TRUE(at_eof(*bob_->node, b_));
  alice_->node->streams().reset(a_);
  run(2s);
  EXPECT_FALSE(at_eof(*bob_->node, b_));
}

TEST_F(StreamsTest, FreesStreamResetBeforeAccept) {
  start_peers();
  bob_->node->streams().subscribe("logs");
  alice_->node->streams().open(wire_.now(), 1, "bob", "logs", 10s);
  ASSERT_TRUE(run(5s, [&] { return last<StreamIncoming>(*bob_) != nullptr; }));
  alice_->node->streams().cancel(1);
  run(1s);
  const StreamId id = last<StreamIncoming>(*bob_)->id;
  EXPECT_EQ(read_error(*bob_->node, id), Errc::kCancelled);
  EXPECT_FALSE(bob_->node->streams().accept(id));
  EXPECT_EQ(read_error(*bob_->node, id), Errc::kClosed);
}

// An end of file must mean that everything has arrived, and a reader that waits must be woken.
TEST_F(StreamsTest, OwnPortDeliversEverythingOrFails) {
  start_peers();
  Streams& streams = alice_->node->streams();
  streams.subscribe("tcp:80");
  std::mt19937 random(1);
  int complete = 0;
  for (std::uint64_t call = 1; call <= 200; ++call) {
    alice_->events.clear();
    streams.open(wire_.now(), call, "alice", "tcp:80", 1s);
    ASSERT_TRUE(run(1s, [&] { return opened(*alice_, call) != nullptr; }));
    StreamId writer = opened(*alice_, call)->stream.value();
    StreamId reader = last<StreamIncoming>(*alice_)->id;
    ASSERT_TRUE(streams.accept(reader));
    if (random() % 2 == 0) std::swap(writer, reader);

    std::size_t written = 0;
    ByteVector received;
    for (auto steps = random() % 12; steps > 0; --steps) {
      if (random() % 3 > 0) {
        const ByteVector data = pattern(written, 1 + random() % (1u << random() % 17));
        written += streams.write(writer, data).value_or(0);
      } else if (const auto chunk = streams.take(reader)) {
        received.insert(received.end(), chunk->begin(), chunk->end());
      }
      ASSERT_LE(written - received.size(), LocalStreams::kWindowBytes);
    }
    const bool waits = random() % 2 == 0;
    if (waits) std::ranges::copy(read_all(*alice_->node, reader), std::back_inserter(received));
    run(1ms);
    alice_->events.clear();
    const bool finishes = random() % 2 == 0;
    if (finishes) (void)streams.finish(writer);
    streams.release(writer);
    run(1ms);
    const auto wakes_reader = [&](const Event& event) {
      const auto* readable = std::get_if<StreamReadable>(&event);
      return readable && readable->id == reader;
    };
    EXPECT_TRUE(!waits || std::ranges::any_of(alice_->events, wakes_reader));
    std::ranges::copy(read_all(*alice_->node, reader), std::back_inserter(received));
    EXPECT_TRUE(received == pattern(0, written));
    EXPECT_EQ(at_eof(*alice_->node, reader), finishes);
    EXPECT_FALSE(streams.write(reader, bytes_of("x")));
    streams.release(reader);
    complete += finishes;
  }
  EXPECT_GT(complete, 0);
}

TEST_F(StreamsTest, TransfersIntactOverLossyPath) {
  serve_and_open();
  int sent = 0;
  wire_.drop = [&](const Endpoint&, const Endpoint&) { return ++sent % 11 == 0; };
  EXPECT_TRUE(transfer(*alice_, a_, *bob_, b_, 200'000, 120s));
}

}  // namespace
}  // namespace ginnel::node

// Tests both ends of Channels in virtual time, over a link that delays, drops, duplicates and
// reorders packets.
#include "node/channels/channels.h"

#include <gtest/gtest.h>

#include <functional>

#include "base/reader.h"
#include "base/rng.h"
#include "base/timers.h"
#include "node/testing/channels_path.h"
#include "proto/wire/acknowledgement.h"

namespace ginnel::node {
namespace {

using wire::ControlType;
using wire::FrameType;

constexpr std::size_t kFrameBufferBytes = 1168;  // of a packet's plaintext (packet_builder.cc)
constexpr std::size_t kHeader = wire::kMessageHeaderBytes;
const KcpStreamKey kChat{KcpStreamKind::kMessages, "chat"};
constexpr std::size_t kMebibyte = std::size_t{1} << 20;

ByteVector filled(std::size_t size, int value) {
  return ByteVector(size, static_cast<std::byte>(value));
}

struct Side {
  Side(const Channels::Options& options, std::size_t budget_bytes, std::size_t reserve_bytes)
      : budget(budget_bytes, reserve_bytes),
        channels(std::make_unique<Channels>(options, budget)) {}

  MemoryBudget budget;
  std::unique_ptr<Channels> channels;
  ChannelsPath path;
  std::vector<std::string> arrived;   // MessageArrived, by channel
  std::vector<std::string> writable;  // KcpStreamWritable, by channel
  std::vector<std::pair<ControlType, ByteVector>> control;
  std::vector<Channels::Drop> drops;
};

struct InFlightPacket {
  Side* to;
  ByteVector frames;
};

class ChannelsTest : public ::testing::Test {
 protected:
  struct Link {
    Nanoseconds delay = 10ms;
    Nanoseconds jitter = 0ns;
    double loss = 0;
    double duplicate = 0;
  };

  void open(std::size_t budget_bytes = 64 * kMebibyte,
            std::size_t reserve_bytes = kReceiveReserveBytes) {
    a_ = std::make_unique<Side>(Channels::Options{.own_epoch = 7, .peer_epoch = 9}, budget_bytes,
                                reserve_bytes);
    b_ = std::make_unique<Side>(Channels::Options{.own_epoch = 9, .peer_epoch = 7}, budget_bytes,
                                reserve_bytes);
  }
  void SetUp() override { open(); }

  // Returns true once `done` does, or false on timeout or when there are no more events.
  bool run(Nanoseconds limit, const std::function<bool()>& done) {
    const Instant end = now_ + limit;
    for (;;) {
      const auto next = step();
      if (done()) return true;
      if (!next || *next > end) break;
      now_ = std::max(now_, *next);
      deliver();
    }
    now_ = end;
    return false;
  }
  void run(Nanoseconds time) {
    run(time, [] { return false; });
  }
  std::optional<Instant> step() {
    if (write_) write_();
    std::optional<Instant> next;
    for (const auto& [from, to] : {std::pair(a_.get(), b_.get()), std::pair(b_.get(), a_.get())}) {
      from->channels->handle_timeout(now_);
      if (from->budget.take_freed()) from->channels->handle_budget_freed();
      record_events(*from);
      if (consume_) consume_(*from);
      if (from->budget.take_freed()) from->channels->handle_budget_freed();
      record_events(*from);
      send_frames(*from, *to);
      next = earlier(next, earlier(from->channels->next_timeout(), from->path.next_timeout(now_)));
    }
    if (!in_flight_.empty()) next = earlier(next, in_flight_.begin()->first.first);
    return next;
  }
  void record_events(Side& end) {
    while (auto event = end.channels->poll_event()) {
      if (auto* arrived = std::get_if<MessageArrived>(&*event)) {
        end.arrived.push_back(arrived->kcp_stream.channel);
      } else if (auto* writable = std::get_if<KcpStreamWritable>(&*event)) {
        end.writable.push_back(writable->kcp_stream.channel);
      } else if (auto* control = std::get_if<ControlArrived>(&*event)) {
        if (const auto reset = wire::parse<wire::KcpStreamReset>(control->body);
            reset && control->type == ControlType::kKcpStreamReset) {
          end.channels->handle_reset(reset->kcp_stream);
        }
        end.control.emplace_back(control->type, std::move(control->body));
      }
    }
  }
  void send_frames(Side& from, Side& to) {
    for (ByteVector packet; !(packet = from.path.poll(now_, *from.channels)).empty();)
      transmit(to, packet);
  }
  void transmit(Side& to, const ByteVector& packet) {
    if (rng_.chance(link_.loss)) return;
    for (int copies = rng_.chance(link_.duplicate) ? 2 : 1; copies > 0; --copies) {
      const Instant at = now_ + link_.delay + rng_.between(Nanoseconds(0), link_.jitter);
      in_flight_.emplace(std::pair(at, ++serial_), InFlightPacket{&to, packet});
    }
  }
  void deliver() {
    while (!in_flight_.empty() && in_flight_.begin()->first.first <= now_) {
      const InFlightPacket packet = std::move(in_flight_.begin()->second);
      in_flight_.erase(in_flight_.begin());
      wire::FrameReader frames(packet.frames);
      while (const auto frame = frames.next()) {
        const auto handled = packet.to->path.handle_frame(now_, *packet.to->channels, *frame);
        if (!handled) packet.to->drops.push_back(handled.error());
      }
      record_events(*packet.to);
    }
  }
  // Makes B consume every message into `received_`.
  void consume_all_at_b() {
    consume_ = [this](Side& end) {
      if (&end == b_.get()) consume_ready(end);
    };
  }
  void consume_ready(Side& end) {
    for (const KcpStreamKey& key : end.channels->readable_streams()) {
      while (auto message = end.channels->take(key)) {
        received_.emplace_back(key.channel, std::move(message->data));
      }
    }
  }
  std::size_t received_on(std::string_view channel) const {
    return static_cast<std::size_t>(
        std::ranges::count(received_, channel, [](const auto& entry) { return entry.first; }));
  }
  bool send(std::string_view channel, ConstBytes data, std::uint64_t id = 0) {
    return a_->channels->send(channel, id, data).has_value();
  }
  // Sends a message at the start of an outage and returns its delivery latency, measured from when
  // the link is restored and `notify` is called.
  Nanoseconds latency_after_outage(ConstBytes message, Nanoseconds outage,
                                   const std::function<void()>& notify) {
    consume_all_at_b();
    EXPECT_TRUE(send("chat", bytes_of("first")));
    EXPECT_TRUE(run(1s, [&] { return received_.size() == 1; }));
    link_.loss = 1;
    EXPECT_TRUE(send("chat", message));
    run(outage);
    link_.loss = 0;
    notify();
    const Instant start = now_;
    EXPECT_TRUE(run(60s, [&] { return received_.size() == 2; }));
    return now_ - start;
  }

  Link link_;
  Rng rng_ = Rng::from_seed(5);
  Instant now_;
  std::uint64_t serial_ = 0;
  std::map<std::pair<Instant, std::uint64_t>, InFlightPacket> in_flight_;
  std::function<void()> write_;         // A's application; runs every step
  std::function<void(Side&)> consume_;  // runs on both sides every step
  std::vector<std::pair<std::string, ByteVector>> received_;
  std::unique_ptr<Side> a_;
  std::unique_ptr<Side> b_;
};

// --- delivery ---

TEST_F(ChannelsTest, DeliversExactlyOnceInOrderOverLossyLink) {
  link_ = {.delay = 20ms, .jitter = 15ms, .loss = 0.1, .duplicate = 0.05};
  consume_all_at_b();
  std::vector<ByteVector> sent;
  write_ = [&] {
    while (sent.size() < 400) {
      const auto size = static_cast<std::size_t>(rng_.below(sent.size() % 40 == 0 ? 90'000 : 2000));
      ByteVector data = filled(size, static_cast<int>(sent.size() % 251));
      if (!send("chat", data)) break;
      sent.push_back(std::move(data));
    }
  };
  ASSERT_TRUE(run(600s, [&] { return received_.size() == 400; }));
  run(60s);  // check for duplicates
  ASSERT_EQ(received_.size(), 400u);
  for (std::size_t i = 0; i < sent.size(); ++i) EXPECT_EQ(received_[i].second, sent[i]) << i;
}

TEST_F(ChannelsTest, StreamsResumeAfterGoingIdle) {
  link_ = {.delay = 20ms, .jitter = 60ms, .loss = 0.2, .duplicate = 0.2};
  consume_all_at_b();
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(send("chat", filled(static_cast<std::size_t>(rng_.below(3000)), i % 251)));
    ASSERT_TRUE(a_->channels->send_control(ControlType::kMessageAck, filled(8, i % 251)));
    const auto count = static_cast<std::size_t>(i) + 1;
    ASSERT_TRUE(run(60s, [&] { return received_.size() == count && b_->control.size() == count; }));
  }
  run(60s);  // check for duplicates
  ASSERT_EQ(received_.size(), 300u);
  ASSERT_EQ(b_->control.size(), 300u);
  for (int i = 0; i < 300; ++i) {
    const auto at = static_cast<std::size_t>(i);
    EXPECT_EQ(b_->control[at].second, filled(8, i % 251));
    for (const std::byte byte : received_[at].second) ASSERT_EQ(byte, std::byte(i % 251));
  }
}

TEST_F(ChannelsTest, SlowReaderReceivesMixedSizesIntact) {
  link_ = {.delay = 5ms, .jitter = 2ms, .loss = 0.03, .duplicate = 0.03};
  const std::size_t window_before = b_->budget.window_available();
  std::list<ByteVector> sent;
  for (int round = 0; round < 1500; ++round) {
    ByteVector data(static_cast<std::size_t>(rng_.below(1u << rng_.below(18))));
    rng_.fill(data);
    const auto split = static_cast<std::size_t>(rng_.below(data.size() + 1));
    const Payload payload =
        std::make_shared<ByteVector>(to_vector(ConstBytes(data).subspan(split)));
    if (round < 600 && a_->channels->send(kChat, 0, ConstBytes(data).first(split), payload))
      sent.push_back(data);
    run(10ms);
    while (rng_.chance(0.45) && b_->channels->has_message(kChat)) {
      ASSERT_FALSE(sent.empty());
      ASSERT_EQ(b_->channels->take(kChat)->data, sent.front());
      sent.pop_front();
    }
  }
  EXPECT_TRUE(sent.empty());
  EXPECT_EQ(a_->budget.used() + b_->budget.used(), 0u);
  EXPECT_EQ(b_->budget.window_available(), window_before);
}

TEST_F(ChannelsTest, EmitsOneEventPerMessageAndPreservesId) {
  ASSERT_TRUE(send("chat", bytes_of("one"), 41));
  ASSERT_TRUE(send("chat", bytes_of("two"), 42));
  run(1s);
  ASSERT_EQ(b_->arrived, std::vector<std::string>{"chat"});
  EXPECT_TRUE(b_->channels->has_message(kChat));
  EXPECT_EQ(b_->channels->take("chat")->id, 41u);
  record_events(*b_);
  EXPECT_EQ(b_->arrived.size(), 2u);
  EXPECT_EQ(b_->channels->take("chat")->id, 42u);
  EXPECT_FALSE(b_->channels->take("chat"));
}

TEST_F(ChannelsTest, ReferencesPayloadUntilAcknowledgedOrAbandoned) {
  const Payload payload = std::make_shared<ByteVector>(filled(5000, 'x'));
  ASSERT_TRUE(a_->channels->send(kChat, 1, bytes_of("prefix"), payload));
  EXPECT_EQ(payload.use_count(), 2);
  run(1s);
  EXPECT_EQ(payload.use_count(), 1);
  EXPECT_EQ(as_string_view(b_->channels->take(kChat).value().data),
            "prefix" + std::string(5000, 'x'));
  ASSERT_TRUE(a_->channels->send(kChat, 2, {}, payload));
  (void)a_->channels->abandon_unacked();
  EXPECT_EQ(payload.use_count(), 1);
}

TEST_F(ChannelsTest, ConvertsPeerTimeUsingLatestTransmission) {
  const Instant wrap = Instant{} + std::chrono::milliseconds(std::int64_t{1} << 32);
  ASSERT_TRUE(send("chat", bytes_of("x")));
  ByteVector frame(kFrameBufferBytes);
  Channels::Packet packet;
  ASSERT_GT(a_->channels->poll_frame(wrap + -9s, packet, frame), 0u);
  a_->channels->declare_all_lost(wrap + -1s);
  frame.resize(a_->channels->poll_frame(wrap + -1s, packet, frame));
  now_ = now_ + 100s;
  ASSERT_TRUE(b_->channels->handle_kcp(now_, FrameType::kKcp,
                                       ConstBytes(frame).subspan(wire::kFrameHeaderBytes)));
  EXPECT_EQ(b_->channels->to_local(2000) - now_, 3s);
  EXPECT_EQ(b_->channels->to_local(0u - 5000u) - now_, -4s);
}

// After a 20 s outage probes are a second apart. An immediate one reveals the losses in one RTT.
TEST_F(ChannelsTest, RetransmitsImmediatelyWhenPeerRecovers) {
  const auto peer_recovers = [&] { a_->path.transport.resume(); };
  EXPECT_LE(latency_after_outage(filled(30'000, 1), 20s, peer_recovers), 4 * link_.delay);
}

// Regression test for chaos seed 10: incoming traffic can mask a one-way outage.
TEST_F(ChannelsTest, RetransmitsImmediatelyOnPathChange) {
  const auto path_changes = [&] { a_->path.transport.restart(); };
  EXPECT_LE(latency_after_outage(bytes_of("second"), 5s, path_changes), 2 * link_.delay);
}

TEST_F(ChannelsTest, EmptyChannelAcceptsOneMaxSizeMessage) {
  consume_all_at_b();
  const ByteVector largest = filled(wire::kParcelBytesMax, 3);
  ASSERT_TRUE(send("bulk", largest));
  const auto more = a_->channels->send("bulk", 0, bytes_of("x"));
  ASSERT_FALSE(more);
  EXPECT_EQ(more.error(), Channels::SendError::kWouldBlock);
  ASSERT_TRUE(run(120s, [&] { return received_.size() == 1; }));
  EXPECT_EQ(received_[0].second, largest);
  const auto larger = a_->channels->send("bulk", 0, filled(wire::kParcelBytesMax + 1, 3));
  ASSERT_FALSE(larger);
  EXPECT_EQ(larger.error(), Channels::SendError::kTooLarge);
}

TEST_F(ChannelsTest, BulkMessageDoesNotDelayOtherChannel) {
  consume_all_at_b();
  ASSERT_TRUE(send("bulk", filled(wire::kParcelBytesMax, 3)));
  run(100ms);
  ASSERT_TRUE(received_.empty());
  ASSERT_TRUE(send("chat", bytes_of("now")));
  const Instant start = now_;
  ASSERT_TRUE(run(2s, [&] { return received_on("chat") == 1; }));
  EXPECT_LE(now_ - start, 2 * link_.delay);
  EXPECT_EQ(received_on("bulk"), 0u);
}

TEST_F(ChannelsTest, PrioritizesSparseStreamsWithoutStarvingBulk) {
  ASSERT_TRUE(send("bulk0", filled(kMebibyte - kHeader, 1)));
  ASSERT_TRUE(send("bulk1", filled(kMebibyte - kHeader, 1)));
  ASSERT_TRUE(send("chat", filled(60'000, 1)));
  std::map<std::uint32_t, int> frames;
  std::vector<std::uint32_t> order;
  std::array<std::byte, kFrameBufferBytes> buffer{};
  Channels::Packet packet;
  for (int i = 0; i < 30 && a_->channels->poll_frame(now_, packet, buffer) > 0; ++i) {
    const std::uint32_t kcp_stream = Reader(ConstBytes(buffer).subspan(7)).u32le();
    ++frames[kcp_stream];
    order.push_back(kcp_stream);
  }
  ASSERT_EQ(order.size(), 30u);
  EXPECT_EQ(order.front(), 3u);
  EXPECT_EQ(frames[3], 27);
  EXPECT_EQ(frames[1] + frames[2], 3);
  EXPECT_GT(frames[1], 0);
  EXPECT_GT(frames[2], 0);
}

TEST_F(ChannelsTest, ChannelsShareInitialWindow) {
  link_.delay = 1s;
  for (int i = 0; i < 16; ++i)
    ASSERT_TRUE(send("bulk" + std::to_string(i), filled(kMebibyte - kHeader, 1)));
  run(100ms);
  EXPECT_NEAR(static_cast<double>(in_flight_.size() * kFrameBufferBytes), 48'000, 2000);
}

// --- windows ---

TEST_F(ChannelsTest, FullWindowBlocksThenSignalsWritableOnce) {
  link_.delay = 0ms;  // the window grows with the BDP
  std::size_t sent = 0;
  while (send("chat", filled(10'000, 1))) ++sent;
  EXPECT_EQ(sent, kChannelWindowBytes / (10'000 + kHeader));
  EXPECT_FALSE(send("chat", filled(10'000, 1)));
  EXPECT_TRUE(send("other", bytes_of("x")));
  consume_all_at_b();
  ASSERT_TRUE(run(10s, [&] { return !a_->writable.empty(); }));
  EXPECT_EQ(a_->writable, std::vector<std::string>{"chat"});
  EXPECT_LE(a_->channels->outstanding(), kChannelWindowBytes / 2 + kHeader + 1);
  EXPECT_TRUE(send("chat", filled(10'000, 1)));
  ASSERT_TRUE(run(10s, [&] { return received_on("chat") == sent + 1; }));
  EXPECT_EQ(a_->writable.size(), 1u);
}

TEST_F(ChannelsTest, SignalsWritableOnlyWhenBlockedMessageFits) {
  consume_all_at_b();
  const ByteVector large = filled(kMebibyte, 1);
  ASSERT_TRUE(send("chat", large));
  ASSERT_FALSE(send("chat", large));
  ASSERT_TRUE(run(10s, [&] { return !a_->writable.empty(); }));
  EXPECT_TRUE(send("chat", large));
}

TEST_F(ChannelsTest, RetransmitsEverythingOnNewTransport) {
  consume_all_at_b();
  ASSERT_TRUE(send("chat", bytes_of("x")));
  ASSERT_FALSE(ChannelsPath().poll(now_, *a_->channels).empty());
  a_->channels->declare_all_lost(now_);
  EXPECT_TRUE(run(1s, [&] { return received_.size() == 1; }));
}

TEST_F(ChannelsTest, UnreadMessageBlocksOnlyItsChannel) {
  consume_ = [this](Side& end) {
    if (&end != b_.get()) return;
    while (auto message = end.channels->take("fast")) {
      received_.emplace_back("fast", std::move(message->data));
    }
  };
  std::size_t slow = 0;
  write_ = [&] {
    while (send("slow", filled(50'000, 1))) ++slow;
  };
  run(30s);
  // At most the receiver's window, the messages that are ready there, and the sender's window.
  EXPECT_GE(slow * 50'000, 2 * kChannelWindowBytes - 100'000);
  EXPECT_LE(slow * 50'000, 2 * kChannelWindowMax + 50'000);
  ASSERT_TRUE(send("fast", bytes_of("x")));
  EXPECT_TRUE(run(1s, [&] { return received_.size() == 1; }));
}

// The windows shrink with data in flight, because they share the receiver's budget.
TEST_F(ChannelsTest, UnreadChannelsGoIdleOnLossyLink) {
  link_ = {.delay = 50ms, .loss = 0.03};
  write_ = [&] {
    for (char name = 'a'; name < 'i'; ++name) {
      while (send(std::string(1, name), filled(50'000, 1))) {
      }
    }
  };
  run(30s);
  const std::uint64_t before = serial_;
  run(10s);
  EXPECT_LT(serial_ - before, 100u);
}

TEST_F(ChannelsTest, EnforcesChannelCountAndNameLimits) {
  for (std::size_t i = 0; i < kChannelsMax; ++i) {
    ASSERT_TRUE(send("channel" + std::to_string(i), bytes_of("x")));
  }
  const auto more = a_->channels->send("one more", 0, bytes_of("x"));
  ASSERT_FALSE(more);
  EXPECT_EQ(more.error(), Channels::SendError::kTooManyStreams);
  EXPECT_EQ(a_->channels->send("", 0, {}).error(), Channels::SendError::kBadChannel);
  EXPECT_EQ(a_->channels->send(std::string(65, 'x'), 0, {}).error(),
            Channels::SendError::kBadChannel);
}

// --- the node's budget ---

TEST_F(ChannelsTest, ChargesAndReleasesBudgetExactly) {
  ASSERT_TRUE(send("chat", filled(1000, 1)));
  ASSERT_TRUE(send("other", filled(500, 1)));
  EXPECT_EQ(a_->budget.used(), 1500 + 2 * (kHeader + kQueueEntryOverheadBytes));
  EXPECT_EQ(a_->channels->outstanding(), 1500 + 2 * kHeader);
  run(1s);
  EXPECT_EQ(a_->budget.used(), 0u);
  EXPECT_EQ(b_->budget.used(), 1500 + 2 * kHeader);
  (void)b_->channels->take("chat");
  EXPECT_EQ(b_->budget.used(), 500 + kHeader);
  b_->channels.reset();
  EXPECT_EQ(b_->budget.used(), 0u);
}

TEST_F(ChannelsTest, ExhaustedBudgetBlocksThenSignalsWritable) {
  open(kMebibyte, 0);
  ASSERT_TRUE(send("one", filled(900'000, 1)));
  const auto rejected = a_->channels->send("two", 0, filled(400'000, 1));
  ASSERT_FALSE(rejected);
  EXPECT_EQ(rejected.error(), Channels::SendError::kWouldBlock);
  consume_all_at_b();
  ASSERT_TRUE(run(10s, [&] { return !a_->writable.empty(); }));
  EXPECT_EQ(a_->writable, std::vector<std::string>{"two"});
  EXPECT_TRUE(send("two", filled(400'000, 1)));
}

TEST_F(ChannelsTest, ReceiverWaitsForBudget) {
  open(kMebibyte, 500'000);
  b_->budget.charge_receive(900'000);
  consume_all_at_b();
  ASSERT_TRUE(send("chat", filled(400'000, 1)));
  run(5s);
  EXPECT_TRUE(received_.empty());
  b_->budget.release_receive(900'000);
  EXPECT_TRUE(run(5s, [&] { return received_.size() == 1; }));
}

TEST_F(ChannelsTest, MessagesExceedingBudgetArriveSequentially) {
  open(5 * kMebibyte, 2 * kMebibyte);
  const auto sender_budget = std::make_unique<MemoryBudget>(64 * kMebibyte);
  a_->channels = std::make_unique<Channels>(Channels::Options{7, 9}, *sender_budget);
  consume_all_at_b();
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(send("bulk" + std::to_string(i), filled(2 * kMebibyte, i)));
  }
  EXPECT_TRUE(run(60s, [&] { return received_.size() == 4; }));
  a_->channels.reset();
}

// An outage longer than kStallTimeout passes reservations on to the next messages, which also
// stall, until partial messages hold almost the whole budget.
TEST_F(ChannelsTest, PartialMessagesFillingBudgetStillComplete) {
  open(5 * kMebibyte, 0);
  const auto sender_budget = std::make_unique<MemoryBudget>(64 * kMebibyte);
  a_->channels = std::make_unique<Channels>(Channels::Options{7, 9}, *sender_budget);
  consume_all_at_b();
  for (int i = 0; i < 6; ++i) {
    ASSERT_TRUE(send("bulk" + std::to_string(i), filled(2 * kMebibyte, i)));
  }
  ASSERT_TRUE(run(60s, [&] { return b_->budget.used() > 4 * kMebibyte; }));
  link_.loss = 1;
  run(100s);
  EXPECT_GT(b_->budget.used(), 2 * kMebibyte);
  EXPECT_TRUE(received_.empty());
  link_.loss = 0;
  EXPECT_TRUE(run(300s, [&] { return received_.size() == 6; }));
  a_->channels.reset();
}

TEST_F(ChannelsTest, MutuallyFullBudgetsDoNotDeadlock) {
  open(4 * kMebibyte, kMebibyte + kHeader);
  consume_ = [this](Side& end) { consume_ready(end); };
  std::size_t sent = 0;
  for (int i = 0; i < 4; ++i) {
    const std::string channel = "bulk" + std::to_string(i);
    for (Side* end : {a_.get(), b_.get()}) {
      if (end->channels->send(channel, 0, filled(kMebibyte - kHeader, i))) ++sent;
    }
  }
  EXPECT_EQ(sent, 4u);  // sends may not use the reserve
  EXPECT_TRUE(run(60s, [&] { return received_.size() == sent; }));
}

// --- epochs ---

TEST_F(ChannelsTest, DropsPacketFromPreviousSenderEpoch) {
  consume_all_at_b();
  ASSERT_TRUE(send("chat", bytes_of("of the first run")));
  step();
  ASSERT_FALSE(in_flight_.empty());
  const auto delayed = std::exchange(in_flight_, {});
  a_->channels = std::make_unique<Channels>(Channels::Options{8, 9}, a_->budget);
  b_->channels = std::make_unique<Channels>(Channels::Options{9, 8}, b_->budget);
  for (const auto& [at, packet] : delayed) in_flight_.emplace(at, packet);
  run(5s);
  EXPECT_TRUE(received_.empty());
  EXPECT_EQ(b_->drops, std::vector<Channels::Drop>(delayed.size(), Channels::Drop::kEpochMismatch));
  ASSERT_TRUE(send("chat", bytes_of("of the second run")));
  ASSERT_TRUE(run(5s, [&] { return received_.size() == 1; }));
  EXPECT_EQ(as_string_view(received_[0].second), "of the second run");
}

TEST_F(ChannelsTest, DropsPacketForPreviousReceiverEpoch) {
  consume_all_at_b();
  ASSERT_TRUE(send("chat", filled(200'000, 1)));
  run(15ms);
  b_->channels = std::make_unique<Channels>(Channels::Options{10, 7}, b_->budget);
  run(30s);
  EXPECT_TRUE(received_.empty());
  EXPECT_EQ(b_->budget.used(), 0u);
  ASSERT_FALSE(b_->drops.empty());
  EXPECT_EQ(b_->drops.front(), Channels::Drop::kEpochMismatch);
}

// --- abandoning messages ---

TEST_F(ChannelsTest, AbandonReturnsUntransmittedMessagesAndRequests) {
  consume_all_at_b();
  ASSERT_TRUE(send("chat", bytes_of("arrives")));
  ASSERT_TRUE(run(1s, [&] { return received_.size() == 1; }));
  link_.loss = 1;
  ASSERT_TRUE(send("chat", bytes_of("sent and lost"), 1));
  run(1s);
  ASSERT_TRUE(send("chat", bytes_of("never sent"), 2));
  ASSERT_TRUE(a_->channels->send({KcpStreamKind::kRequests, "chat"}, 3, {}));
  ASSERT_TRUE(a_->channels->send({KcpStreamKind::kReplies, "chat"}, 4, {}));
  EXPECT_EQ(a_->channels->abandon_unacked(), (std::vector<std::uint64_t>{2, 3}));
  EXPECT_EQ(a_->budget.used(), 0u);
  EXPECT_TRUE(a_->channels->abandon_unacked().empty());
}

// An abandoned message must not be delivered later.
TEST_F(ChannelsTest, ContinuesOnNewStreamAfterAbandon) {
  consume_all_at_b();
  link_.loss = 1;
  ASSERT_TRUE(send("chat", filled(300'000, 1)));
  run(20s);
  EXPECT_TRUE(a_->channels->abandon_unacked().empty());
  link_.loss = 0;
  ASSERT_TRUE(send("chat", bytes_of("after")));
  ASSERT_TRUE(run(10s, [&] { return received_.size() == 1; }));
  run(100s);
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_EQ(as_string_view(received_[0].second), "after");
  EXPECT_EQ(b_->budget.used(), 0u);
}

TEST_F(ChannelsTest, PreservesOrderAcrossStreamReset) {
  ASSERT_TRUE(send("chat", bytes_of("one")));
  ASSERT_TRUE(send("chat", bytes_of("two")));
  run(1s);
  link_.loss = 1;
  ASSERT_TRUE(send("chat", bytes_of("lost")));
  run(1s);
  EXPECT_TRUE(a_->channels->abandon_unacked().empty());
  link_.loss = 0;
  ASSERT_TRUE(send("chat", bytes_of("three")));
  run(10s);
  consume_all_at_b();
  ASSERT_TRUE(run(10s, [&] { return received_.size() == 3; }));
  EXPECT_EQ(as_string_view(received_[0].second), "one");
  EXPECT_EQ(as_string_view(received_[1].second), "two");
  EXPECT_EQ(as_string_view(received_[2].second), "three");
}

TEST_F(ChannelsTest, DelayedPacketDoesNotReopenResetStream) {
  consume_all_at_b();
  ASSERT_TRUE(send("chat", bytes_of("given up")));
  step();
  const auto delayed = std::exchange(in_flight_, {});
  ASSERT_FALSE(delayed.empty());
  EXPECT_TRUE(a_->channels->abandon_unacked().empty());
  run(1s);
  for (const auto& [at, packet] : delayed) in_flight_.emplace(std::pair(now_, ++serial_), packet);
  run(1s);
  EXPECT_TRUE(received_.empty());
  ASSERT_FALSE(b_->drops.empty());
  EXPECT_EQ(b_->drops.front(), Channels::Drop::kStreamReset);
}

TEST_F(ChannelsTest, RepeatedResetsDoNotExhaustStreams) {
  consume_all_at_b();
  for (std::size_t i = 0; i < 3 * kChannelsMax; ++i) {
    ASSERT_TRUE(send("chat", filled(5000, 1)));
    run(1ms);
    (void)a_->channels->abandon_unacked();
    run(1s);
  }
  ASSERT_TRUE(send("chat", bytes_of("last")));
  ASSERT_TRUE(run(
      5s, [&] { return !received_.empty() && as_string_view(received_.back().second) == "last"; }));
}

TEST_F(ChannelsTest, KindsUseSeparateStreams) {
  const KcpStreamKey requests{KcpStreamKind::kRequests, "chat"};
  ASSERT_TRUE(send("chat", bytes_of("message"), 1));
  ASSERT_TRUE(a_->channels->send(requests, 2, bytes_of("request")));
  run(1s);
  EXPECT_EQ(b_->channels->readable_streams(), (std::set<KcpStreamKey>{kChat, requests}));
  EXPECT_EQ(as_string_view(b_->channels->take(requests)->data), "request");
  EXPECT_EQ(as_string_view(b_->channels->take("chat")->data), "message");
}

// --- cancellation ---

TEST_F(ChannelsTest, SkipsCanceledMessages) {
  ASSERT_TRUE(send("chat", bytes_of("one"), 1));
  ASSERT_TRUE(send("chat", bytes_of("two"), 2));
  ASSERT_TRUE(send("chat", bytes_of("three"), 3));
  b_->channels->cancel(2);  // before it has arrived
  run(1s);
  b_->channels->cancel(1);  // already at the head
  const auto next = b_->channels->take("chat");
  ASSERT_TRUE(next);
  EXPECT_EQ(next->id, 3u);
  EXPECT_EQ(b_->budget.used(), 0u);
}

TEST_F(ChannelsTest, CancelReleasesBudgetWithoutReader) {
  constexpr std::uint64_t kMany = kCancelledMax + 100;
  for (std::uint64_t id = 1; id <= kMany; ++id)
    ASSERT_TRUE(send(id % 2 ? "odd" : "even", bytes_of("hi"), id));
  run(2s);
  for (std::uint64_t id = 1; id <= kMany; ++id) b_->channels->cancel(id);
  run(1s);
  EXPECT_EQ(b_->budget.used(), 0u);
}

TEST_F(ChannelsTest, CancelledIdsAreBounded) {
  for (std::uint64_t id = 1; id <= kCancelledMax + 1; ++id) b_->channels->cancel(id);
  ASSERT_TRUE(send("chat", bytes_of("forgotten"), 1));
  ASSERT_TRUE(send("chat", bytes_of("cancelled"), 2));
  run(1s);
  EXPECT_EQ(b_->channels->take("chat")->id, 1u);
  EXPECT_FALSE(b_->channels->take("chat"));
}

// --- control stream ---

TEST_F(ChannelsTest, ControlMessagesBypassBudget) {
  open(50'000, 0);
  ASSERT_TRUE(send("chat", filled(49'000, 1)));
  b_->budget.charge_receive(50'000);
  ASSERT_TRUE(a_->channels->send_control(ControlType::kMessageAck, bytes_of("12345678")));
  EXPECT_TRUE(run(1s, [&] { return b_->control.size() == 1; }));
  EXPECT_EQ(b_->control[0].first, ControlType::kMessageAck);
}

TEST_F(ChannelsTest, AckFitsWhenControlWindowIsFull) {
  const ByteVector entry = filled(10'000, 1);
  std::size_t rows = 0;
  while (a_->channels->send_control(ControlType::kDirectory, entry)) ++rows;
  EXPECT_EQ(rows, kControlWindowBytes / (10'000 + wire::kControlHeaderBytes));
  EXPECT_TRUE(a_->channels->send_control(ControlType::kMessageAck, bytes_of("12345678")));
  ASSERT_TRUE(run(10s, [&] { return b_->control.size() == rows + 1; }));
  EXPECT_EQ(b_->control.back().first, ControlType::kMessageAck);
}

TEST_F(ChannelsTest, NeverDropsAcksOrNacks) {
  while (a_->channels->control_outstanding() < 3 * kControlWindowBytes) {
    ASSERT_TRUE(a_->channels->send_control(ControlType::kMessageAck, filled(1000, 1)));
    ASSERT_TRUE(a_->channels->send_control(ControlType::kMessageNack, filled(1000, 1)));
  }
}

// --- segments ---

class SegmentsTest : public ChannelsTest {
 protected:
  // Returns all frames that `from` may send, as packet 0.
  std::vector<ByteVector> poll(Side& from) {
    std::vector<ByteVector> frames;
    ByteVector buffer(kFrameBufferBytes);
    Channels::Packet packet;
    while (const std::size_t size = from.channels->poll_frame(now_, packet, buffer))
      frames.push_back(to_vector(ConstBytes(buffer).first(size)));
    return frames;
  }
  std::size_t receive(Side& to, const std::vector<ByteVector>& frames) {
    for (const ConstBytes frame : frames) {
      EXPECT_TRUE(to.channels->handle_kcp(now_, static_cast<FrameType>(frame[0]),
                                          frame.subspan(wire::kFrameHeaderBytes)));
    }
    return frames.size();
  }
};

TEST_F(SegmentsTest, OnlyWindowUpdatesMoveTheWindow) {
  ASSERT_TRUE(send("chat", filled(199 * (kBaseKcpPacketBytes - kcp::kHeaderBytes), 1)));
  EXPECT_EQ(receive(*b_, poll(*a_)), 128u);
  a_->channels->handle_outcome(now_, {.number = 0});
  EXPECT_TRUE(poll(*a_).empty());
  EXPECT_EQ(poll(*b_).size(), 1u);
  b_->channels->declare_all_lost(now_);
  receive(*a_, poll(*b_));
  EXPECT_EQ(poll(*a_).size(), 72u);
}

TEST_F(SegmentsTest, SkipsRetransmissionsWhenOnlyAcksWereLost) {
  ASSERT_TRUE(send("chat", filled(100'000, 1)));
  const auto sent = poll(*a_);
  receive(*b_, sent);
  poll(*b_);
  a_->channels->declare_all_lost(now_);
  receive(*b_, {sent.back()});
  EXPECT_TRUE(poll(*b_).empty()) << "a recent duplicate may be deliberate";
  receive(*b_, {sent.front()});
  receive(*a_, poll(*b_));
  EXPECT_TRUE(poll(*a_).empty());
}

TEST_F(SegmentsTest, BacksOffWhenSegmentIsNeverAccepted) {
  ASSERT_TRUE(send("chat", bytes_of("hello")));
  int transmissions = 0;
  for (; transmissions < 100 && !poll(*a_).empty(); ++transmissions)
    a_->channels->declare_all_lost(now_);
  EXPECT_EQ(transmissions, 8);
  now_ = a_->channels->next_timeout().value();
  a_->channels->handle_timeout(now_);
  receive(*b_, poll(*a_));
  receive(*a_, poll(*b_));
  receive(*b_, poll(*a_));
  EXPECT_TRUE(b_->channels->has_message(kChat));
}

// --- hostile or broken peers ---

TEST_F(ChannelsTest, RejectsInvalidFrames) {
  const auto take = [&](FrameType type, ConstBytes body) {
    return b_->channels->handle_kcp(now_, type, body);
  };
  EXPECT_EQ(take(FrameType::kKcp, {}).error(), Channels::Drop::kMalformed);
  EXPECT_EQ(take(FrameType::kKcp, filled(27, 0)).error(), Channels::Drop::kMalformed);
  EXPECT_EQ(take(FrameType::kKcp, filled(28, 0)).error(), Channels::Drop::kEpochMismatch);
  ByteVector body = filled(28, 0);
  Writer(body).u16le(7).u16le(9).u32le(5);
  body[8] = static_cast<std::byte>(kcp::Cmd::kWins);
  EXPECT_EQ(take(FrameType::kKcpWindow, body).error(), Channels::Drop::kUnknownStream);
  EXPECT_EQ(take(FrameType::kKcp, body).error(), Channels::Drop::kRejected);
}

TEST_F(ChannelsTest, AcksButDiscardsMalformedStream) {
  for (std::uint32_t sn = 0; sn < 100; ++sn) {
    ByteVector body = filled(4 + kcp::kHeaderBytes + 1000, 0xff);
    Writer w(body);
    kcp::write_header(w.u16le(7).u16le(9), {.conv = kcp::Conv(1), .sn = kcp::Sn(sn)}, 1000);
    EXPECT_TRUE(b_->channels->handle_kcp(now_, FrameType::kKcp, body));
  }
  EXPECT_TRUE(b_->channels->readable_streams().empty());
  EXPECT_EQ(b_->budget.used(), 0u);
}

TEST_F(ChannelsTest, UnacknowledgedWindowUpdatesAreBounded) {
  ByteVector probe(Channels::kEpochBytes + kcp::kHeaderBytes), out(kFrameBufferBytes);
  Writer(probe).u16le(7).u16le(9).u32le(0).u8(static_cast<std::uint8_t>(kcp::Cmd::kWask));
  Channels::Packet packet;
  const auto is_answered = [&] {
    ++packet.number;
    return b_->channels->handle_kcp(now_, FrameType::kKcp, probe) &&
           b_->channels->poll_frame(now_, packet, out) > 0;
  };
  for (std::size_t i = 0; i < kSegmentsInFlightMax; ++i) ASSERT_TRUE(is_answered());
  EXPECT_FALSE(is_answered());
  b_->channels->handle_outcome(now_, {.number = 1});
  EXPECT_TRUE(is_answered());
}

TEST_F(ChannelsTest, DiscardedStreamWithholdsOneAcknowledgment) {
  const KcpStreamKey key{KcpStreamKind::kStream, "logs", 1};
  a_->channels->open_stream(key);
  run(1s);
  b_->channels->discard_stream(key);
  ASSERT_TRUE(a_->channels->send(key, 0, filled(5000, 1)));
  run(15ms);
  EXPECT_EQ(std::ranges::count(b_->drops, Channels::Drop::kRejected), 1);
  EXPECT_GT(std::ranges::count(b_->drops, Channels::Drop::kStreamReset), 0);
}

TEST_F(ChannelsTest, LockMessagesOvertakeBulkControlMessages) {
  link_.loss = 0.02;
  ASSERT_TRUE(a_->channels->send_control(ControlType::kLinks, filled(200'000, 1)));
  ASSERT_TRUE(a_->channels->send_control(ControlType::kLockResponse, filled(200'000, 2)));
  ASSERT_TRUE(a_->channels->send_control(ControlType::kLockResponse, filled(100, 3)));
  ASSERT_TRUE(run(60s, [&] { return a_->channels->outstanding() == 0; }));
  ASSERT_EQ(b_->control.size(), 3u);
  EXPECT_EQ(b_->control[0].second, filled(100, 3));
  EXPECT_EQ(b_->control[1].first, ControlType::kLinks);
}

TEST_F(ChannelsTest, OnlyAnIncompleteMessageMakesProgress) {
  consume_all_at_b();
  run(1s);
  ASSERT_TRUE(send("small", filled(100, 1)));
  ASSERT_TRUE(send("large", filled(kMebibyte, 1)));
  ASSERT_TRUE(a_->channels->send_control(ControlType::kLinks, filled(200'000, 1)));
  run(100ms);
  link_.loss = 1;
  const Instant cut = now_;
  run(10s);
  for (const Side* side : {a_.get(), b_.get()}) {
    EXPECT_EQ(side->channels->last_progress("small"), Instant{});
    const Instant latest =
        std::max(side->channels->last_progress("large"), side->channels->last_progress({}));
    EXPECT_LE(std::chrono::abs(latest - cut), 2 * link_.delay);
  }
}

TEST_F(ChannelsTest, ProbesAndDuplicatesAreNoProgress) {
  run(1s);
  ASSERT_TRUE(send("large", filled(kMebibyte, 1)));
  ASSERT_TRUE(a_->channels->send_control(ControlType::kLinks, filled(20'000, 1)));
  const auto is_arriving = [&](std::string_view channel) {
    return b_->channels->last_progress(channel) != Instant{};
  };
  const auto expect_no_progress = [&](std::uint32_t number, std::string_view channel) {
    const Instant before = b_->channels->last_progress(channel);
    for (const kcp::Cmd cmd : {kcp::Cmd::kWask, kcp::Cmd::kPush}) {
      std::array<std::byte, 64> body{};
      Writer w(body);
      w.u16le(7).u16le(9);
      kcp::write_header(w, {.conv = kcp::Conv(number), .cmd = cmd}, 0);
      ASSERT_TRUE(b_->channels->handle_kcp(now_ + 1s, FrameType::kKcp, w.written()));
      EXPECT_EQ(b_->channels->last_progress(channel), before);
    }
  };
  ASSERT_TRUE(run(1s, [&] { return is_arriving({}); }));
  expect_no_progress(wire::kControlKcpStream, {});
  ASSERT_TRUE(run(1s, [&] { return is_arriving("large"); }));
  expect_no_progress(1, "large");
}

TEST_F(ChannelsTest, StalledApplicationDoesNotBlockTheKeyValueStore) {
  // Exhausts the streams, and the quotas at both ends.
  for (std::size_t i = 0; i < kIncomingMax - kChannelsMax; ++i) {
    const KcpStreamKey key{KcpStreamKind::kStream, "bytes", i + 1};
    ASSERT_TRUE(a_->channels->send(key, 0, bytes_of("x")));
  }
  const auto fill = [&] {
    ASSERT_TRUE(send("large", filled(16 * kMebibyte, 1)));
    for (std::size_t i = 1; i < kChannelsMax; ++i)
      ASSERT_TRUE(send("channel" + std::to_string(i), filled(2000, 1)));
  };
  fill();
  ASSERT_TRUE(run(60s, [&] { return a_->channels->outstanding() == 0; }));
  fill();
  ASSERT_FALSE(send("one more", bytes_of("x")));

  const KcpStreamKey kv{KcpStreamKind::kRequests, std::string(wire::kKvChannel)};
  ASSERT_TRUE(a_->channels->send(kv, 1, filled(256 << 10, 2)));
  EXPECT_TRUE(run(10s, [&] { return b_->channels->has_message(kv); }));
}

}  // namespace
}  // namespace ginnel::node

// Tests that stream windows follow the path, within the node's WindowBudget.
#include "node/channels/window_growth.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/rng.h"
#include "node/channels/channels.h"

namespace ginnel::node {
namespace {

constexpr std::size_t kSmallServerBytes = window_budget_for_memory(128 << 20);

struct GrowingNode {
  explicit GrowingNode(std::size_t budget_bytes) : windows(budget_bytes) {}
  WindowBudget windows;
  SharedBuffers shared{windows};
  MemoryBudget budget{std::size_t{64} << 20, kReceiveReserveBytes, &shared};
};

// One byte stream on a lossless path that is limited only by the windows.
class LongPath {
 public:
  static constexpr Nanoseconds kRtt = 150ms;

  LongPath(MemoryBudget& sender, MemoryBudget& receiver)
      : sender_({.own_epoch = 1, .peer_epoch = 2}, sender),
        receiver_({.own_epoch = 2, .peer_epoch = 1}, receiver) {
    // The sender believes in the largest possible path, as it would after forged ACKs.
    data_.permit.bdp_bytes = INT32_MAX;
    data_.frame_bytes = 1400;
    updates_.permit.min_rtt = kRtt;
  }

  // Leaves the current stream as it is, and continues with a new one.
  void open_next_stream() { key_ = {KcpStreamKind::kStream, "bytes", ++streams_}; }

  // Returns the bytes that were read.
  std::size_t run_round_trip(bool is_reading, bool is_writing = true) {
    now_ = now_ + kRtt;
    sender_.handle_timeout(now_);
    receiver_.handle_timeout(now_);
    const recovery::PacketNumber first = data_.number;
    std::size_t read = 0;
    do {
      while (is_writing && sender_.send(key_, 0, {}, chunk_)) continue;
      while (const auto message = is_reading ? receiver_.take(key_) : std::nullopt)
        read += message->data.size();
    } while (transfer(sender_, receiver_, data_));
    for (auto number = first; number < data_.number; ++number)
      sender_.handle_outcome(now_, {.number = number});
    while (transfer(receiver_, sender_, updates_))
      receiver_.handle_outcome(now_, {.number = updates_.number - 1});
    return read;
  }

 private:
  bool transfer(Channels& from, Channels& to, Channels::Packet& packet) {
    std::array<std::byte, 1400> buffer{};
    const std::size_t size = from.poll_frame(now_, packet, buffer);
    if (size == 0) return false;
    ++packet.number;
    EXPECT_TRUE(to.handle_kcp(now_, static_cast<wire::FrameType>(buffer[0]),
                              ConstBytes(buffer).first(size).subspan(wire::kFrameHeaderBytes)));
    return true;
  }

  std::uint32_t streams_ = 1;
  KcpStreamKey key_{KcpStreamKind::kStream, "bytes", 1};
  const Payload chunk_ = std::make_shared<ByteVector>(kStreamChunkBytes);
  Instant now_{1'000'000'000};
  Channels sender_;
  Channels receiver_;
  Channels::Packet data_;
  Channels::Packet updates_;
};

TEST(WindowGrowth, StreamFillsALongPathOnASmallServerAndReturnsItsGrant) {
  GrowingNode sender(kSmallServerBytes), receiver(kSmallServerBytes);
  LongPath path(sender.budget, receiver.budget);
  for (int i = 0; i < 6; ++i) path.run_round_trip(true);
  EXPECT_GT(path.run_round_trip(true), 3 * kChannelWindowMax);
  for (int i = 0; i < 25; ++i) path.run_round_trip(true, false);
  EXPECT_EQ(sender.windows.used(), 0u);
  EXPECT_EQ(receiver.windows.used(), 0u);
}

TEST(WindowGrowth, UnreadStreamKeepsItsBaseWindow) {
  GrowingNode sender(kSmallServerBytes), receiver(kSmallServerBytes);
  LongPath path(sender.budget, receiver.budget);
  for (int i = 0; i < 20; ++i) path.run_round_trip(false);
  EXPECT_LE(receiver.windows.used(), kChannelWindowMax + 2 * kStreamChunkBytes);
  // What remains of the sender's grant covers the data that waits for the window.
  EXPECT_LE(sender.windows.used(), kChannelWindowBytes + 2 * kStreamChunkBytes);
}

TEST(WindowGrowth, GrantsOfOthersDoNotPutAPeerUnderPressure) {
  GrowingNode sender(kSmallServerBytes), receiver(kSmallServerBytes);
  WindowGrant link_repair(&receiver.windows);
  link_repair.set(kSmallServerBytes / 3 * 2);
  LongPath path(sender.budget, receiver.budget);
  for (int i = 0; i < 5; ++i) path.run_round_trip(false);
  EXPECT_GT(receiver.budget.window_bytes(), kChannelWindowMax / 2);
}

// Three base windows leave a quarter of the peer's quota, however large the windows had grown.
TEST(WindowGrowth, PausedFastStreamsLeaveTheQuotaToOthers) {
  GrowingNode sender(256 << 20), receiver(256 << 20);
  LongPath path(sender.budget, receiver.budget);
  for (int paused = 0; paused < 3; ++paused) {
    for (int i = 0; i < 4; ++i) path.run_round_trip(true);
    EXPECT_GT(path.run_round_trip(true), kChannelWindowMax / 2) << paused;
    for (int i = 0; i < 20; ++i) path.run_round_trip(false);
    path.open_next_stream();
  }
  EXPECT_GT(receiver.windows.used(), kPeerWindowBytes);
  EXPECT_LE(receiver.budget.window_bytes(), 3 * (kChannelWindowMax + 2 * kStreamChunkBytes));
}

TEST(WindowGrowth, SenderRespectsAReceiverThatDoesNotGrow) {
  GrowingNode sender(kSmallServerBytes);
  MemoryBudget receiver(std::size_t{64} << 20);
  LongPath path(sender.budget, receiver);
  for (int i = 0; i < 5; ++i) path.run_round_trip(true);
  const std::size_t read = path.run_round_trip(true);
  EXPECT_GT(read, kChannelWindowMax / 2);
  EXPECT_LE(read, kChannelWindowMax);
}

// Peers ask for any amount, fill what they get, and drain it or not. Returns the most that they
// ever held of a small server's budget.
std::size_t peak_use_by(std::size_t peer_count) {
  GrowingNode node(kSmallServerBytes);
  std::deque<PeerBudget> peers;
  for (std::size_t i = 0; i < peer_count; ++i) peers.emplace_back(node.budget);
  std::vector<std::size_t> unread(peer_count);
  std::size_t peak = 0;
  Rng rng = Rng::from_seed(1);
  Instant now{1'000'000'000};
  for (int step = 0; step < 20'000; ++step) {
    now = now + 20ms;
    const auto i = static_cast<std::size_t>(rng.below(peer_count));
    const auto amount = static_cast<std::size_t>(rng.below(kGrownWindowMax));
    PeerBudget& peer = peers[i];
    peer.handle_timeout(now);
    switch (rng.below(6)) {
      case 0: peer.request_receive_growth(now, amount); break;
      case 1: peer.request_send_growth(now, amount); break;
      case 2: (void)peer.try_charge_send(std::min(amount, peer.send_available())); break;
      case 3: peer.release_send(std::min(amount, peer.send_bytes())); break;
      case 4:
        unread[i] += peer.window_available();
        peer.charge_window(peer.window_available());
        break;
      default:
        peer.release_window(std::min(amount, unread[i]));
        unread[i] -= std::min(amount, unread[i]);
    }
    std::size_t buffered = 0;
    for (std::size_t k = 0; k < peer_count; ++k) buffered += unread[k] + peers[k].send_bytes();
    EXPECT_LE(buffered, node.windows.used() + node.budget.send_bytes()) << step;
    if (::testing::Test::HasFailure()) break;
    peak = std::max(peak, node.windows.used());
  }
  return peak;
}

TEST(WindowGrowth, NoSequenceOfRequestsExceedsTheBudget) {
  EXPECT_LE(peak_use_by(12), kSmallServerBytes + 12 * kPeerGuaranteedBytes);
}

// Its two grants and its unread segments each take at most half of what is left.
TEST(WindowGrowth, OnePeerCannotExhaustTheBudget) {
  EXPECT_LE(peak_use_by(1), kSmallServerBytes / 8 * 7);
}

}  // namespace
}  // namespace ginnel::node

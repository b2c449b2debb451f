// How an attempt to deliver a durable message ends, between full nodes on a slow link.
#include <gtest/gtest.h>

#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

class DurableAttempt : public ::testing::TestWithParam<std::string>, protected Workload {
 protected:
  static constexpr Nanoseconds kStallTimeout = 1min;  // for `@any`

  void SetUp() override {
    network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    network_.set_subscribed(false);
    const auto slow = symmetric_link({.delay = 20ms, .rate_bits = 256'000});
    alice_ = network_.add_peer("alice", sites_, sites_.add_site(NatKind::kOpen, {.wan = slow}));
    bob_ = network_.add_peer("bob", sites_, sites_.add_site(NatKind::kOpen));
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }));
    network_.node(network_.hubs()[0])->receiver().unsubscribe("*");
    network_.node(bob_)->receiver().subscribe("jobs");
    for (const MachineId machine : network_.nodes()) world_.poke(machine);
    world_.run_for(5s);
  }
  // As an outbox does for a message without a TTL.
  void send(std::size_t bytes, JobHistory history = {}) {
    network_.node(alice_)->messages().submit(world_.now(),
                                             {.kind = node::Outgoing::Kind::kAcked,
                                              .call = 1,
                                              .peer_text = GetParam(),
                                              .channel = "jobs",
                                              .payload = std::make_shared<ByteVector>(bytes),
                                              .deadline = world_.now() + 24h * 365,
                                              .durable = {.id = "17", .is_tracked = true},
                                              .history = std::move(history)});
    world_.poke(alice_);
  }
  bool wait_for_result(Nanoseconds limit) {
    return network_.wait(limit, [&] { return result_.has_value(); }, 100ms);
  }

  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override { ++received_; }
  void on_ack_result(MachineId, const node::AckCompleted& result) override { result_ = result; }
  void on_packet(MachineId, ConstBytes) override {}
  void on_datagram_sent(MachineId at, ConstBytes bytes) override {
    if (at == alice_) sent_bytes_ += bytes.size();
  }

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  MachineId alice_, bob_;
  std::optional<node::AckCompleted> result_;
  std::size_t received_ = 0, sent_bytes_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Destination, DurableAttempt, ::testing::Values("bob", "@any"));

TEST_P(DurableAttempt, SlowTransferIsSentOnce) {
  constexpr std::size_t kBytes = 4'500'000;
  send(kBytes);
  ASSERT_FALSE(wait_for_result(2 * kStallTimeout));
  ASSERT_TRUE(wait_for_result(10min));
  EXPECT_FALSE(result_->error);
  EXPECT_EQ(received_, 1u);
  // Headers and the transport's own retransmissions add up to 30% on this link, to any message.
  EXPECT_LT(sent_bytes_, kBytes * 3 / 2);
}

TEST_P(DurableAttempt, EndsWithoutProgress) {
  network_.host(bob_).on_event([](Instant, const node::Event&) {});
  send(1'000'000);
  ASSERT_FALSE(wait_for_result((GetParam() == "@any" ? kStallTimeout : 1h) + 20s));
  ASSERT_TRUE(wait_for_result(kStallTimeout));
  EXPECT_EQ(result_->error.value().code, Errc::kTimeout);
  EXPECT_FALSE(result_->was_delivered);
}

TEST_P(DurableAttempt, CrashBeforeTheHandlerIsNoDelivery) {
  world_.crash(bob_);
  send(1);
  world_.run_for(1s);
  world_.start(bob_);
  ASSERT_TRUE(wait_for_result(2min));
  EXPECT_TRUE(result_->error);
  EXPECT_FALSE(result_->was_delivered);
}

}  // namespace
}  // namespace ginnel::sim

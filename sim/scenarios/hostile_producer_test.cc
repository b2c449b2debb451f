// A member writes durable parcels with repeated IDs and labels into its KCP streams, while the
// programs on the consumer's node act at random.
#include <gtest/gtest.h>

#include "api/broker/distributor.h"
#include "base/testing/sweep.h"
#include "proto/kcp/clock.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

using broker::Settle;
using node::KcpStreamKind;

class HostileProducer : public ::testing::TestWithParam<int>, protected Workload {
 protected:
  static constexpr broker::ClientId kClients = 2;
  struct Open {
    broker::ClientId client;
    std::uint64_t delivery;
  };

  void SetUp() override {
    network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    network_.set_subscribed(false);
    mallory_ = network_.add_peer("mallory", sites_, sites_.add_site(NatKind::kOpen));
    bob_ = network_.add_peer("bob", sites_, sites_.add_site(NatKind::kOpen));
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }));
    ASSERT_TRUE(mallory().messages().send(world_.now(), "bob", "hello", bytes_of("x")));
    run_for(2s);
    distributor_.emplace(*network_.node(bob_), [this](auto client, broker::Notification note) {
      const auto* deliver = std::get_if<broker::Deliver>(&note);
      if (!deliver) return;
      open_.push_back({client, deliver->delivery});
      buffers_.push_back(deliver->buffer);
    });
    network_.host(bob_).on_event(
        [this](Instant now, const node::Event& event) { distributor_->handle(now, event); });
    for (broker::ClientId client = 0; client < kClients; ++client) subscribe(client);
  }
  void subscribe(broker::ClientId client) {
    distributor_->subscribe(
        world_.now(), client,
        {1, {.channel = "jobs", .concurrency = 8, .max_running_time = client == 0 ? 0s : 2s}});
    distributor_->subscribe(world_.now(), client, {2, {broker::Topic::Kind::kRequests, "jobs"}});
  }
  node::Node& mallory() { return *network_.node(mallory_); }
  void run_for(Nanoseconds duration) {
    for (const MachineId machine : {mallory_, bob_}) world_.poke(machine);
    world_.run_for(duration);
  }
  void send(KcpStreamKind kind, std::uint64_t id, wire::Durable durable, bool is_to_any = true) {
    std::array<std::byte, wire::ParcelHeader::kBytesMax> prefix;
    Writer w(prefix);
    encode(wire::ParcelHeader{is_to_any, kcp::to_timestamp(world_.now() + 1h).value(), durable}, w);
    node::Session& session = *mallory().sessions().find(network_.node(bob_)->self().id);
    ASSERT_TRUE(session.messages.channels->send({kind, "jobs"}, id, w.written(),
                                                std::make_shared<ByteVector>(1)));
    // Wakes the session.
    ASSERT_TRUE(mallory().messages().send_datagram(world_.now(), "bob", "hello", bytes_of("x")));
    run_for(100ms);
  }
  void settle(std::size_t index, Settle::Outcome outcome) {
    const Open open = open_[index];
    open_.erase(open_.begin() + static_cast<std::ptrdiff_t>(index));
    EXPECT_TRUE(distributor_->settle(world_.now(), open.client, {open.delivery, outcome}));
  }
  // Reports and cancellations visit every delivery that the consumer still has on record.
  void expect_nothing_left() {
    while (!open_.empty()) settle(0, Settle::Outcome::kHandled);
    run_for(2 * node::kJobReportInterval);
    distributor_->handle(world_.now(),
                         node::RequestCanceled{mallory().self().id, std::nullopt, UINT64_MAX});
    ASSERT_TRUE(open_.empty());
    EXPECT_TRUE(std::ranges::all_of(buffers_, &std::weak_ptr<const ByteVector>::expired));
  }

  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_packet(MachineId, ConstBytes) override {}

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  MachineId mallory_, bob_;
  std::optional<broker::Distributor> distributor_;
  std::vector<Open> open_;
  std::vector<std::weak_ptr<const ByteVector>> buffers_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, HostileProducer, ::testing::Range(0, sweep_size(4, 40)));

TEST_F(HostileProducer, AdoptionMovesNoOtherJobWithTheSameId) {
  send(KcpStreamKind::kMessages, 5, {.id = "a", .label = 1});
  send(KcpStreamKind::kMessages, 5, {.id = "b", .label = 2});
  send(KcpStreamKind::kMessages, 6, {.id = "a", .label = 1});
  ASSERT_FALSE(open_.empty());
  expect_nothing_left();
}

TEST_F(HostileProducer, RequestIsNeverAdopted) {
  for (const std::uint64_t id : {5u, 6u})
    send(KcpStreamKind::kRequests, id, {.id = "a", .label = 1});
  EXPECT_EQ(open_.size(), 2u);
  expect_nothing_left();
}

TEST_P(HostileProducer, LeavesNothingBehind) {
  Rng rng = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  for (std::uint64_t step = 0; step < 1000; ++step) {
    const std::uint64_t id = 1 + rng.below(8);
    const broker::ClientId client = rng.below(kClients);
    const Id& from = mallory().self().id;
    const std::uint64_t action = rng.below(100);
    if (action < 45) {
      // A label that was handled is not delivered again, so new ones keep coming.
      send(rng.chance(0.2) ? KcpStreamKind::kRequests : KcpStreamKind::kMessages, id,
           {rng.chance(0.9) ? "a" : "b", static_cast<std::uint32_t>(rng.below(3)),
            step / 20 + rng.below(4), rng.below(4), rng.chance(0.5)},
           rng.chance(0.6));
    } else if (action < 70 && !open_.empty()) {
      const auto outcomes = static_cast<std::uint64_t>(Settle::Outcome::kCount);
      settle(rng.index(open_.size()), static_cast<Settle::Outcome>(rng.below(outcomes)));
    } else if (action < 80 && !open_.empty()) {
      const Open open = open_[rng.index(open_.size())];
      distributor_->begin(world_.now(), open.client, open.delivery);
    } else if (action < 85) {
      distributor_->handle(world_.now(), node::JobRecalled{from, "jobs", id});
    } else if (action < 90) {
      distributor_->handle(world_.now(), node::RequestCanceled{from, id});
    } else if (action < 94) {
      distributor_->handle_alive(world_.now(), client);
    } else if (action < 99) {
      run_for(rng.between(0s, 3 * node::kJobReportInterval));
    } else {
      distributor_->disconnect(world_.now(), client);
      std::erase_if(open_, [&](const Open& open) { return open.client == client; });
      subscribe(client);
    }
  }
  run_for(2s);
  EXPECT_GT(buffers_.size(), 100u);
  expect_nothing_left();
}

}  // namespace
}  // namespace ginnel::sim

// Three hubs that are short of CPU time must not mistake load for failure.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "crypto/testing/memo.h"
#include "node/coordination/master/lock_service.h"
#include "node/hub/registrar.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kLockHolders = 3;
// On one core of a small server.
constexpr Nanoseconds kPublicKeyOperationCost = 60us;
constexpr Nanoseconds kDatagramCost = 15us;

// `./dev soak overload` uses 1,000.
int joiner_count() {
  const char* const setting = std::getenv("GINNEL_OVERLOAD_NODES");
  return setting ? std::stoi(setting) : 100;
}

struct IdleWorkload final : Workload {
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
};

class Overload : public ::testing::Test {
 protected:
  void SetUp() override {
    network_.set_subscribed(false);
    for (const char* name : {"hub-a", "hub-b", "hub-c"}) {
      network_.add_hub(name, sites_, add_site(NatKind::kOpen));
      world_.run_for(3s);
    }
    for (std::size_t i = 0; i < kLockHolders; ++i) holders_.push_back(add_peer());
    world_.run_for(15s);
    for (const MachineId holder : holders_) acquire_lock(holder);
    world_.run_for(1s);
    ASSERT_EQ(granted_.size(), kLockHolders);
    term_ = master_term();
    ASSERT_TRUE(term_);
  }

  Site add_site(NatKind kind) {
    return sites_.add_site(kind, {.wan = symmetric_link({.delay = 5ms})});
  }
  MachineId add_peer() {
    return network_.add_peer("p" + std::to_string(network_.nodes().size()), sites_,
                             add_site(NatKind::kPortrestricted));
  }
  void acquire_lock(MachineId holder) {
    network_.host(holder).on_event([this, holder](Instant, const node::Event& event) {
      if (std::holds_alternative<node::LockGranted>(event)) granted_.insert(holder);
      lost_locks_ += std::holds_alternative<node::LockEnded>(event);
    });
    network_.node(holder)->locks().acquire(world_.now(), 1, {world_.machine(holder).name()});
    world_.poke(holder);
  }
  // Half a core. For fewer than 500 nodes, the CPU is slower in proportion.
  void limit_hubs() {
    const int slowdown = std::max(2, 1000 / joiner_count());
    for (const MachineId hub : network_.hubs()) {
      world_.limit_cpu(hub, {.datagram = slowdown * kDatagramCost,
                             .operation = slowdown * kPublicKeyOperationCost,
                             .count_operations = crypto::testing::public_key_operations});
    }
  }
  void join_all_at_once() {
    for (int i = 0; i < joiner_count(); ++i) add_peer();
  }
  void restart(MachineId hub) {
    world_.crash(hub);
    world_.call_at(world_.now() + 1s, [hub](World& world) { world.start(hub); });
  }

  node::Node& master() { return *network_.node(network_.hubs().front()); }
  std::optional<raft::Term> master_term() {
    return master().election_manager().master_term(world_.now());
  }
  bool are_all_registered() {
    return std::ranges::all_of(network_.hubs(), [&](MachineId hub) {
      const node::Node* node = network_.node(hub);
      return node && node->registrar()->registered_count() == network_.nodes().size() - 1;
    });
  }
  // Runs until every node is registered with every hub, and then for longer than a lock's lease.
  void expect_undisturbed_recovery() {
    Nanoseconds without_role{0};
    std::size_t registered = 0, expired = 0;
    const auto observe = [&] {
      if (master_term() != term_) without_role += 1ms;
      const std::size_t before =
          std::exchange(registered, master().registrar()->registered_count());
      expired += before - std::min(before, registered);
    };
    const Instant start = world_.now();
    EXPECT_TRUE(network_.wait(60s, [&] {
      observe();
      return are_all_registered();
    }));
    RecordProperty("recovery_ms", static_cast<int>((world_.now() - start) / 1ms));
    network_.wait(12s, [&] {
      observe();
      return false;
    });
    EXPECT_EQ(without_role / 1ms, 0);
    EXPECT_EQ(master_term(), term_);
    EXPECT_EQ(lost_locks_, 0u);
    EXPECT_LE(expired, 1u);  // a restarted hub
  }

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  IdleWorkload workload_;
  Network network_{world_, workload_, 0};
  std::vector<MachineId> holders_;
  std::set<MachineId> granted_;
  std::size_t lost_locks_ = 0;
  std::optional<raft::Term> term_;
};

TEST_F(Overload, MasterKeepsRoleAndLocksDuringMassJoinAndRestartsOfOtherHubs) {
  limit_hubs();
  join_all_at_once();
  restart(network_.hubs()[1]);
  expect_undisturbed_recovery();
  restart(network_.hubs()[2]);
  expect_undisturbed_recovery();
}

// As when the hubs' virtual machines share a host that freezes.
TEST_F(Overload, PauseOfAllHubsCausesNoElection) {
  for (const Nanoseconds pause : {600ms, 900ms, 1500ms, 3000ms}) {
    for (const MachineId hub : network_.hubs()) world_.suspend(hub);
    world_.run_for(pause);
    for (const MachineId hub : network_.hubs()) world_.resume(hub);
    world_.run_for(5s);
    EXPECT_EQ(master_term(), term_) << pause / 1ms;
  }
  EXPECT_EQ(lost_locks_, 0u);
}

TEST_F(Overload, PausedHubExpiresOnlyNodesThatRemainSilent) {
  const MachineId hub = network_.hubs().front();
  world_.crash(holders_.back());
  world_.suspend(hub);
  world_.run_for(5s);
  world_.resume(hub);
  const auto is_registered = [&](MachineId node) {
    return master().registrar()->is_registered(network_.host(node).id());
  };
  EXPECT_FALSE(network_.wait(3s, [&] { return !is_registered(holders_.front()); }));
  EXPECT_FALSE(is_registered(holders_.back()));
}

TEST_F(Overload, PeersDoNotEchoTheResultOfAnElection) {
  constexpr std::size_t kCertificateBytesMin = 400;
  std::size_t received = 0, sent = 0;
  NodeHost& peer = network_.host(holders_.front());
  peer.on_decrypted(
      [&](const Arrival&, ConstBytes bytes) { received += bytes.size() >= kCertificateBytesMin; });
  peer.on_datagram([&](ConstBytes bytes) { sent += bytes.size() >= kCertificateBytesMin; });
  ASSERT_TRUE(master().election_manager().start_new_term(world_.now()));
  world_.poke(network_.hubs().front());
  world_.run_for(2s);
  EXPECT_GT(master_term(), term_);
  EXPECT_GT(received, 0u);
  EXPECT_EQ(sent, 0u);
}

}  // namespace
}  // namespace ginnel::sim

// What one node's change costs a hub must not depend on the number of other nodes.
#include <gtest/gtest.h>

#include "node/hub/registrar.h"
#include "node/routing/acl/acl_enforcer.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

// A change copies the leaves that hold the node's two addresses, and it may split them.
constexpr std::size_t kCopiedRoutesMax = 2 * 9;

struct Work {
  std::size_t copied_routes = 0;      // of other nodes, in the forwarding table
  std::size_t copied_principals = 0;  // of other nodes, in the packet filter
  std::uint64_t stored_bytes = 0;
};

// The handshakes' cost is constant only on average, which HandshakeHistory's test checks.
std::uint64_t stored_bytes(const NodeHost& host) {
  std::uint64_t out = 0;
  for (const auto& [name, bytes] : host.stored_bytes()) {
    if (name != node::kHandshakeRowPrefix) out += bytes;
  }
  return out;
}

class HubWork final : Workload {
 public:
  explicit HubWork(std::size_t peers) {
    network_.set_gossip(std::nullopt);
    hub_ = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(1s);
    network_.node(hub_)->access().set_local_rules(acl::Rules(1));
    for (std::size_t i = 0; i < peers; ++i) others_.push_back(add_peer());
    world_.run_for(25s);
    EXPECT_EQ(network_.node(hub_)->registrar()->registered_count(), peers);
  }

  Work join() {
    // Only this node rekeys before the measurements end.
    network_.set_rekey_after(60s);
    return measure(15s, [&] { subject_ = add_peer(); });
  }
  Work restart() {
    return measure(15s, [&] {
      world_.crash(subject_);
      world_.start(subject_);
    });
  }
  Work rekey() {
    const node::Session& session =
        *network_.node(hub_)->sessions().find(network_.host(subject_).id());
    const Instant before = session.key_pairs.back()->created();
    const Work out = measure(55s, [] {});
    EXPECT_GT(session.key_pairs.back()->created(), before);
    return out;
  }

  // Restarts the hub, with only one peer returning, and returns the sessions that it starts with.
  std::size_t restart_hub_early() {
    for (const MachineId other : std::span(others_).subspan(1)) world_.crash(other);
    for (int i = 0; i < 2; ++i) {
      world_.run_for(2s);
      world_.crash(hub_);
      world_.start(hub_);
    }
    return network_.node(hub_)->sessions().all().size();
  }

 private:
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  MachineId add_peer() {
    const std::string name = "p" + std::to_string(network_.nodes().size());
    return network_.add_peer(name, sites_, sites_.add_site(NatKind::kOpen));
  }
  Work measure(Nanoseconds duration, const std::function<void()>& change) {
    NodeHost& hub = network_.host(hub_);
    const dataplane::ForwardingTable before = hub.forwarding_table();
    const std::uint64_t stored_before = stored_bytes(hub);
    change();
    world_.run_for(duration);
    const dataplane::ForwardingTable after = hub.forwarding_table();
    EXPECT_FALSE(before == after);
    Work out{.stored_bytes = stored_bytes(hub) - stored_before};
    for (const MachineId other : others_) {
      const node::PeerRecord& record = network_.node(other)->self();
      for (const Address& address : record.addresses)
        out.copied_routes += before.route(address) != after.route(address);
      out.copied_principals +=
          before.gate()->filter.find_node(record.id) != after.gate()->filter.find_node(record.id);
    }
    return out;
  }

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  MachineId hub_, subject_;
  std::vector<MachineId> others_;
};

TEST(HubWork, JoinRestartAndRekeyCostTheSameAtTwoSizes) {
  HubWork small(20), large(60);
  for (const auto change : {&HubWork::join, &HubWork::restart, &HubWork::rekey}) {
    const Work few = (small.*change)(), many = (large.*change)();
    EXPECT_LE(many.copied_routes, kCopiedRoutesMax);
    EXPECT_EQ(many.copied_principals, 0u);
    EXPECT_LE(many.stored_bytes, few.stored_bytes * 5 / 4);
  }
}

TEST(HubWork, RestartKeepsTheRowsOfNodesThatHaveNotReturnedYet) {
  EXPECT_EQ(HubWork(5).restart_hub_early(), 5u);
}

}  // namespace
}  // namespace ginnel::sim

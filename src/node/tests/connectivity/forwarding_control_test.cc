// A Node with a fake data plane, and a WireGuard client that connects to it.
#include "node/forwarding_control.h"

#include <gtest/gtest.h>

#include "base/drain.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/persistent_state.h"
#include "node/routing/wg_clients/wg_client_manager.h"

namespace ginnel::node {
namespace {

constexpr Wall kPlaneWall{1'700'000'000'000'000'000};
constexpr Instant kPlaneNow{1'000'000'000};
const Endpoint kInitiatorEndpoint = *Endpoint::parse("198.51.100.7:51820");
const Endpoint kResponderEndpoint = *Endpoint::parse("203.0.113.9:7700");

// Records all calls.
struct FakePlane {
  void change_relay(const dataplane::RelayChange& change) { changes.push_back(change); }
  void publish(std::unique_ptr<const dataplane::ForwardingTable> table) {
    tables.push_back(std::move(table));
  }
  void retire(std::unique_ptr<wireguard::KeyPair> pair) { retired.push_back(std::move(pair)); }
  bool inject(const dataplane::RxEvent& early) {
    injected.push_back(to_vector(early.bytes));
    return true;
  }

  std::vector<std::unique_ptr<const dataplane::ForwardingTable>> tables;
  std::vector<std::unique_ptr<wireguard::KeyPair>> retired;
  std::vector<dataplane::RelayChange> changes;
  std::vector<ByteVector> injected;
};

struct OneSlot {  // a DatagramSink
  std::array<std::byte, 2048> buffer{};
  ByteVector last{};
  Bytes slot() { return buffer; }
  void commit(const Transmit& t) { last = to_vector(Bytes(buffer).first(t.size)); }
};

class ForwardingControlTest : public testing::Test {
 protected:
  void SetUp() override {
    const Prefix range = *Prefix::parse("10.66.0.0/16");
    const LocalIdentity own = create_network({"hub", range}, rng_, kPlaneWall).value();
    initiator_ = std::make_unique<wireguard::Device>(wireguard::Config(),
                                                     crypto::SessionSecret::generate(rng_),
                                                     rng_.fork("caller"), kPlaneNow, kPlaneWall);
    Config config;
    config.network_name = "home";
    config.overlay_v4 = range;
    config.hub = HubConfig{.public_endpoint = kResponderEndpoint, .probe_port = 0};
    config.forwarding_threads = true;
    WgClientConfig& client = config.wg_clients.emplace_back();
    client.name = "phone";
    client.key = initiator_->public_key();
    client.allowed = {*Prefix::parse("10.66.200.7/32")};
    node_ = std::make_unique<Node>(config, own.clone(), PersistentState{}, 1, rng_.fork("node"),
                                   kPlaneNow, kPlaneWall);
    control_ = std::make_unique<ForwardingControl>(*node_);
    responder_ =
        initiator_->add_peer(kPlaneNow, crypto::derive_public_key(own.session), {}).value();
    initiator_->set_endpoint(kPlaneNow, responder_, kSocket, kResponderEndpoint);
  }
  // Delivers a handshake initiation, which gives the node a key pair.
  void handshake() {
    initiator_->start_handshake(kPlaneNow, responder_);
    OneSlot initiation;
    drain(*initiator_, kPlaneNow, initiation, [](const auto&) {});
    node_->handle_datagram(kPlaneNow, kSocket, kInitiatorEndpoint, initiation.last);
    drain_node();
  }
  void drain_node() {
    OneSlot out;
    drain(*node_, kPlaneNow, out, [&](Event event) { control_->handle(event); });
  }
  void report_unknown_index(wireguard::ReceiverIndex index) {
    ByteVector packet(32, std::byte{4});
    control_->handle_report(kPlaneNow, {.kind = dataplane::RxEvent::Kind::kUnknownIndex,
                                        .from = {kSocket, kInitiatorEndpoint},
                                        .index = index,
                                        .bytes = packet});
  }
  wireguard::ReceiverIndex own_index() const {
    return node_->sessions().wg_clients().begin()->second->key_pairs.at(0)->local_index();
  }

  Rng rng_ = Rng::from_seed(7);
  std::unique_ptr<wireguard::Device> initiator_;
  wireguard::PeerHandle responder_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<ForwardingControl> control_;
  FakePlane plane_;
};

TEST_F(ForwardingControlTest, PublishesNewKeyPairOnce) {
  handshake();
  control_->publish(plane_);
  ASSERT_EQ(plane_.tables.size(), 1u);
  EXPECT_NE(plane_.tables[0]->origin(own_index()), nullptr);
  control_->publish(plane_);
  EXPECT_EQ(plane_.tables.size(), 1u);
}

TEST_F(ForwardingControlTest, ReinjectsEarlyPacketAfterPublish) {
  handshake();
  report_unknown_index(own_index());
  EXPECT_TRUE(plane_.injected.empty());
  control_->publish(plane_);
  EXPECT_EQ(plane_.tables.size(), 1u);
  EXPECT_EQ(plane_.injected, (std::vector<ByteVector>{ByteVector(32, std::byte{4})}));
  control_->publish(plane_);
  EXPECT_EQ(plane_.injected.size(), 1u);
}

// The packet precedes the table, but its report reaches the control thread afterwards.
TEST_F(ForwardingControlTest, ReinjectsEarlyPacketReportedAfterPublish) {
  handshake();
  control_->publish(plane_);
  report_unknown_index(own_index());
  control_->publish(plane_);
  EXPECT_EQ(plane_.injected.size(), 1u);
  EXPECT_EQ(plane_.tables.size(), 1u);
}

TEST_F(ForwardingControlTest, DropsPacketWithUnknownIndex) {
  handshake();
  report_unknown_index(wireguard::ReceiverIndex(own_index().value() + 1));
  control_->publish(plane_);
  EXPECT_TRUE(plane_.injected.empty());
}

TEST_F(ForwardingControlTest, BoundsEarlyPacketQueue) {
  handshake();
  for (std::size_t i = 0; i < 2 * ForwardingControl::kEarlyPacketsMax; ++i)
    report_unknown_index(own_index());
  control_->publish(plane_);
  EXPECT_EQ(plane_.injected.size(), ForwardingControl::kEarlyPacketsMax);
}

TEST_F(ForwardingControlTest, AppliesRelayChangesOnceAndInOrder) {
  for (std::uint32_t i = 0; i < 3; ++i) {
    Event event = RelayChanged{
        {.kind = dataplane::RelayChange::Kind::kRemove, .attachment = {.index = relay::Index(i)}}};
    EXPECT_TRUE(control_->handle(event));
  }
  control_->publish(plane_);
  control_->publish(plane_);
  ASSERT_EQ(plane_.changes.size(), 3u);
  EXPECT_EQ(plane_.changes[2].attachment.index, relay::Index(2));
}

TEST_F(ForwardingControlTest, IgnoresUnrelatedEvents) {
  Event event = TunPacket{};
  EXPECT_FALSE(control_->handle(event));
}

}  // namespace
}  // namespace ginnel::node

// A node connected directly to a plain wireguard::Device, in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/drain.h"
#include "base/timers.h"
#include "node/admin/administration.h"
#include "node/core/identity/bootstrap.h"
#include "node/messaging/message_sender.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "node/routing/wg_clients/client_endpoint_cache.h"
#include "proto/wire/frame.h"

namespace ginnel::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr Wall kClientTestEpoch{1'700'000'000'000'000'000};
const Prefix kClientTestOverlay = *Prefix::parse("10.66.0.0/16");
const Endpoint kNodeEndpoint = *Endpoint::parse("203.0.113.9:7700");
const Endpoint kClientEndpoint = *Endpoint::parse("198.51.100.7:51820");
const Address kWgClientAddress = *Address::parse("10.66.200.7");

ByteVector inner_packet(const Address& source, const Address& destination, std::size_t size = 28) {
  ByteVector out(size);
  out[0] = std::byte{0x45};
  out[2] = static_cast<std::byte>(size >> 8);
  out[3] = static_cast<std::byte>(size & 0xff);
  std::ranges::copy(source.wire(), out.begin() + 12);
  std::ranges::copy(destination.wire(), out.begin() + 16);
  return out;
}

class WgClientInteropTest : public ::testing::Test {
 protected:
  struct TestSink {
    WgClientInteropTest& test;
    bool from_node;
    std::array<std::byte, 2048> buffer{};
    Bytes slot() { return buffer; }
    void commit(const Transmit& t) {
      const ConstBytes bytes = ConstBytes(buffer).first(t.size);
      (from_node ? test.to_client_ : test.to_node_).emplace_back(t.to, to_vector(bytes));
    }
  };

  void SetUp() override {
    const LocalIdentity own = create_network({"hub", kClientTestOverlay}, rng_, wall()).value();
    auto key = crypto::SessionSecret::generate(rng_);
    client_ = std::make_unique<wireguard::Device>(wireguard::Config(), std::move(key),
                                                  rng_.fork("phone"), now_, wall());
    client_config_.name = "phone";
    client_config_.key = client_->public_key();
    client_config_.allowed = {Prefix::host(kWgClientAddress)};
    config_.network_name = "home";
    config_.overlay_v4 = kClientTestOverlay;
    config_.hub = HubConfig{.public_endpoint = kNodeEndpoint, .probe_port = 0};
    identity_ = own.clone();
  }
  void start() {
    config_.wg_clients = {client_config_};
    node_ = std::make_unique<Node>(config_, identity_.clone(), PersistentState{}, 1,
                                   rng_.fork("node"), now_, wall());
    own_ = node_->self().addresses[0];
    configure_client({});
  }
  // The node keeps only what it has stored so far. The client notices nothing.
  void crash_and_restart(Nanoseconds downtime = 1s) {
    now_ = now_ + downtime;
    config_.wg_clients = {client_config_};
    node_ = std::make_unique<Node>(config_, identity_.clone(), PersistentState::from_records(disk_),
                                   ++epoch_, rng_.fork("restart" + std::to_string(now_.ns)), now_,
                                   wall());
    sent_to_.clear();
  }
  // Adds the node as the client's peer.
  void configure_client(wireguard::PeerConfig config) {
    if (handle_.value() != 0) client_->remove_peer(handle_);
    if (client_config_.preshared)
      config.preshared = crypto::PresharedKey(*client_config_.preshared);
    handle_ =
        client_->add_peer(now_, crypto::derive_public_key(identity_.session), std::move(config))
            .value();
    client_->set_endpoint(now_, handle_, kSocket, kNodeEndpoint);
  }
  Wall wall() const { return kClientTestEpoch + (now_ - Instant{}); }

  void client_sends(const Address& source = kWgClientAddress) {
    std::array<std::byte, 2048> out;
    const auto size = client_->seal(now_, handle_, inner_packet(source, own_), out);
    if (size) to_node_.emplace_back(kNodeEndpoint, to_vector(Bytes(out).first(*size)));
    run_until_idle();
  }
  void node_sends(std::size_t size = 28) {
    node_->handle_tun_packet(now_, inner_packet(own_, kWgClientAddress, size));
    run_until_idle();
  }
  void run_until_idle() {
    for (bool more = true; more;) {
      drain_both();
      more = !to_node_.empty() || (!to_client_.empty() && !is_radio_asleep_);
      for (auto& [to, bytes] : std::exchange(to_node_, {})) {
        node_->handle_datagram(now_, kSocket, client_endpoint_, bytes);
      }
      if (is_radio_asleep_) continue;
      for (auto& [to, bytes] : std::exchange(to_client_, {})) client_receives(to, bytes);
    }
  }
  void client_receives(const Endpoint& to, Bytes bytes) {
    sent_to_.push_back(to);
    if (to != client_endpoint_ || std::exchange(loses_next_, false)) return;
    const auto opened = client_->open(now_, kSocket, kNodeEndpoint, bytes);
    if (!opened || opened->plaintext.empty()) return;
    if (wire::inner_kind(opened->plaintext) == wire::InnerKind::kFrames) ++frames_;
    if (wire::inner_kind(opened->plaintext) == wire::InnerKind::kIp) ++client_received_;
  }
  void drain_both() {
    TestSink node_box{*this, true};
    drain(*node_, now_, node_box, [&](const Event& event) {
      if (std::holds_alternative<TunPacket>(event)) ++node_received_;
      if (const auto* notice = std::get_if<Notice>(&event)) notices_ += notice->text + "\n";
      if (const auto* row = std::get_if<StoreRequest>(&event)) {
        disk_[row->name] = row->bytes;
        if (row->name == kClientEndpointsRecord) ++endpoint_writes_;
      }
    });
    TestSink client_box{*this, false};
    drain(*client_, now_, client_box, [](const auto&) {});
  }
  void run(Nanoseconds time) {
    const Instant end = now_ + time;
    for (;;) {
      run_until_idle();
      const auto next = earlier(node_->next_timeout(), client_->next_timeout());
      if (!next || *next > end) break;
      now_ = std::max(now_, *next);
      node_->handle_timeout(now_);
      client_->handle_timeout(now_);
    }
    now_ = end;
  }
  PeerInfo client_info() const { return node_->status().snapshot(now_).peers.at(0); }

  Rng rng_ = Rng::from_seed(5);
  Instant now_{1'000'000'000};
  Config config_;
  LocalIdentity identity_;
  WgClientConfig client_config_;
  std::unique_ptr<wireguard::Device> client_;
  std::unique_ptr<Node> node_;
  wireguard::PeerHandle handle_;
  Address own_;
  Endpoint client_endpoint_ = kClientEndpoint;
  std::vector<std::pair<Endpoint, ByteVector>> to_node_, to_client_;
  std::vector<Endpoint> sent_to_;  // the destinations of the node's datagrams
  std::string notices_;
  StoredRecords disk_;
  std::uint64_t epoch_ = 1;
  bool loses_next_ = false;       // of the datagrams to the client
  bool is_radio_asleep_ = false;  // the datagrams to the client wait, and then arrive together
  int endpoint_writes_ = 0;
  int node_received_ = 0, client_received_ = 0, frames_ = 0;
};

TEST_F(WgClientInteropTest, ExchangesPacketsWithoutCertificate) {
  start();
  client_sends();
  run(1s);
  EXPECT_EQ(node_received_, 1);
  node_sends();
  EXPECT_EQ(client_received_, 1);
}

TEST_F(WgClientInteropTest, NeverSendsGinnelFrames) {
  start();
  for (int i = 0; i < 60; ++i) {
    client_sends();
    node_sends(1392);
    run(10s);
  }
  node_->leave(now_);
  run(10s);
  EXPECT_EQ(frames_, 0);
  EXPECT_EQ(client_received_, 60);
}

// WireGuard section 2: "the source IP must correspond with the peer that the packet came under".
TEST_F(WgClientInteropTest, DropsDisallowedSource) {
  start();
  client_sends();
  run(1s);
  client_sends(*Address::parse("10.66.200.8"));
  client_sends(own_);
  EXPECT_EQ(node_received_, 1);
}

TEST_F(WgClientInteropTest, RequiresMatchingPresharedKey) {
  client_config_.preshared.emplace().fill(std::byte{7});
  start();
  client_sends();
  run(1s);
  EXPECT_EQ(node_received_, 1);
  client_config_.preshared->fill(std::byte{8});
  now_ = now_ + 10s;
  configure_client({});
  client_sends();
  run(1s);
  EXPECT_EQ(node_received_, 1);
}

// WireGuard section 2.1: the endpoint is the source of the last authenticated packet.
TEST_F(WgClientInteropTest, RoamsOnAuthenticatedPackets) {
  start();
  client_sends();
  run(1s);
  client_endpoint_.port = 40'000;
  ByteVector forged(64);
  forged[0] = std::byte{4};
  node_->handle_datagram(now_, kSocket, *Endpoint::parse("192.0.2.1:1"), forged);
  node_sends();
  EXPECT_EQ(client_received_, 0) << "must still use the old endpoint";
  client_sends();
  node_sends();
  EXPECT_EQ(client_received_, 1);
  EXPECT_EQ(client_info().path.endpoint, client_endpoint_.text());
}

TEST_F(WgClientInteropTest, ResumesWithinTwoSecondsOfEveryRestart) {
  start();
  client_sends();
  for (int round = 0; round < 40; ++round) {
    run(rng_.between(ClientEndpointCache::kSaveInterval, 30s));
    if (rng_.below(2) == 0) ++client_endpoint_.port;
    client_sends();
    run(1ms);
    crash_and_restart(rng_.between(50ms, 5s));
    now_ = now_ + rng_.between(0ms, 3s);  // the daemon sets up the host
    drain_both();
    node_->handle_timeout(now_);
    loses_next_ = rng_.below(2) == 0;
    run(1500ms);
    const int before = node_received_;
    client_sends();
    ASSERT_EQ(node_received_, before + 1) << "round " << round;
  }
}

TEST_F(WgClientInteropTest, ResumesSoonAfterTheClientsRadioWakesUp) {
  start();
  client_sends();
  for (int round = 0; round < 20; ++round) {
    run(10s);
    crash_and_restart();
    is_radio_asleep_ = true;
    run(rng_.between(0ms, 2560ms));  // the longest paging cycle of LTE
    is_radio_asleep_ = false;
    run(1500ms);
    const int before = node_received_;
    client_sends();
    ASSERT_EQ(node_received_, before + 1) << "round " << round;
  }
}

TEST_F(WgClientInteropTest, ClientThatKeepsMovingCausesFewWrites) {
  start();
  client_sends();
  for (int i = 0; i < 1000; ++i) {
    ++client_endpoint_.port;
    client_sends();
    run(100ms);
  }
  EXPECT_LE(endpoint_writes_,
            ClientEndpointCache::kSaveBurst + 100s / ClientEndpointCache::kSaveInterval);
  ++client_endpoint_.port;
  client_sends();
  node_->leave(now_);
  run_until_idle();
  crash_and_restart();
  run(1ms);
  EXPECT_EQ(client_info().state, PeerState::kOnline) << "a clean stop saves the last change";
}

TEST_F(WgClientInteropTest, RestartDialsOnlyClientsThatStillHaveATunnel) {
  start();
  client_sends();
  run(1s);
  client_config_.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  crash_and_restart();
  run(10s);
  EXPECT_THAT(sent_to_, ElementsAre());
  EXPECT_TRUE(disk_.at(kClientEndpointsRecord).empty());
}

TEST_F(WgClientInteropTest, ForgetsAClientThatDoesNotRespondAfterARestart) {
  start();
  client_sends();
  run(20s);
  ++client_endpoint_.port;
  crash_and_restart();
  run(100s);
  EXPECT_FALSE(sent_to_.empty());
  crash_and_restart();
  run(10s);
  EXPECT_THAT(sent_to_, ElementsAre());
}

TEST_F(WgClientInteropTest, RetransmitsInitiationAfterFiveSeconds) {
  client_config_.endpoint = *Endpoint::parse("198.51.100.200:9");  // unreachable
  start();
  node_sends();
  run(4900ms);
  EXPECT_EQ(sent_to_.size(), 1u);
  run(500ms);
  EXPECT_EQ(sent_to_.size(), 2u);
}

TEST_F(WgClientInteropTest, KeepaliveConnectsImmediately) {
  client_config_.endpoint = kClientEndpoint;
  client_config_.keepalive_seconds = 25;
  start();
  run(1s);
  EXPECT_EQ(client_info().state, PeerState::kOnline);
  const std::size_t before = sent_to_.size();
  run(100s);
  EXPECT_GE(sent_to_.size(), before + 4);
}

// After ten idle minutes all keys are wiped, so the next packet starts a handshake.
TEST_F(WgClientInteropTest, ReconnectsAfterTenIdleMinutes) {
  start();
  client_sends();
  run(10min);
  node_sends();
  run(1s);
  EXPECT_EQ(client_received_, 1);
}

TEST_F(WgClientInteropTest, AppearsInStatusWithNilId) {
  start();
  EXPECT_EQ(client_info().state, PeerState::kDown);
  client_sends();
  run(1s);
  EXPECT_TRUE(client_info().id.is_nil());
  EXPECT_EQ(client_info().name, "phone");
  EXPECT_EQ(client_info().state, PeerState::kOnline);
  EXPECT_EQ(client_info().path.kind, PathKind::kDirect);
  EXPECT_EQ(client_info().path.endpoint, kClientEndpoint.text());
  EXPECT_THAT(client_info().addresses, ElementsAre(kWgClientAddress.text()));
  run(170s);
  EXPECT_EQ(client_info().state, PeerState::kOnline);
  run(30s);
  EXPECT_EQ(client_info().state, PeerState::kDown);
}

TEST_F(WgClientInteropTest, SendingMessageFailsWithExplanation) {
  start();
  const auto sent = node_->messages().send(now_, "phone", "default", bytes_of("hello"));
  ASSERT_FALSE(sent);
  EXPECT_EQ(sent.error().code, Errc::kUnknownPeer);
  EXPECT_THAT(sent.error().text, HasSubstr("WireGuard client"));
}

TEST_F(WgClientInteropTest, AddsClientAtRuntime) {
  const WgClientConfig later = client_config_;
  client_config_.name = "other";
  client_config_.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  client_config_.allowed = {*Prefix::parse("10.77.201.0/24")};
  start();
  ASSERT_TRUE(node_->wg_clients().add(now_, later));
  client_sends();
  run(1s);
  EXPECT_EQ(node_received_, 1);
}

TEST_F(WgClientInteropTest, RejectsConflictingNameKeyOrPrefix) {
  start();
  const auto rejection = [&](auto change) {
    WgClientConfig peer = client_config_;
    peer.name = "tablet";
    peer.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    peer.allowed = {*Prefix::parse("10.66.200.8/32")};
    change(peer);
    const auto added = node_->wg_clients().add(now_, peer);
    return added ? std::nullopt : std::optional(added.error().code);
  };
  EXPECT_EQ(rejection([](WgClientConfig& p) { p.name = "phone"; }), Errc::kNameTaken);
  EXPECT_EQ(rejection([](WgClientConfig& p) { p.name = "hub"; }), Errc::kNameTaken);
  EXPECT_EQ(rejection([&](WgClientConfig& p) { p.key = client_config_.key; }), Errc::kExists);
  EXPECT_EQ(
      rejection([&](WgClientConfig& p) { p.key = crypto::derive_public_key(identity_.session); }),
      Errc::kUsage);
  EXPECT_EQ(rejection([&](WgClientConfig& p) { p.key = {}; }), Errc::kUsage);
  EXPECT_EQ(rejection([&](WgClientConfig& p) { p.allowed = {Prefix::host(own_)}; }),
            Errc::kAddressInUse);
  EXPECT_EQ(rejection([&](WgClientConfig& p) { p.allowed = client_config_.allowed; }),
            Errc::kAddressInUse);
  EXPECT_EQ(rejection([](WgClientConfig&) {}), std::nullopt);
}

TEST_F(WgClientInteropTest, RecordOpensTunnelAndRevocationClosesIt) {
  const crypto::SessionPublic key = client_config_.key;
  client_config_.name = "other";
  client_config_.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  start();
  const auto added = node_->admin().add_wg_client(now_, {"phone", key, node_->self().id}).value();
  EXPECT_TRUE(kClientTestOverlay.contains(added.addresses.at(0)));
  client_sends(added.addresses[0]);
  run(1s);
  EXPECT_EQ(node_received_, 1);
  ASSERT_TRUE(node_->admin().revoke(now_, "phone"));
  client_sends(added.addresses[0]);
  run(1s);
  EXPECT_EQ(node_received_, 1);
}

// The data plane must agree with the control thread.
TEST_F(WgClientInteropTest, ForwardingTableHasClientPrefixesExceptLocalAddress) {
  client_config_.allowed = {Prefix::host(kWgClientAddress), *Prefix::parse("fd00:1::/64")};
  start();
  client_sends();
  run(1s);
  const dataplane::ForwardingTable table(node_->forwarding_table());
  const auto* to = table.route(kWgClientAddress);
  ASSERT_NE(to, nullptr);
  EXPECT_FALSE(to->supports_frames);
  EXPECT_NE(to->key_pair, nullptr);
  EXPECT_EQ(to->to, kClientEndpoint);
  const auto* to_v6 = table.route(*Address::parse("fd00:1::5"));
  EXPECT_TRUE(to_v6 && *to_v6 == *to);
  EXPECT_EQ(table.route(own_), nullptr);
}

}  // namespace
}  // namespace ginnel::node

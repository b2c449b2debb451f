// Whole nodes in a network whose hubs refer to certificates by hash.
#include "node/members/directory/directory_client.h"
#include "node/testing/network.h"
#include "proto/directory/server.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

class Listings : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    while (peers_.size() <= directory::kInlineEntriesMax)
      peers_.push_back(join_and_start("n" + std::to_string(peers_.size())));
    run_for(1s);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Starts alice with a second hub, which lists only what the test sends and answers no request.
  void start_alice_with_scripted_hub() {
    const Endpoint at{Address::v4(192, 0, 2, 66), 7700};
    const LocalIdentity hub = enroll("scripted", Role::kHub).second;
    auto [config, identity] = enroll("alice");
    config.hubs.push_back({crypto::derive_public_key(hub.session), {at}});
    alice_ = start(std::move(config), std::move(identity), next_endpoint(), 5);
    scripted_id_ = hub.id();
    scripted_ = start_impostor(hub, *alice_, at);
    scripted_->act_as_hub();
    scripted_->on_control = [this](wire::ControlType type, ConstBytes body) {
      if (type == wire::ControlType::kWatch)
        fetches_ += directory::parse_watch(body)->fetched.size();
    };
    scripted_->send_proof_of(identity_);
    scripted_->send_hello(hub.chain, 9);
    run_for(2s);
  }
  void list(const directory::Entry& entry) {
    scripted_->send(directory::Update{entry});
    run_for(500ms);
  }
  static directory::Entry by_hash(const LocalIdentity& node) {
    return {.id = node.id(), .certificate = directory::hash_of(node.chain)};
  }
  std::size_t requests() const { return fetches_; }
  const Peer* find(const LocalIdentity& node) { return alice_->node->directory().find(node.id()); }

  std::vector<std::shared_ptr<TestNode>> peers_;
  std::shared_ptr<TestNode> alice_;
  std::shared_ptr<Impostor> scripted_;
  Id scripted_id_;
  std::size_t fetches_ = 0;
};

TEST_F(Listings, IsLoadedOnlyWithAllCertificates) {
  alice_ = join_and_start("alice");
  ASSERT_TRUE(wire_.run(1s, [&] { return alice_->node->directory_client().is_loaded(); }));
  for (const auto& peer : peers_) EXPECT_TRUE(find(peer->identity));
}

TEST_F(Listings, CoverageIsCurrentOnlyWithAllSubscribers) {
  const KcpStreamKey chat{KcpStreamKind::kMessages, "chat"};
  for (const auto& peer : peers_) peer->node->directory_client().advertise(wire_.now(), {chat});
  run_for(1s);
  ChannelDirectory& discovery = join_and_start("alice")->node->directory_client();
  ASSERT_TRUE(wire_.run(1s, [&] {
    return discovery.coverage(wire_.now(), chat) == ChannelDirectory::Coverage::kCurrent;
  }));
  EXPECT_EQ(discovery.listeners(chat).size(), peers_.size());
}

TEST_F(Listings, KnownCertificateIsNotRequestedAgain) {
  start_alice_with_scripted_hub();
  list(by_hash(peers_[0]->identity));
  EXPECT_EQ(find(peers_[0]->identity)->hubs.size(), 2u);
  EXPECT_EQ(requests(), 0u);
}

TEST_F(Listings, WithheldCertificateComesFromAnotherHub) {
  start_alice_with_scripted_hub();
  auto [config, bob] = enroll("bob");
  list(by_hash(bob));
  ASSERT_EQ(requests(), 1u);
  start(std::move(config), bob.clone(), next_endpoint(), 5);
  const auto is_known = [this, &identity = bob] { return find(identity); };
  EXPECT_FALSE(wire_.run(1s, is_known)) << "only one hub is asked at first";
  EXPECT_TRUE(wire_.run(3s, is_known));
}

TEST_F(Listings, IgnoresCertificateOfAnotherNode) {
  start_alice_with_scripted_hub();
  const LocalIdentity bob = enroll("bob").second;
  directory::Entry entry = by_hash(peers_[0]->identity);
  entry.certificate = bob.chain;
  list(entry);
  EXPECT_FALSE(find(bob));
  EXPECT_EQ(find(peers_[0]->identity)->hubs.size(), 1u);
}

TEST_F(Listings, IgnoresForgedEndpoints) {
  start_alice_with_scripted_hub();
  wire::NetworkInfo info;
  info.epoch = 6;
  info.is_relay = true;
  const ByteVector forged = wire::to_bytes(info);
  directory::Entry entry = by_hash(peers_[0]->identity);
  entry.network_info = forged;
  list(entry);
  const Directory& directory = alice_->node->directory();
  EXPECT_EQ(directory.network_info(*find(peers_[0]->identity), identity_.id()).epoch, 5u);
  EXPECT_EQ(directory.network_info(*find(peers_[0]->identity), scripted_id_).epoch, 0u);
  EXPECT_TRUE(directory.relays().empty());
}

TEST_F(Listings, RetriesRejectedEntriesWithoutTraffic) {
  start_alice_with_scripted_hub();
  wire_.run(20min, [] { return false; });  // so that only Bob's certificate is too new
  const LocalIdentity bob = enroll("bob").second;
  alice_->node->set_wall(wire_.now(), wall() + -10min);
  list(by_hash(bob));
  list({.id = bob.id(), .certificate = bob.chain});
  ASSERT_FALSE(find(bob));
  alice_->node->set_wall(wire_.now(), wall());
  ASSERT_TRUE(find(bob));
  EXPECT_TRUE(find(bob)->is_online());
}

}  // namespace
}  // namespace ginnel::node

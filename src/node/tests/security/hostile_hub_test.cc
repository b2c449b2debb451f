// Limits on what a malicious hub, or a revoked member, can do.
#include <gtest/gtest.h>

#include "crypto/sign.h"
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "proto/raft/message.h"
#include "proto/wire/datagram.h"
#include "proto/wire/network_info.h"
#include "proto/wire/registration.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

const Endpoint kHostileEndpoint{Address::v4(192, 0, 2, 66), 6666};

// Alice and Bob are connected. "evil" is an enrolled hub.
class HostileHubTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    evil_ = enroll("evil", Role::kHub).second;
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    for (const auto& node : {alice_, bob_}) node->node->receiver().subscribe("chat");
    ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("first")));
    ASSERT_TRUE(wire_.run(5s, [&] { return !alice_->messages.empty(); }));
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // The evil hub also has a token, with which it enrolls a node at any name and address.
  LocalIdentity enroll_at_evil_hub(const std::string& name, const Address& address) {
    const auto token = wire::parse_token(hub_->node->admin().invite(wire_.now(), {}).value());
    return forge_member(*token, name, address);
  }
  LocalIdentity forge_member(const wire::Token& token, const std::string& name,
                             const Address& address) {
    LocalIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    std::vector<records::RecordPtr> list = records::parse_records(token.records);
    list.push_back(sign(records::Lease{
        .enrollment = records::sign_enrollment(*list[1], token.secret, out.identity, name),
        .ipv4 = address,
        .expiry = records::kSecondsMax,
        .contestable_until = records::kSecondsMax}));
    out.chain = records::sign_certificate(
        {records::Membership::from(list).value(), crypto::derive_public_key(out.session), 1, name},
        out.identity);
    return out;
  }
  records::RecordPtr sign(records::Body body) const {
    return forgery::sign(evil_, forgery::header_at(wall()), std::move(body));
  }
  std::shared_ptr<Impostor> connect(const LocalIdentity& identity, const TestNode& target) {
    const auto out = start_impostor(identity, target, next_endpoint());
    out->send_hello(identity.chain, 7);
    run_for(1s);
    return out;
  }
  // Returns the evil hub's session with Bob, once he has registered there.
  std::shared_ptr<Impostor> serve_bob() {
    const auto out = start_impostor(evil_, *bob_, kHostileEndpoint);
    out->act_as_hub();
    out->send_hello(evil_.chain, 9);
    out->send_records(forgery::hub_records(evil_, kHostileEndpoint, wall()));
    EXPECT_TRUE(wire_.run(5s, [&] { return out->received(wire::FrameType::kRegister); }));
    return out;
  }
  // Sends Bob a lease, with `rival` as the evidence of a conflict.
  void offer(Impostor& hub, const records::Lease& lease, const LocalIdentity& rival) {
    std::vector<records::RecordPtr> list = forgery::certificate_of(bob_->identity).list();
    list.back() = sign(lease);
    std::ranges::copy(forgery::certificate_of(rival).list(), std::back_inserter(list));
    hub.send(wire::FrameType::kLease, records::encode_records(list));
    run_for(1s);
  }
  records::Lease lease_of_bob() const { return forgery::certificate_of(bob_->identity).grant(); }
  // A certificate with Bob's name and Id, but for a session key of the evil hub.
  LocalIdentity forge_bob() {
    LocalIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    records::Certificate forged = forgery::certificate_of(bob_->identity);
    forged.session = crypto::derive_public_key(out.session);
    ++forged.sequence;
    out.chain = records::sign_certificate(forged, evil_.identity);
    return out;
  }

  const Address kFreeAddress = Address::v4(10, 66, 200, 200);
  LocalIdentity evil_;
  std::shared_ptr<TestNode> alice_, bob_;
};

TEST_F(HostileHubTest, CannotRegisterAsPeer) {
  const LocalIdentity fake_bob = forge_bob();
  const auto mallory = start_impostor(fake_bob, *hub_, kHostileEndpoint);
  mallory->send_hello(fake_bob.chain, 5);
  // Signed with Bob's key to simulate a replay of his public directory entry.
  wire::NetworkInfo info;
  info.epoch = 5;
  info.sequence = 1;
  wire::sign_network_info(info, bob_->identity.identity, identity_.network);
  const ByteVector bob_info = wire::to_bytes(info);
  run_for(1s);
  mallory->send(wire::Register{.sequence = 1, .network_info = bob_info, .links = {}});
  run_for(1s);
  EXPECT_TRUE(mallory->received(wire::FrameType::kRejected));
  EXPECT_FALSE(mallory->received(wire::FrameType::kRegistered));
  const auto at = hub_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_NE(at->path.endpoint, kHostileEndpoint.text());
}

TEST_F(HostileHubTest, CannotHijackPeerSession) {
  const LocalIdentity fake_bob = forge_bob();
  const auto mallory = start_impostor(fake_bob, *alice_, kHostileEndpoint);
  mallory->send_hello(fake_bob.chain, 5);  // Bob's epoch, to resume his streams
  run_for(2s);
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("for Bob alone")));
  EXPECT_TRUE(wire_.run(20s, [&] { return !bob_->messages.empty(); }));
  const std::size_t before = alice_->messages.size();
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("it is me")));
  EXPECT_TRUE(wire_.run(20s, [&] { return alice_->messages.size() > before; }));
}

TEST_F(HostileHubTest, CannotReassignPeerName) {
  const LocalIdentity thief = enroll_at_evil_hub("bob", kFreeAddress);
  records::Lease renamed = lease_of_bob();
  renamed.has_suffix = true;
  offer(*serve_bob(), renamed, thief);
  EXPECT_EQ(bob_->node->self().name, "bob");
  EXPECT_EQ(connect(thief, *alice_)->rejections(), std::vector{wire::RejectCode::kNameTaken});
}

TEST_F(HostileHubTest, CannotReassignPeerAddress) {
  records::Lease moved = lease_of_bob();
  const LocalIdentity thief = enroll_at_evil_hub("thief", std::exchange(moved.ipv4, kFreeAddress));
  const auto hub = serve_bob();
  offer(*hub, moved, thief);
  offer(*hub, moved, alice_->identity);
  EXPECT_EQ(bob_->node->self().ipv4(), lease_of_bob().ipv4);
  EXPECT_EQ(connect(thief, *alice_)->rejections(), std::vector{wire::RejectCode::kAddressTaken});
}

// Bob has no pin for the address, as for most nodes of a large network.
TEST_F(HostileHubTest, CannotMoveItselfToAnUnpinnedAddress) {
  serve_bob();
  records::Certificate moved = forgery::certificate_of(evil_);
  records::Lease lease = moved.grant();
  lease.ipv4 = kFreeAddress;
  moved.lease = sign(lease);
  ++moved.sequence;
  LocalIdentity thief = evil_.clone();
  thief.chain = records::sign_certificate(moved, evil_.identity);
  const auto hub = start_impostor(thief, *bob_, kHostileEndpoint);
  hub->send_hello(thief.chain, 10);
  run_for(10s);
  EXPECT_FALSE(bob_->node->directory().find_address(kFreeAddress));
  EXPECT_GT(std::ranges::count(hub->rejections(), wire::RejectCode::kMalformed), 0);
}

TEST_F(HostileHubTest, CannotLeaseAddressOutsideTheNetwork) {
  const LocalIdentity thief = enroll_at_evil_hub("thief", Address::v4(192, 0, 2, 1));
  EXPECT_EQ(connect(thief, *alice_)->rejections(),
            std::vector{wire::RejectCode::kCertificateInvalid});
}

TEST_F(HostileHubTest, CannotEvictPeerWithShortLease) {
  records::Lease lease = lease_of_bob();
  lease.expiry = records::to_seconds(wall() + 5s);
  connect(evil_, *hub_)->send_records({sign(lease)});
  offer(*serve_bob(), lease, alice_->identity);
  run_for(10s);
  EXPECT_TRUE(bob_->node->self().chain == ConstBytes(bob_->identity.chain));
  EXPECT_TRUE(sees_online(*hub_, "bob"));
}

TEST_F(HostileHubTest, CannotRevoke) {
  const Id bob = bob_->identity.id();
  for (const auto& target : {hub_, alice_}) {
    const auto hub = connect(evil_, *target);
    hub->send_records(
        {sign(records::Appointment{
             crypto::derive_public_key(evil_.identity), "evil", evil_.id(), {"home", kOverlay}}),
         sign(records::Revocation{bob}), sign(records::Departure{bob_->identity.chain})});
    run_for(1s);
    EXPECT_TRUE(hub->is_done());
    EXPECT_FALSE(target->node->authority().is_revoked(bob));
  }
}

// The hub has the invitation, but not the token's key.
TEST_F(HostileHubTest, CannotRedeemOrConsumeTokens) {
  const std::string text = hub_->node->admin().invite(wire_.now(), {}).value();
  wire::Token token = wire::parse_token(text).value();
  token.secret = evil_.identity.clone();
  const LocalIdentity outsider = forge_member(token, "outsider", kFreeAddress);
  const records::Certificate forged = forgery::certificate_of(outsider);
  connect(evil_, *hub_)
      ->send_records({forged.lease, sign(records::UseCount{forged.invitation->hash, 1})});
  EXPECT_EQ(connect(outsider, *hub_)->rejections(),
            std::vector{wire::RejectCode::kCertificateInvalid});
  LocalIdentity invited = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(text, invited, "carol");
  EXPECT_TRUE(joined) << joined.error().text;
}

// Mallory re-enrolls with a new session key and reuses the old one for a second identity, so two
// certificates share a key.
TEST_F(HostileHubTest, SharedSessionKeyDoesNotBypassRevocation) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity first = make_identity(Role::kPeer, identity_.network, rng_);
  const auto one = join(token, first, "mallory");
  ASSERT_TRUE(one);
  LocalIdentity moved = first.clone();
  moved.session = crypto::SessionSecret::generate(rng_);
  ASSERT_TRUE(join(token, moved, "mallory"));
  LocalIdentity second = make_identity(Role::kPeer, identity_.network, rng_);
  second.session = first.session.clone();
  const auto two = join(hub_->node->admin().invite(wire_.now(), {}).value(), second, "trudy");
  ASSERT_TRUE(two) << two.error().text;

  const auto older = start_impostor(first, *alice_, kHostileEndpoint);
  older->send_hello(one->chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return older->has_streams(); }));
  run_for(1s);
  const auto newer = start_impostor(first, *alice_, {kHostileEndpoint.address, 6667});
  newer->send_hello(one->chain, 7);
  run_for(200ms);
  older->send_hello(two->chain, 8);  // rejected as a stale incarnation
  run_for(1s);
  EXPECT_TRUE(alice_->node->resolve("mallory"));

  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "mallory"));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "trudy"));
  run_for(10s);
  alice_->events.clear();
  newer->send(wire::Datagram{"chat", bytes_of("still here")});
  run_for(1s);
  EXPECT_FALSE(std::ranges::any_of(alice_->events, [](const Event& event) {
    return std::holds_alternative<DatagramReceived>(event);
  }));
}

// Vote requests need a rate limit, because each response carries the full Raft configuration.
TEST_F(HostileHubTest, VoteRequestsAreRateLimited) {
  constexpr int kRequests = 1000;
  const auto mallory = start_impostor(evil_, *hub_, kHostileEndpoint);
  mallory->send_hello(evil_.chain, 5);
  run_for(5s);
  int responses = 0;
  mallory->on_frame = [&](const wire::Frame& frame) {
    responses += frame.type == wire::FrameType::kElection;
  };
  const raft::Message request{1, {}, 0, raft::RequestVote{raft::Campaign::kPreVote}};
  for (int i = 0; i < kRequests; ++i) {
    mallory->send(wire::FrameType::kElection, records::encode(request));
    if (i % 50 == 49) run_for(50ms);
  }
  run_for(1s);
  EXPECT_GT(responses, 0);
  EXPECT_LT(responses, kRequests / 3);
}

}  // namespace
}  // namespace ginnel::node

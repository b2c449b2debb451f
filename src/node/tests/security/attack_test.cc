// Attacks on complete nodes. An attacker must get no response and change no state.
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Endpoint kAttacker{Address::v4(192, 0, 2, 66), 6666};

class Attack : public NodeTest {
 protected:
  std::shared_ptr<Impostor> start_impostor(const LocalIdentity& identity,
                                           const Endpoint& at = kAttacker) {
    return NodeTest::start_impostor(identity, *hub_, at);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Starts Alice and Bob, and waits until they know each other.
  void start_peers() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(3s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    bob_->node->receiver().subscribe("chat");
    alice_->node->receiver().subscribe("chat");
  }
  PeerInfo peer_info(const TestNode& observer, const std::string& name) {
    return observer.node->status()
        .peer_info(wire_.now(), *observer.node->resolve(name))
        .value_or(PeerInfo{});
  }
  std::shared_ptr<TestNode> alice_, bob_;
};

TEST_F(Attack, GarbageElicitsOnlyStunAndCookieReplies) {
  std::vector<ByteVector> captured;
  wire_.tap = [&](const Endpoint&, const Endpoint&, ConstBytes bytes) {
    if (captured.size() < 200) captured.push_back(to_vector(bytes));
  };
  start_peers();
  run_for(2s);
  std::size_t responses = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
    if (to != kAttacker) return;
    ++responses;
    // RFC 3489 responses have no magic cookie.
    const std::uint16_t type = Reader(bytes).u16be();
    const bool stun = type == stun::kBindingResponse || type == stun::kBindingError;
    EXPECT_TRUE(stun || wireguard::CookieReply::parse(bytes)) << to_hex(bytes);
  };
  for (int i = 0; i < 20'000; ++i) {
    ByteVector bytes = captured[rng_.below(captured.size())];
    if (i % 2 == 0) rng_.fill(bytes);
    for (std::uint64_t n = rng_.below(4); n > 0; --n) {
      bytes[rng_.below(bytes.size())] ^= std::byte{1} << static_cast<int>(rng_.below(8));
    }
    bytes.resize(rng_.below(bytes.size()) + 1);
    const Endpoint& target = i % 3 == 0 ? bob_->host->endpoint : kHubEndpoint;
    wire_.send(kAttacker, target, bytes);
    if (i % 100 == 0) run_for(1ms);
  }
  run_for(1s);
  EXPECT_TRUE(sees_online(*alice_, "bob"));
  EXPECT_LE(responses, 100u);
}

TEST_F(Attack, IgnoresReplayedTraffic) {
  std::vector<ByteVector> captured;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    const bool from_alice = alice_ && from == alice_->host->endpoint && to == kHubEndpoint;
    // STUN requests are unauthenticated, so replays are answered.
    if (from_alice && !stun::is_stun(bytes)) captured.push_back(to_vector(bytes));
  };
  start_peers();
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("once")));
  run_for(5s);
  alice_->host->down = true;
  ASSERT_TRUE(wire_.run(6s, [&] { return !sees_online(*hub_, "alice"); }));
  std::size_t responses = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) {
    responses += to == kAttacker ? 1u : 0u;
  };
  ASSERT_GT(captured.size(), 5u);
  for (const ByteVector& bytes : captured) {
    wire_.send(kAttacker, kHubEndpoint, bytes);
    run_for(30ms);
  }
  run_for(3s);
  EXPECT_EQ(responses, 0u);
  EXPECT_FALSE(sees_online(*hub_, "alice"));
  EXPECT_EQ(bob_->messages.size(), 1u);
}

// The attacker's copy of each packet arrives first, from a different address.
TEST_F(Attack, RacedPacketsNeitherHijackPathNorDuplicateMessages) {
  start_peers();
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  ASSERT_TRUE(wire_.run(3s, [&] {
    return !bob_->messages.empty() &&
           peer_info(*bob_, "alice").path.endpoint == alice_->host->endpoint.text();
  }));
  wire_.extra_delay = [](const Endpoint& from, const Endpoint&) {
    return from == kAttacker ? Nanoseconds(-10ms) : 0ns;
  };
  std::size_t raced = 0;
  bool captured = false;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (from != alice_->host->endpoint || to != bob_->host->endpoint) return;
    ++raced;
    wire_.send(kAttacker, to, to_vector(bytes));
  };
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(
        alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of(std::to_string(i))));
    run_for(100ms);
    captured = captured || peer_info(*bob_, "alice").path.endpoint == kAttacker.text();
  }
  run_for(5s);
  EXPECT_GT(raced, 0u);
  EXPECT_FALSE(captured);
  ASSERT_EQ(bob_->messages.size(), 101u);
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(bob_->messages[i + 1].second, std::to_string(i));
}

// A hub does not validate a node's new address, which SECURITY.md lists as a limitation.
TEST_F(Attack, RacedPacketsDivertAHubOnlyWhileTheyArriveFirst) {
  start_peers();
  const auto hub_sends_to = [&](const Endpoint& at) {
    const Session* const session = hub_->node->sessions().find(alice_->identity.id());
    return session && session->route && session->route->endpoint == at;
  };
  wire_.extra_delay = [](const Endpoint& from, const Endpoint&) {
    return from == kAttacker ? Nanoseconds(-10ms) : 0ns;
  };
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (from == alice_->host->endpoint && to == kHubEndpoint)
      wire_.send(kAttacker, to, to_vector(bytes));
  };
  ASSERT_TRUE(wire_.run(30s, [&] { return hub_sends_to(kAttacker); }));
  wire_.tap = nullptr;
  EXPECT_TRUE(wire_.run(5s, [&] { return hub_sends_to(alice_->host->endpoint); }));
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("back")));
  EXPECT_TRUE(wire_.run(5s, [&] { return !alice_->messages.empty(); }));
}

TEST_F(Attack, RejectsCertificateWithoutMatchingKey) {
  start_peers();
  const LocalIdentity outsider = make_identity(Role::kPeer, identity_.network, rng_);
  const auto mallory = start_impostor(outsider);
  mallory->send_hello(alice_->identity.chain, 99);
  mallory->send(wire::Register{.sequence = 1, .network_info = {}, .links = {}});
  run_for(2s);
  EXPECT_EQ(mallory->rejections(), std::vector{wire::RejectCode::kCertificateInvalid});
  EXPECT_FALSE(mallory->received(wire::FrameType::kRegistered));
  EXPECT_FALSE(mallory->received(wire::FrameType::kKcp));
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("you?")));
  EXPECT_TRUE(wire_.run(2s, [&] { return !alice_->messages.empty(); }));
}

TEST_F(Attack, DuplicateIdentityCausesNoMessageLoss) {
  start_peers();
  const Endpoint elsewhere{Address::v4(198, 51, 100, 77), 4000};
  const auto later = start(alice_->config, alice_->identity.clone(), elsewhere, 6);
  later->node->receiver().subscribe("chat");
  run_for(10s);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(
        bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of(std::to_string(i))));
    run_for(2s);
  }
  run_for(10s);
  EXPECT_EQ(later->messages.size() + alice_->messages.size(), 10u);
}

// Response size and timing must not depend on whether the member is present.
TEST_F(Attack, RejectionDoesNotRevealMembership) {
  start_peers();
  const LocalIdentity absent = enroll("carol").second;
  std::vector<std::vector<std::pair<Nanoseconds, std::size_t>>> responses;  // time, size
  for (const ConstBytes chain : {ConstBytes(alice_->identity.chain), ConstBytes(absent.chain)}) {
    const Endpoint at{kAttacker.address, static_cast<std::uint16_t>(7000 + responses.size())};
    responses.emplace_back();
    wire_.tap = [&, begin = wire_.now()](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
      if (to == at) responses.back().emplace_back(wire_.now() - begin, bytes.size());
    };
    const LocalIdentity outsider = make_identity(Role::kPeer, identity_.network, rng_);
    const auto mallory = start_impostor(outsider, at);
    mallory->send_hello(chain, 99);
    run_for(2s);
    EXPECT_EQ(mallory->rejections(), std::vector{wire::RejectCode::kCertificateInvalid});
  }
  EXPECT_EQ(responses[0], responses[1]);
}

TEST_F(Attack, InvalidTokenDoesNotRevealTakenNames) {
  start_peers();
  wire::Token token = *wire::parse_token(hub_->node->admin().invite(wire_.now(), {}).value());
  token.secret = wire::TokenSecret::generate(rng_);
  std::vector<std::pair<wire::RejectCode, std::string>> rejections;
  for (const char* name : {"alice", "nobody"}) {
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto outcome = join(wire::encode_token(token), identity, name);
    ASSERT_FALSE(outcome);
    rejections.emplace_back(outcome.error().code, outcome.error().text);
  }
  EXPECT_EQ(rejections[0], rejections[1]);
}

TEST_F(Attack, RelayedPacketsLeakNoNamesIdsOrPayload) {
  start_peers();
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address;
  };
  std::vector<std::string> hidden = {"alice", "bob", "chat", "what is said"};
  for (const auto& node : {alice_, bob_}) {
    const auto& uuid = node->node->self().id.uuid();
    hidden.emplace_back(reinterpret_cast<const char*>(uuid.data()), uuid.size());
  }
  int relayed = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint&, ConstBytes bytes) {
    if (!relay::is_relay(bytes)) return;
    ++relayed;
    for (const std::string& text : hidden) {
      EXPECT_EQ(as_string_view(bytes).find(text), std::string_view::npos) << to_hex(bytes_of(text));
    }
  };
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(
        alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("what is said")));
    run_for(500ms);
  }
  EXPECT_EQ(bob_->messages.size(), 20u);
  EXPECT_GE(relayed, 40);
}

// Mallory sends a large message's header on every KCP stream, but no payload.
TEST_F(Attack, StalledLargeMessagesDoNotStarveOtherPeers) {
  start_peers();
  const LocalIdentity identity = enroll("mallory").second;
  const auto mallory = NodeTest::start_impostor(identity, *alice_, kAttacker);
  mallory->send_hello(identity.chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return mallory->has_streams(); }));
  for (std::uint32_t stream = 1; stream <= kChannelsMax; ++stream) {
    const std::size_t size = wire::kMessageBytesMax >> (stream % 20);
    ByteVector body(4 + kBaseKcpPacketBytes);
    Writer(body).u16le(7).u16le(5);  // the epochs
    ByteVector begin(wire::KcpStreamOpen::kBytesMax + wire::kMessageHeaderBytes);
    Writer w(begin);
    encode(wire::KcpStreamOpen{.channel = "c" + std::to_string(stream)}, w);
    encode(wire::MessageHeader{static_cast<std::uint32_t>(size), 0}, w);
    Writer segment(Bytes(body).subspan(4));
    kcp::write_header(segment, {.conv = kcp::Conv(stream)}, w.size());
    body.resize(4 + segment.put(w.written()).size());
    mallory->send(wire::FrameType::kKcp, body);
  }
  run_for(1s);
  const ByteVector large(std::size_t{2} << 20);
  EXPECT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", large));
  EXPECT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", large));
  EXPECT_TRUE(wire_.run(30s, [&] { return !alice_->messages.empty() && !bob_->messages.empty(); }));
}

TEST_F(Attack, RejectsDuplicateWhileOriginalResponds) {
  start_peers();
  const auto earlier = start_impostor(alice_->identity);
  earlier->send_hello(alice_->identity.chain, 4);  // Alice's epoch is 5
  run_for(1s);
  EXPECT_EQ(earlier->rejections(), std::vector{wire::RejectCode::kDuplicateIdentity});
}

TEST_F(Attack, RejectedCloneDoesNotDialCachedPeers) {
  start_peers();
  ASSERT_TRUE(wire_.run(60s, [&] { return alice_->disk.contains("peers"); }));
  PersistentState disk;
  disk.peers = alice_->disk["peers"];
  const auto clone = start(alice_->config, alice_->identity.clone(), next_endpoint(), 6, disk);
  clone->node->receiver().subscribe("chat");
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("hello")));
    run_for(2s);
  }
  EXPECT_EQ(alice_->messages.size(), 40u);
  EXPECT_TRUE(clone->messages.empty());
}

TEST_F(Attack, RateLimitsRejectionWarnings) {
  start_peers();
  alice_->host->down = true;
  const auto mallory = start_impostor(alice_->identity);
  mallory->send_hello(alice_->identity.chain, 6);
  run_for(1s);
  const auto notices = [&] {
    return std::ranges::count_if(hub_->events, [](const Event& event) {
      const auto* notice = std::get_if<Notice>(&event);
      return notice && notice->text.contains("rejected this node");
    });
  };
  for (int i = 0; i < 300; ++i) {
    mallory->send(wire::Rejected{wire::FrameType::kHello, wire::RejectCode::kBusy, "no"});
    run_for(100ms);
  }
  EXPECT_GE(notices(), 1);
  EXPECT_LE(notices(), 4);
}

}  // namespace
}  // namespace ginnel::node

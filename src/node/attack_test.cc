// Attacks on complete nodes: an attacker must get no answer and change nothing. The cases are those
// of docs/testing.md.
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Endpoint kAttacker{Address::v4(192, 0, 2, 66), 6666};

class Attack : public NodeTest {
 protected:
  std::shared_ptr<Impostor> impose(const OwnIdentity& identity, const Endpoint& at = kAttacker) {
    return NodeTest::impose(identity, *hub_, at);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Starts Alice and Bob, and waits until they know each other.
  void meet() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(wire_.run(3s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
    bob_->node->messages().subscribe("chat");
    alice_->node->messages().subscribe("chat");
  }
  PeerInfo seen(const Running& by, const std::string& name) {
    return by.node->look().peer_info(wire_.now(), *by.node->resolve(name)).value_or(PeerInfo{});
  }
  std::shared_ptr<Running> alice_, bob_;
};

// Cases 4 and 24: a sender without a key of the network gets only STUN answers and cookies.
TEST_F(Attack, GarbageIsAnsweredByNothingButStunAndCookies) {
  std::vector<ByteVector> captured;
  wire_.tap = [&](const Endpoint&, const Endpoint&, ConstBytes bytes) {
    if (captured.size() < 200) captured.push_back(to_vector(bytes));
  };
  meet();
  run_for(2s);
  std::size_t answers = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
    if (to != kAttacker) return;
    ++answers;
    // The answer to an old request has no magic cookie (RFC 3489).
    const std::uint16_t type = Reader(bytes).u16be();
    const bool stun = type == stun::kBindingResponse || type == stun::kBindingError;
    EXPECT_TRUE(stun || wg::CookieReply::parse(bytes)) << to_hex(bytes);
  };
  for (int i = 0; i < 20'000; ++i) {
    ByteVector bytes = captured[rng_.below(captured.size())];
    if (i % 2 == 0) rng_.fill(bytes);
    for (std::uint64_t n = rng_.below(4); n > 0; --n) {
      bytes[rng_.below(bytes.size())] ^= std::byte{1} << static_cast<int>(rng_.below(8));
    }
    bytes.resize(rng_.below(bytes.size()) + 1);
    const Endpoint& target = i % 3 == 0 ? bob_->station->at : kHubAt;
    wire_.send(kAttacker, target, bytes);
    if (i % 100 == 0) run_for(1ms);
  }
  run_for(1s);
  EXPECT_TRUE(knows(*alice_, "bob"));
  EXPECT_LE(answers, 100u);
}

// Case 5: replayed introductions, pings and registrations are ignored.
TEST_F(Attack, ReplayedTrafficBringsNobodyBackAndGetsNoAnswer) {
  std::vector<ByteVector> captured;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    const bool of_alice = alice_ && from == alice_->station->at && to == kHubAt;
    // Anybody may repeat a STUN request, and gets an answer.
    if (of_alice && !stun::is_stun(bytes)) captured.push_back(to_vector(bytes));
  };
  meet();
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("once")));
  run_for(5s);
  alice_->station->down = true;
  ASSERT_TRUE(wire_.run(6s, [&] { return !knows(*hub_, "alice"); }));
  std::size_t answers = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) {
    answers += to == kAttacker ? 1u : 0u;
  };
  ASSERT_GT(captured.size(), 5u);
  for (const ByteVector& bytes : captured) {
    wire_.send(kAttacker, kHubAt, bytes);
    run_for(30ms);
  }
  run_for(3s);
  EXPECT_EQ(answers, 0u);
  EXPECT_FALSE(knows(*hub_, "alice"));
  EXPECT_EQ(bob_->messages.size(), 1u);
}

// Case 7: an attacker sends a copy of a valid packet from another address, and it arrives first.
// This does not change the path.
TEST_F(Attack, RacedPacketsCaptureNoPathAndDoubleNoMessage) {
  meet();
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  ASSERT_TRUE(wire_.run(3s, [&] {
    return !bob_->messages.empty() &&
           seen(*bob_, "alice").path.endpoint == alice_->station->at.text();
  }));
  wire_.extra_delay = [](const Endpoint& from, const Endpoint&) {
    return from == kAttacker ? Nanoseconds(-10ms) : 0ns;
  };
  std::size_t raced = 0;
  bool captured = false;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (from != alice_->station->at || to != bob_->station->at) return;
    ++raced;
    wire_.send(kAttacker, to, to_vector(bytes));
  };
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(
        alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of(std::to_string(i))));
    run_for(100ms);
    captured = captured || seen(*bob_, "alice").path.endpoint == kAttacker.text();
  }
  run_for(5s);
  EXPECT_GT(raced, 0u);
  EXPECT_FALSE(captured);
  ASSERT_EQ(bob_->messages.size(), 101u);
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(bob_->messages[i + 1].second, std::to_string(i));
}

// Case 8: nobody can register an Id without its key.
TEST_F(Attack, SomebodyElsesCertificateLetsNobodyIn) {
  meet();
  const OwnIdentity stranger = make_identity(Role::kPeer, identity_.network, rng_);
  const auto mallory = impose(stranger);
  mallory->present(alice_->identity.chain, 99);
  mallory->say(control::Register{.sequence = 1, .table = {}, .network_info = {}, .links = {}});
  run_for(2s);
  EXPECT_EQ(mallory->refusals(), std::vector{control::RefusedCode::kCertificateInvalid});
  EXPECT_FALSE(mallory->heard(control::FrameType::kRegistered));
  EXPECT_FALSE(mallory->heard(control::FrameType::kKcp));
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("you?")));
  EXPECT_TRUE(wire_.run(2s, [&] { return !alice_->messages.empty(); }));
}

// Case 8: two machines have the same key. Nodes that talk to the earlier one continue to do so, and
// no message is lost between the two.
TEST_F(Attack, ASecondHolderOfAKeyTakesNoMessageAway) {
  meet();
  const Endpoint elsewhere{Address::v4(198, 51, 100, 77), 4000};
  const auto later = start(alice_->config, alice_->identity.clone(), elsewhere, 6);
  later->node->messages().subscribe("chat");
  run_for(10s);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(
        bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of(std::to_string(i))));
    run_for(2s);
  }
  run_for(10s);
  EXPECT_EQ(later->messages.size() + alice_->messages.size(), 10u);
}

// Case 13: a node that is refused gets the same answer after the same time, whether a member exists
// or not.
TEST_F(Attack, WhoIsNotLetInCannotTellWhichMembersThereAre) {
  meet();
  const OwnIdentity absent = enrol("carol").second;
  std::vector<std::vector<std::pair<Nanoseconds, std::size_t>>> answers;  // when, how long
  for (const ConstBytes chain : {ConstBytes(alice_->identity.chain), ConstBytes(absent.chain)}) {
    const Endpoint at{kAttacker.address, static_cast<std::uint16_t>(7000 + answers.size())};
    answers.emplace_back();
    wire_.tap = [&, begin = wire_.now()](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
      if (to == at) answers.back().emplace_back(wire_.now() - begin, bytes.size());
    };
    const OwnIdentity stranger = make_identity(Role::kPeer, identity_.network, rng_);
    const auto mallory = impose(stranger, at);
    mallory->present(chain, 99);
    run_for(2s);
    EXPECT_EQ(mallory->refusals(), std::vector{control::RefusedCode::kCertificateInvalid});
  }
  EXPECT_EQ(answers[0], answers[1]);
}

// Case 13: the answer to a wrong token does not show if a name is taken, either.
TEST_F(Attack, AWrongTokenIsRefusedAlikeForNamesThatAreTakenAndFree) {
  meet();
  control::Token token = *control::parse_token(hub_->node->hub().invite(wire_.now(), {}).value());
  token.secret = control::TokenSecret::generate(rng_);
  std::vector<std::pair<control::RefusedCode, std::string>> refusals;
  for (const char* name : {"alice", "nobody"}) {
    OwnIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto outcome = join(control::token_text(token), identity, name);
    ASSERT_FALSE(outcome);
    refusals.emplace_back(outcome.error().code, outcome.error().text);
  }
  EXPECT_EQ(refusals[0], refusals[1]);
}

// Case 23: a relayed packet contains neither names nor Ids, and no readable content.
TEST_F(Attack, RelayedPacketsCarryNoNamesAndNoIds) {
  meet();
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from.address != kHubAt.address && to.address != kHubAt.address;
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
      EXPECT_EQ(text_of(bytes).find(text), std::string_view::npos) << to_hex(bytes_of(text));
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

// Sends the headers of large messages, each in its own lane, and no data after them.
TEST_F(Attack, AMemberThatAnnouncesMuchAndSendsNothingSilencesNobody) {
  meet();
  const OwnIdentity identity = enrol("mallory").second;
  const auto mallory = NodeTest::impose(identity, *alice_, kAttacker);
  mallory->present(identity.chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return mallory->has_lanes(); }));
  for (std::uint32_t lane = 1; lane <= kLanesMax; ++lane) {
    const std::size_t size = control::kMessageBytesMax >> (lane % 20);
    ByteVector body(4 + kLanePacketBytes);
    Writer(body).u16le(7).u16le(5);  // the epochs
    ByteVector begin(control::LaneOpen::kBytesMax + control::kMessageHeaderBytes);
    Writer w(begin);
    encode(control::LaneOpen{.channel = "c" + std::to_string(lane)}, w);
    encode(control::MessageHeader{static_cast<std::uint32_t>(size), 0}, w);
    LaneKcp kcp(lane);
    ASSERT_TRUE(kcp.wake().send(w.written()));
    body.resize(4 + kcp.live()->poll_transmit(wire_.now(), Bytes(body).subspan(4))->size);
    mallory->say(control::FrameType::kKcp, body);
  }
  run_for(1s);
  const ByteVector large(std::size_t{2} << 20);
  EXPECT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", large));
  EXPECT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", large));
  EXPECT_TRUE(wire_.run(30s, [&] { return !alice_->messages.empty() && !bob_->messages.empty(); }));
}

// Another machine with Alice's key is told that there are two, and changes nothing.
TEST_F(Attack, AnotherRunIsRefusedWhileTheFirstOneAnswers) {
  meet();
  const auto earlier = impose(alice_->identity);
  earlier->present(alice_->identity.chain, 4);  // she runs with 5
  run_for(1s);
  EXPECT_EQ(earlier->refusals(), std::vector{control::RefusedCode::kTwoMachines});
}

// No node can fill our log, not even a member.
TEST_F(Attack, AMemberThatRefusesEverythingIsLoggedNowAndThen) {
  meet();
  alice_->station->down = true;
  const auto mallory = impose(alice_->identity);
  mallory->present(alice_->identity.chain, 6);
  run_for(1s);
  const auto notices = [&] {
    return std::ranges::count_if(hub_->events, [](const Event& event) {
      const auto* notice = std::get_if<Notice>(&event);
      return notice && notice->text.find("refuses us") != std::string::npos;
    });
  };
  for (int i = 0; i < 300; ++i) {
    mallory->say(control::Refused{control::FrameType::kHello, control::RefusedCode::kBusy, "no"});
    run_for(100ms);
  }
  EXPECT_GE(notices(), 1);
  EXPECT_LE(notices(), 4);
}

}  // namespace
}  // namespace ginnel::node

// Hostile members with valid certificates send every frame and control message, as strangers, peers
// and hubs, registered and not. Meanwhile the other nodes work. No node may crash, and the hostile
// members must not change what the others have or send.
//
// Each run has a seed. With GINNEL_HOSTILE_SECONDS=60 the test continues with new seeds for that
// time, starting at GINNEL_HOSTILE_SEED.
#include <cstdlib>
#include <iostream>

#include "node/testing/network.h"
#include "node/testing/speech.h"

namespace ginnel::node {
namespace {

const Endpoint kVictim{Address::v4(198, 18, 0, 1), 9};
const Endpoint kEvilHubAt{Address::v4(192, 0, 2, 67), 7700};

TEST(Speech, SaysAllThatTheTableNames) {
  std::set<std::string_view> said;
  for (const auto& phrase : Speech::phrases()) said.insert(phrase.name);
  for (const auto& row : frame_rows()) EXPECT_TRUE(said.contains(row.name)) << row.name;
  for (const auto& row : control_rows()) EXPECT_TRUE(said.contains(row.name)) << row.name;
}

class HostileMember : public NodeTest {
 public:
  explicit HostileMember(std::uint64_t seed) : seed_(seed), attaches_(seed / 2 % 2 == 1) {
    rng_ = Rng::from_seed(seed);
    if (seed % 2 == 0) gossip_ = swim::Config::lan();
    SetUp();
  }
  void TestBody() override {
    evil_hub_ = enrol("evil", Role::kHub).second;
    alice_ = start_alice();
    bob_ = join_and_start("bob");
    ASSERT_TRUE(wire_.run(5s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
    for (const auto& node : {alice_, bob_}) node->node->messages().subscribe("chat");
    bob_->node->requests().subscribe("sum");
    wire_.tap = [this](const Endpoint&, const Endpoint& to, ConstBytes) {
      to_victim_ += to == kVictim ? 1u : 0u;
    };
    raise_speakers();
    for (int round = 0; round < 100; ++round) {
      for (auto& [speech, mouth] : speakers_) {
        for (std::uint64_t n = rng_.below(4); n > 0; --n) speech.say_any(*mouth);
      }
      work(round);
      run_for(200ms);
    }
    run_for(1s);
    answer();
    run_for(14s);
    check();
  }

 private:
  struct Speaker {
    Speech speech;
    std::shared_ptr<Impostor> mouth;
  };

  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // With half of the seeds she also attaches to the hostile hub.
  std::shared_ptr<Running> start_alice() {
    auto [config, identity] = enrol("alice");
    config.tcp = true;  // no dial succeeds
    if (attaches_) config.hubs.push_back({crypto::public_of(evil_hub_.session), {kEvilHubAt}});
    return start(std::move(config), std::move(identity), next_place(), 5);
  }
  // A stranger, a peer and a hub; each talks to the hub and to Alice.
  void raise_speakers() {
    OwnIdentity stranger = make_identity(Role::kPeer, identity_.network, rng_);
    stranger.chain = alice_->identity.chain;
    raise(stranger);
    raise(enrol("mallory").second);
    raise(evil_hub_);
  }
  void raise(const OwnIdentity& who) {
    for (const auto& target : {hub_, alice_}) {
      const bool serves = attaches_ && target == alice_ && who.id() == evil_hub_.id();
      const Endpoint at = serves ? kEvilHubAt : Endpoint{Address::v4(192, 0, 2, 66), ++port_};
      Speech::Facts facts{
          who.clone(), 7, {}, target->node->self().session_key, std::uint64_t{5} << 32 | 1,
          kVictim};
      for (const auto& other : {hub_, alice_, bob_})
        facts.others.push_back(other->identity.clone());
      auto mouth = impose(who, *target, at);
      mouth->present(who.chain, 7);
      if (serves) mouth->serve();
      speakers_.push_back({Speech(rng_.fork("speech"), std::move(facts)), std::move(mouth)});
    }
  }

  // The normal traffic between Alice and Bob.
  void work(int round) {
    const auto now = wire_.now();
    const auto call = static_cast<std::uint64_t>(round) * 3;
    alice_->node->messages().send_acked(now, call, {"bob"}, "chat", bytes_of(std::to_string(round)),
                                        10s);
    alice_->node->messages().send_acked(now, call + 1, {"bob"}, "nobody takes this", {}, 10s);
    alice_->node->requests().ask(now, call + 2, "bob", "sum", bytes_of("1+1"), 10s);
    answer();
  }
  void answer() {
    const Id from = alice_->node->self().id;
    while (const auto request = bob_->node->requests().take(from, "sum")) {
      EXPECT_TRUE(bob_->node->requests().reply(wire_.now(), from, request->id,
                                               control::ReplyCode::kAnswered, bytes_of("2")));
    }
  }

  std::vector<Id> online_hubs(const Running& node) {
    std::vector<Id> out;
    for (const HubStatus& hub : node.node->look().status(wire_.now()).hubs) {
      if (hub.state == PeerState::kOnline) out.push_back(hub.id);
    }
    return out;
  }
  void check() {
    check_messages();
    // The hostile hub is a real hub, so Alice may know it.
    const Id hub = hub_->node->self().id;
    EXPECT_EQ(online_hubs(*bob_), std::vector{hub});
    EXPECT_EQ(std::ranges::count(online_hubs(*alice_), hub), 1);
    EXPECT_LE(online_hubs(*alice_).size(), attaches_ ? 2u : 1u);
    for (const auto& node : {hub_, alice_, bob_}) {
      EXPECT_LE(node->node->look().status(wire_.now()).hubs.size(), 2u) << "a hub was invented";
    }
    for (const auto& node : {hub_, alice_, bob_}) {
      EXPECT_FALSE(node->disk.contains("revocations"));
      EXPECT_TRUE(node->node->self().chain == ConstBytes(node->identity.chain));
      for (const auto& other : {hub_, alice_, bob_}) {
        EXPECT_EQ(node->node->resolve(other->node->self().name).value_or(Id()),
                  other->node->self().id);
      }
    }
    const auto to_bob = alice_->node->look().peer_info(wire_.now(), bob_->node->self().id);
    ASSERT_TRUE(to_bob);
    EXPECT_EQ(to_bob->path.endpoint, bob_->station->at.text());
    // path::ProbeBudget allows 20 packets a minute; there are four nodes, for 35 s.
    EXPECT_LE(to_victim_, 4 * 20u);
  }
  // Bob must have each message once and in order, and a message that no program took must not be
  // acknowledged.
  void check_messages() {
    std::vector<std::string> texts;
    for (const auto& [from, text] : bob_->messages) {
      if (from == "alice") texts.push_back(text);
    }
    ASSERT_EQ(texts.size(), 100u);
    for (std::size_t i = 0; i < texts.size(); ++i) EXPECT_EQ(texts[i], std::to_string(i));
    ASSERT_EQ(alice_->settled.size(), 200u);
    for (const AckSettled& settled : alice_->settled) {
      EXPECT_EQ(settled.error.has_value(), settled.call % 3 == 1) << settled.call;
    }
    std::size_t answered = 0;
    for (const Event& event : alice_->events) {
      const auto* settled = std::get_if<RequestSettled>(&event);
      if (settled && settled->reply && text_of(*settled->reply) == "2") ++answered;
    }
    EXPECT_EQ(answered, 100u);
  }

  std::uint64_t seed_;
  bool attaches_;
  OwnIdentity evil_hub_;
  std::shared_ptr<Running> alice_, bob_;
  std::vector<Speaker> speakers_;
  std::size_t to_victim_ = 0;
};

void run_seed(std::uint64_t seed) {
  SCOPED_TRACE("GINNEL_HOSTILE_SEED=" + std::to_string(seed));
  HostileMember(seed).TestBody();
}

std::uint64_t number(const char* name) {
  const char* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 0) : 0;
}

TEST(HostileMembers, ChangeNothingThatIsNotTheirs) {
  std::uint64_t seed = number("GINNEL_HOSTILE_SEED");
  const auto seconds = std::chrono::seconds(number("GINNEL_HOSTILE_SECONDS"));
  const auto end = std::chrono::steady_clock::now() + seconds;
  const std::uint64_t least = seed + (seconds > 0s ? 1 : 4);
  while (seed < least || std::chrono::steady_clock::now() < end) {
    if (seconds > 0s) std::cout << "seed " << seed << std::endl;  // the last line after a crash
    run_seed(seed++);
    if (HasFailure()) return;
  }
}

// A hub that an attacker took over may revoke peers. It cannot revoke hubs or use up the room of
// others, and its revocations end when it is revoked itself.
TEST_F(NodeTest, AHostileHubRevokesOnlyPeersAndOnlyUntilItIsRevoked) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  const OwnIdentity evil = enrol("evil", Role::kHub).second;
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*bob, "alice"); }));
  const auto mouth = impose(evil, *hub_, kEvilHubAt);
  mouth->present(evil.chain, 7);

  const auto say = [&](const std::vector<Id>& ids) {
    control::Revocations message{control::parse_chain(evil.chain)->leaf, {}};
    const std::uint64_t since = control::seconds_of(wall());
    for (const Id& id : ids) {
      const auto kept = static_cast<std::uint64_t>(control::revocation_kept(id).count());
      message.entries.push_back({id, since, since + kept, {}});
      control::sign_revocation(message.entries.back(), evil.network, evil.identity);
    }
    mouth->say(message);
    wire_.run(200ms, [] { return false; });  // the limit of signature checks needs this time
  };
  say({hub_->node->self().id});
  say({alice->node->self().id});
  for (std::size_t said = 0; said <= kRevocationsPerSigner;) {
    std::vector<Id> ids;
    for (; ids.size() < control::kRevocationsPerMessage; ++said) {
      ids.emplace_back(Role::kPeer, rng_.array<16>());
    }
    say(ids);
  }
  EXPECT_TRUE(wire_.run(20s, [&] { return mouth->is_done() && !knows(*bob, "alice"); }));
  EXPECT_TRUE(knows(*bob, "hub"));
  EXPECT_EQ(hub_->node->hub().issued().revoked_by(control::hub_tag(evil.id())).size(),
            kRevocationsPerSigner);
  EXPECT_TRUE(hub_->node->hub().revoke(wire_.now(), "bob"));

  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "evil", true));
  EXPECT_TRUE(wire_.run(60s, [&] { return knows(*hub_, "alice"); }));
  EXPECT_FALSE(knows(*hub_, "bob"));
}

// The request has 40 bytes, but the answer contains all revocations.
TEST_F(NodeTest, AMemberThatAsksForAllRevocationsEachTimeIsAnsweredNowAndThen) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*hub_, "alice"); }));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "alice"));
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = impose(mallory, *hub_, kVictim);
  mouth->present(mallory.chain, 7);
  ASSERT_TRUE(wire_.run(5s, [&] { return mouth->has_lanes(); }));
  control::NetworkInfo info;
  info.epoch = 7;
  info.sequence = 1;
  control::sign_network_info(info, mallory.identity, mallory.network);
  const ByteVector where = control::to_bytes(info);
  mouth->say(control::Register{.sequence = 1, .table = {}, .network_info = where, .links = {}});
  ASSERT_TRUE(wire_.run(5s, [&] { return mouth->heard(control::FrameType::kRegistered); }));
  for (std::uint32_t n = 0; n < 200; ++n) {
    control::Heartbeat question;
    question.revocations = rng_.array<16>();
    mouth->say(question);
  }
  wire_.run(3s, [] { return false; });
  EXPECT_GE(mouth->times_heard(control::ControlType::kRevocations), 1u);
  EXPECT_LE(mouth->times_heard(control::ControlType::kRevocations), 20u);
}

}  // namespace
}  // namespace ginnel::node

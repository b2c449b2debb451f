// Attackers in every role send random frames and control messages while honest nodes exchange
// traffic. No node may crash, and honest state and traffic must be unaffected.
//
// Set GINNEL_HOSTILE_SECONDS to keep trying seeds for that long, starting at GINNEL_HOSTILE_SEED.
#include <cstdlib>
#include <iostream>

#include "base/testing/sweep.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/message_fuzzer.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Endpoint kVictim{Address::v4(198, 18, 0, 1), 9};
const Endpoint kEvilHubEndpoint{Address::v4(192, 0, 2, 67), 7700};

TEST(MessageFuzzer, CoversAllMessageTypes) {
  std::set<std::string_view> sent;
  for (const auto& generator : MessageFuzzer::generators()) sent.insert(generator.name);
  for (const auto& entry : frame_rules()) EXPECT_TRUE(sent.contains(entry.name)) << entry.name;
  for (const auto& entry : control_rules()) EXPECT_TRUE(sent.contains(entry.name)) << entry.name;
}

class DropCountTest : public NodeTest {
 protected:
  std::vector<std::uint64_t> drops_after_a_while(const TestNode& target) {
    wire_.run(100ms, [] { return false; });
    const auto drops = target.node->status().drops();
    return {drops.begin(), drops.end()};
  }
  // Sends every type, assigned or not, with a body that is valid for none.
  void expect_counted(Impostor& sender, const TestNode& target) {
    const auto check = [&](auto type) {
      const auto before = drops_after_a_while(target);
      sender.send(wire::Ping{1, 1, 0, {}});
      ASSERT_EQ(drops_after_a_while(target), before) << "a valid frame before " << name_of(type);
      sender.send(type, ByteVector(1, std::byte{0xff}));
      EXPECT_NE(drops_after_a_while(target), before) << name_of(type);
    };
    const std::set<std::string_view> without_body{"LINKS_REQUEST", "RENEW"};
    for (std::uint8_t number = 1; number < 0x40 && !HasFatalFailure(); ++number) {
      check(wire::FrameType{number});
      const wire::ControlType control{number};
      if (!without_body.contains(name_of(control))) check(control);
    }
  }
};

TEST_F(DropCountTest, EveryMalformedOrUnauthorizedMessageIsCounted) {
  const auto alice = join_and_start("alice");
  for (const Role role : {Role::kPeer, Role::kHub}) {
    const LocalIdentity sender = enroll(role == Role::kHub ? "evil" : "mallory", role).second;
    for (const auto& target : {hub_, alice}) {
      SCOPED_TRACE(sender.id().text() + " to " + target->node->self().name);
      const auto impostor = start_impostor(sender, *target, next_endpoint());
      impostor->act_as_hub();  // completes the HELLO exchange
      impostor->send_hello(sender.chain, 7);
      wire_.run(1s, [] { return false; });
      expect_counted(*impostor, *target);
    }
  }
}

class HostileMember : public NodeTest {
 public:
  explicit HostileMember(std::uint64_t seed) : uses_evil_hub_(seed / 2 % 2 == 1) {
    rng_ = Rng::from_seed(seed);
    if (seed % 2 == 0) gossip_ = swim::Config::lan();
    SetUp();
  }
  void TestBody() override {
    evil_hub_ = enroll("evil", Role::kHub).second;
    alice_ = start_alice();
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    for (const auto& node : {alice_, bob_}) node->node->receiver().subscribe("chat");
    bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
    wire_.tap = [this](const Endpoint&, const Endpoint& to, ConstBytes) {
      to_victim_ += to == kVictim ? 1u : 0u;
    };
    start_attackers();
    for (int round = 0; round < 100; ++round) {
      for (auto& [fuzzer, impostor] : attackers_) {
        for (std::uint64_t n = rng_.below(4); n > 0; --n) fuzzer.send_random(*impostor);
      }
      send_normal_traffic(round);
      run_for(200ms);
    }
    run_for(1s);
    serve_requests();
    run_for(14s);
    check();
  }

 private:
  struct Attacker {
    MessageFuzzer fuzzer;
    std::shared_ptr<Impostor> impostor;
  };

  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // For half of the seeds, Alice also registers with the hostile hub.
  std::shared_ptr<TestNode> start_alice() {
    auto [config, identity] = enroll("alice");
    config.tcp = true;  // no dial succeeds
    if (uses_evil_hub_)
      config.hubs.push_back({crypto::derive_public_key(evil_hub_.session), {kEvilHubEndpoint}});
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  // A non-member, a peer and a hub, each attacking both the hub and Alice.
  void start_attackers() {
    LocalIdentity outsider = make_identity(Role::kPeer, identity_.network, rng_);
    outsider.chain = alice_->identity.chain;
    start_attacker(outsider);
    start_attacker(enroll("mallory").second);
    start_attacker(evil_hub_);
  }
  void start_attacker(const LocalIdentity& identity) {
    for (const auto& target : {hub_, alice_}) {
      const bool serves = uses_evil_hub_ && target == alice_ && identity.id() == evil_hub_.id();
      const Endpoint at = serves ? kEvilHubEndpoint : Endpoint{Address::v4(192, 0, 2, 66), ++port_};
      MessageFuzzer::Params params{identity.clone(),           7,      {}, wall(),
                                   std::uint64_t{5} << 32 | 1, kVictim};
      for (const auto& other : {hub_, alice_, bob_})
        params.others.push_back(other->identity.clone());
      auto impostor = start_impostor(identity, *target, at);
      impostor->send_hello(identity.chain, 7);
      if (serves) impostor->act_as_hub();
      attackers_.push_back(
          {MessageFuzzer(rng_.fork("speech"), std::move(params)), std::move(impostor)});
    }
  }

  void send_normal_traffic(int round) {
    const auto now = wire_.now();
    const auto call = static_cast<std::uint64_t>(round) * 3;
    alice_->node->messages().send_acked(now, call, "bob", "chat", bytes_of(std::to_string(round)),
                                        10s);
    alice_->node->messages().send_acked(now, call + 1, "bob", "has no subscriber", {}, 10s);
    alice_->node->messages().request(now, call + 2, "bob", "sum", bytes_of("1+1"), 10s);
    serve_requests();
  }
  void serve_requests() {
    const Id from = alice_->node->self().id;
    while (const auto request =
               bob_->node->receiver().take(wire_.now(), from, "sum", KcpStreamKind::kRequests)) {
      bob_->node->messages().reply(wire_.now(), *request, {.data = bytes_of("2")});
    }
  }

  std::vector<Id> online_hubs(const TestNode& node) {
    std::vector<Id> out;
    for (const HubStatus& hub : node.node->status().snapshot(wire_.now()).hubs) {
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
    EXPECT_LE(online_hubs(*alice_).size(), uses_evil_hub_ ? 2u : 1u);
    for (const auto& node : {hub_, alice_, bob_}) {
      EXPECT_LE(node->node->status().snapshot(wire_.now()).hubs.size(), 2u)
          << "learned a nonexistent hub";
    }
    for (const auto& node : {hub_, alice_, bob_}) {
      for (const auto& [hash, entry] : node->node->authority().set().entries()) {
        const records::RecordPtr& record = entry.record;
        if (!record->is_administrative()) continue;
        EXPECT_TRUE(record->get_if<records::Invitation>() ||
                    record->signer == records::root_key(identity_.network))
            << record->kind_name();
      }
      EXPECT_TRUE(node->node->self().chain == ConstBytes(node->identity.chain));
      for (const auto& other : {hub_, alice_, bob_}) {
        EXPECT_EQ(node->node->resolve(other->node->self().name).value_or(Id()),
                  other->node->self().id);
      }
    }
    const auto to_bob = alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
    ASSERT_TRUE(to_bob);
    EXPECT_EQ(to_bob->path.endpoint, bob_->host->endpoint.text());
    // path::ProbeBudget allows 20 packets a minute; there are four nodes, for 35 s.
    EXPECT_LE(to_victim_, 4 * 20u);
  }
  // Checks exactly-once, in-order delivery, and that unconsumed messages are not acknowledged.
  void check_messages() {
    std::vector<std::string> texts;
    for (const auto& [from, text] : bob_->messages) {
      if (from == "alice") texts.push_back(text);
    }
    ASSERT_EQ(texts.size(), 100u);
    for (std::size_t i = 0; i < texts.size(); ++i) EXPECT_EQ(texts[i], std::to_string(i));
    ASSERT_EQ(alice_->acks.size(), 200u);
    for (const AckCompleted& completed : alice_->acks) {
      EXPECT_EQ(completed.error.has_value(), completed.call % 3 == 1) << completed.call;
    }
    std::size_t answered = 0;
    for (const Event& event : alice_->events) {
      const auto* completed = std::get_if<RequestCompleted>(&event);
      if (completed && completed->reply && as_string_view(*completed->reply) == "2") ++answered;
    }
    EXPECT_EQ(answered, 100u);
  }

  bool uses_evil_hub_;
  LocalIdentity evil_hub_;
  std::shared_ptr<TestNode> alice_, bob_;
  std::vector<Attacker> attackers_;
  std::size_t to_victim_ = 0;
};

void run_seed(std::uint64_t seed) {
  SCOPED_TRACE("GINNEL_HOSTILE_SEED=" + std::to_string(seed));
  HostileMember(seed).TestBody();
}

std::uint64_t env_number(const char* name) {
  const char* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 0) : 0;
}

TEST(HostileMembers, CannotAffectHonestNodes) {
  std::uint64_t seed = env_number("GINNEL_HOSTILE_SEED");
  const auto seconds = std::chrono::seconds(env_number("GINNEL_HOSTILE_SECONDS"));
  const auto end = std::chrono::steady_clock::now() + seconds;
  const std::uint64_t min_end_seed = seed + (seconds > 0s ? 1 : sweep_size(24u, 200u));
  while (seed < min_end_seed || std::chrono::steady_clock::now() < end) {
    if (seconds > 0s)
      std::cout << "seed " << seed << std::endl;  // identifies the seed after a crash
    run_seed(seed++);
    if (HasFailure()) return;
  }
}

}  // namespace
}  // namespace ginnel::node

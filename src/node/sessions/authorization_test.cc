// Checks that the authorization rules match the documentation and that complete nodes enforce them.
#include "node/sessions/authorization.h"

#include <filesystem>

#include "base/testing/vectors.h"
#include "node/members/gossip/gossip_authenticator.h"
#include "node/messaging/message_sender.h"
#include "node/messaging/pings.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "proto/stun/wire.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/frame_traits.h"
#include "proto/wire/join.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

std::string read_document(const std::string& name) {
  const auto path = std::filesystem::path(GINNEL_SOURCE_DIR) / name;
  return ginnel::testing::read_text_file(path.lexically_normal().string());
}

// The wording used in the documentation tables.
std::string_view describe_roles(From from, To to) {
  switch (from) {
    case From::kAnyone: return "anyone";
    case From::kMember: return to == To::kHub ? "member to hub" : "member";
    case From::kRegistered: return "registered node to hub";
    case From::kHub: return to == To::kHub ? "hub to hub" : "hub";
    case From::kOurHub: return "own hub";
  }
  return "";
}

// Returns true if a Markdown table row contains both cells, in this order.
bool has_row(const std::string& document, std::string_view name, std::string_view roles) {
  std::istringstream lines(document);
  for (std::string line; std::getline(lines, line);) {
    const auto at = line.find("| " + std::string(name) + " |");
    if (at == std::string::npos) continue;
    if (line.find("| " + std::string(roles) + " |", at + 1) != std::string::npos) return true;
  }
  return false;
}

TEST(Authorization, MatchesProtocolDocument) {
  const std::string document = read_document("docs/protocol.md");
  const auto expect_rows = [&](auto rows) {
    for (const auto& row : rows) {
      const auto roles = describe_roles(row.from, row.to);
      EXPECT_TRUE(has_row(document, row.name, roles)) << row.name << ": " << roles;
    }
  };
  expect_rows(frame_rules());
  expect_rows(gossip_rules());
  expect_rows(control_rules());
  for (const GossipAuthRule& row : gossip_auth_rules()) {
    const std::string_view how = row.relayable ? "session or signature" : "session";
    EXPECT_TRUE(has_row(document, row.name, how)) << row.name;
  }
}

// SECURITY.md lists the permitted messages for each role.
TEST(Authorization, MatchesSecurityDocument) {
  const std::string document = read_document("SECURITY.md");
  std::map<std::string_view, std::string> lists;
  const auto add = [&](auto rows) {
    for (const auto& row : rows) {
      std::string& list = lists[describe_roles(row.from, row.to)];
      list += (list.empty() ? "" : ", ") + std::string(row.name);
    }
  };
  add(frame_rules());
  add(control_rules());
  for (const auto& [roles, list] : lists) {
    const std::string line = "| " + std::string(roles) + " | " + list + " |";
    EXPECT_NE(document.find(line), std::string::npos) << "SECURITY.md lacks:\n" << line;
  }
}

TEST(Authorization, EveryAcceptedFrameHasTraits) {
  for (const auto& rule : frame_rules())
    EXPECT_EQ(wire::traits_of(rule.type).type, rule.type) << rule.name;
}

TEST(Authorization, RejectsTypesWithoutRule) {
  const SenderRole all{
      .is_member = true, .is_registered = true, .is_hub = true, .is_our_hub = true};
  EXPECT_FALSE(is_authorized(wire::FrameType(0x3f), all, true));
  EXPECT_FALSE(is_authorized(wire::FrameType::kJoined, all, true));  // only Joiner accepts it
  EXPECT_FALSE(is_authorized(wire::ControlType(0x7f), all, true));
  EXPECT_FALSE(is_authorized(wire::Gossip::Kind(9), all, true));
}

// Alice, Bob and Mallory are members. Mallory communicates directly with Alice.
class AuthorizationTest : public NodeTest {
 protected:
  void start_peers() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    mallory_identity_ = enroll("mallory").second;
    ASSERT_TRUE(
        wire_.run(3s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    mallory_ = start_impostor(mallory_identity_, *alice_, kMalloryEndpoint);
    mallory_->send_hello(mallory_identity_.chain, 7);
    ASSERT_TRUE(wire_.run(3s, [&] { return mallory_->has_streams(); }));
    wire_.tap = [this](const Endpoint&, const Endpoint& to, ConstBytes) {
      to_victim_ += to == kVictimEndpoint ? 1u : 0u;
    };
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Alice can learn of this hub only from the records that Mallory passes on.
  LocalIdentity start_second_hub(const char* name) {
    auto [config, identity] = enroll(name, Role::kHub);
    config.hubs.clear();
    config.hub = HubConfig{.public_endpoint = kSecondHubEndpoint};
    LocalIdentity own = identity.clone();
    second_hub_ = start(std::move(config), std::move(identity), kSecondHubEndpoint, 5);
    mallory_->send_records(forgery::hub_records(own, kSecondHubEndpoint, wall()));
    return own;
  }
  bool alice_reaches_both_hubs() {
    return wire_.run(5s, [&] {
      const auto hubs = alice_->node->status().snapshot(wire_.now()).hubs;
      return hubs.size() == 2 && alice_->node->hub_client().has_all_hubs();
    });
  }
  void advertise(const LocalIdentity& hub, const records::HubInfo& info) {
    run_for(2s);  // records of the same second would have the same version
    mallory_->send_records({forgery::sign(hub, forgery::header_at(wall()), info)});
  }
  void count_only_alices_packets(const Endpoint& victim) {
    wire_.tap = [this, victim](const Endpoint& from, const Endpoint& to, ConstBytes) {
      to_victim_ += from == alice_->host->endpoint && to == victim;
    };
  }

  const Endpoint kSecondHubEndpoint{Address::v4(203, 0, 113, 10), 7700};
  const Endpoint kMalloryEndpoint{Address::v4(192, 0, 2, 66), 6666};
  const Endpoint kVictimEndpoint{Address::v4(198, 18, 0, 1), 9};  // outside the network
  std::size_t to_victim_ = 0;                                     // packets
  LocalIdentity mallory_identity_;
  std::shared_ptr<TestNode> alice_, bob_, second_hub_;
  std::shared_ptr<Impostor> mallory_;
};

// Mallory presents her own peer certificate and replays the hub's.
TEST_F(AuthorizationTest, MemberCannotInventOrMoveHub) {
  start_peers();
  mallory_->send_records(forgery::hub_records(mallory_identity_, kMalloryEndpoint, wall()));
  const auto genuine = hub_->node->authority().current<records::HubInfo>(identity_.id());
  mallory_->send_records({forgery::tamper(
      *genuine, records::HubInfo{hub_->node->self().session_key, {kVictimEndpoint}, {}})});
  run_for(60s);
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_EQ(alice_->node->status().snapshot(wire_.now()).hubs.size(), 1u);
  EXPECT_FALSE(mallory_->received(wire::FrameType::kRegister));
  EXPECT_EQ(to_victim_, 0u);
}

TEST_F(AuthorizationTest, AcceptsSignedHubRecordFromAnyMember) {
  start_peers();
  const LocalIdentity own = start_second_hub("hub-two");
  EXPECT_TRUE(alice_reaches_both_hubs());
  // Replaying an older record must not move the hub.
  mallory_->send_records(forgery::hub_records(own, kVictimEndpoint, kEpoch));
  run_for(5s);
  EXPECT_TRUE(alice_->node->hub_client().has_all_hubs());
  EXPECT_EQ(to_victim_, 0u);
}

// Valid hubs advertise a victim's address. path::ProbeBudget allows each node 20 packets per
// minute.
TEST_F(AuthorizationTest, FalseHubEndpointsCannotFloodVictim) {
  start_peers();
  std::map<Address, std::size_t> sent;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes) {
    sent[from.address] += to == kVictimEndpoint;
  };
  for (const char* name : {"evil-1", "evil-2", "evil-3"}) {
    const LocalIdentity evil = enroll(name, Role::kHub).second;
    mallory_->send_records(forgery::hub_records(evil, kVictimEndpoint, wall()));
  }
  run_for(59s);
  EXPECT_GT(sent[alice_->host->endpoint.address], 0u);
  for (const auto& [from, count] : sent) EXPECT_LE(count, 20u) << from.text();
}

TEST_F(AuthorizationTest, FalseHubEndpointBehindNat64CannotFloodVictim) {
  start_peers();
  const auto endpoint = [](const char* address) { return Endpoint{*Address::parse(address), 9}; };
  alice_->node->set_nat64(wire_.now(), path::Nat64::discover({endpoint("64:ff9b::c000:aa")}));
  const Endpoint victim = endpoint("64:ff9b::c612:1");
  count_only_alices_packets(victim);
  for (const char* name : {"evil-1", "evil-2", "evil-3"})
    mallory_->send_records(forgery::hub_records(enroll(name, Role::kHub).second, victim, wall()));
  run_for(59s);
  EXPECT_GT(to_victim_, 0u);
  EXPECT_LE(to_victim_, 20u);
}

// The keys of a lost hub remain valid, so its session could send without a handshake.
TEST_F(AuthorizationTest, LostHubCannotRedirectItsTrafficToVictim) {
  start_peers();
  const LocalIdentity own = start_second_hub("evil");
  ASSERT_TRUE(alice_reaches_both_hubs());

  run_for(2s);
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from == kSecondHubEndpoint || to == kSecondHubEndpoint;
  };
  mallory_->send_records(forgery::hub_records(own, kVictimEndpoint, wall()));
  count_only_alices_packets(kVictimEndpoint);
  for (std::uint64_t call = 0; call < 59; ++call) {
    if (call == 20) {  // with no other address to try, Alice keeps dialing the withdrawn one
      const records::HubInfo withdrawn{crypto::derive_public_key(own.session), {}, {}};
      mallory_->send_records({forgery::sign(own, forgery::header_at(wall()), withdrawn)});
    }
    alice_->node->messages().send_acked(wire_.now(), call, "evil", "chat", bytes_of("hi"), 10s);
    run_for(1s);
  }
  EXPECT_GT(to_victim_, 0u);
  EXPECT_LE(to_victim_, 20u);
}

// The hub is online under its real key, while its record names two others in turn. They follow so
// quickly that the hub, which is honest here, cannot correct its record in between.
TEST_F(AuthorizationTest, StopsDialingKeyThatOnlineHubHasWithdrawn) {
  start_peers();
  const LocalIdentity own = start_second_hub("evil");
  ASSERT_TRUE(alice_reaches_both_hubs());
  count_only_alices_packets(kVictimEndpoint);
  const auto new_key = [&] {
    return crypto::derive_public_key(make_identity(Role::kHub, identity_.network, rng_).session);
  };
  advertise(own, {new_key(), {kVictimEndpoint}, {}});
  run_for(kOneWayDelay + 1ms);
  alice_->node->set_learned_hub_endpoints(wire_.now(), own.id(), {kVictimEndpoint});
  const records::HubInfo next{new_key(), {kSecondHubEndpoint}, {}};
  mallory_->send_records({forgery::sign(own, forgery::header_at(wall() + 1s), next)});
  run_for(2s);
  to_victim_ = 0;
  run_for(120s);
  EXPECT_EQ(to_victim_, 0u);
}

// Alice keeps asking for the certificate of a configured hub while it is silent.
TEST_F(AuthorizationTest, SilentHubCannotAimCertificateRequestsAtVictim) {
  start_peers();
  count_only_alices_packets(kVictimEndpoint);
  hub_->host->down = true;
  advertise(identity_, {hub_->node->self().session_key, {kVictimEndpoint}, {}});
  run_for(59s);
  EXPECT_GT(to_victim_, 0u);
  EXPECT_LE(to_victim_, 20u);
}

// The requests go on for a while after the hub has replaced the endpoint in its record.
TEST_F(AuthorizationTest, WithdrawnEndpointStaysInProbeBudget) {
  start_peers();
  count_only_alices_packets(kVictimEndpoint);
  hub_->host->down = true;
  const crypto::SessionPublic key = hub_->node->self().session_key;
  advertise(identity_, {key, {kVictimEndpoint}, {}});
  ASSERT_TRUE(wire_.run(45s, [&] { return to_victim_ == 20; }));
  advertise(identity_, {key, {kSecondHubEndpoint}, {}});
  run_for(10s);
  EXPECT_EQ(to_victim_, 20u);
}

// STUN needs a UDP endpoint, and a TCP connection says nothing about the advertised ones.
TEST_F(AuthorizationTest, HubOnTcpCannotAimStunAtVictim) {
  start_peers();
  alice_->host->receive = [this](Instant now, const Endpoint& from, Bytes bytes) {
    alice_->node->handle_datagram(now, from == kSecondHubEndpoint ? kTcp : kSocket, from, bytes);
  };
  wire_.tap = [this](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
    to_victim_ += to == kVictimEndpoint && stun::is_stun(bytes);
  };
  const LocalIdentity own = enroll("evil", Role::kHub).second;
  mallory_->send_records(forgery::hub_records(own, kVictimEndpoint, wall()));
  run_for(1s);
  const auto evil = start_impostor(own, *alice_, kSecondHubEndpoint);
  evil->act_as_hub();
  evil->send_hello(own.chain, 7);
  ASSERT_TRUE(alice_reaches_both_hubs());
  run_for(59s);
  EXPECT_EQ(to_victim_, 0u);
}

TEST_F(AuthorizationTest, EndpointFromOperatorIsOutsideProbeBudget) {
  start_peers();
  count_only_alices_packets(kVictimEndpoint);
  hub_->host->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return alice_->node->hub_client().is_lost(); }));
  ASSERT_TRUE(alice_->node->discover_hubs(wire_.now(), {kVictimEndpoint}));
  EXPECT_FALSE(alice_->node->hub_client().is_unvalidated(kVictimEndpoint));
  run_for(5s);
  EXPECT_GT(to_victim_, 0u);
}

// The invitation names a real admin key, which did not sign it.
TEST_F(AuthorizationTest, RejectsForgedInvitation) {
  const LocalIdentity outsider = make_identity(Role::kPeer, identity_.network, rng_);
  const auto attacker = start_impostor(outsider, *hub_, kMalloryEndpoint);
  const records::Certificate hub = forgery::certificate_of(identity_);
  const auto forged = forgery::tamper(
      *hub.invitation, records::Invitation{.key = crypto::derive_public_key(outsider.identity),
                                           .expiry = records::kSecondsMax});
  attacker->send(wire::Join{records::encode_records(std::array{hub.appointment, forged}),
                            records::encode(records::sign_enrollment(*forged, outsider.identity,
                                                                     outsider.identity, "carol")),
                            wire::kWireVersion});
  run_for(2s);
  EXPECT_EQ(attacker->rejections(), std::vector{wire::RejectCode::kTokenInvalid});
}

// Carol is configured with a peer's key as a hub.
TEST_F(AuthorizationTest, PeerCertificateDoesNotEstablishHubLink) {
  auto [config, identity] = enroll("carol");
  LocalIdentity mallory = enroll("mallory").second;
  config.hubs.push_back({crypto::derive_public_key(mallory.session), {kMalloryEndpoint}});
  const auto carol = start(std::move(config), std::move(identity), next_endpoint(), 5);
  const auto fake_hub = start_impostor(mallory, *carol, kMalloryEndpoint);
  fake_hub->send_proof_of(identity_);
  fake_hub->send_hello(mallory.chain, 7);
  run_for(20s);
  EXPECT_TRUE(fake_hub->has_streams());
  EXPECT_FALSE(fake_hub->received(wire::FrameType::kRegister));
  EXPECT_TRUE(sees_online(*carol, "hub"));
}

// Bob has no subscriber, so any ACK would be Mallory's.
TEST_F(AuthorizationTest, IgnoresAckFromThirdParty) {
  start_peers();
  alice_->node->messages().send_acked(wire_.now(), 1, "bob", "chat", bytes_of("hello"), 6s);
  alice_->node->messages().request(wire_.now(), 2, "bob", "ask", bytes_of("hello?"), 5s);
  run_for(1s);
  const std::uint64_t first = std::uint64_t{5} << 32 | 1;  // first message id of epoch 5
  for (std::uint64_t id = first; id < first + 50; ++id) {
    mallory_->send(wire::MessageAck{id});
    mallory_->send(wire::MessageNack{id, wire::MessageNack::Code::kDenied});
  }
  run_for(4s);
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_TRUE(alice_->acks.empty());
  run_for(4s);
  ASSERT_EQ(alice_->acks.size(), 1u);
  EXPECT_EQ(alice_->acks[0].error.value().code, Errc::kNoSubscriber);
}

// Only a reply completes a request, even if the ACK comes from its recipient.
TEST_F(AuthorizationTest, MessageAckDoesNotCompleteRequest) {
  start_peers();
  bob_->host->down = true;
  alice_->node->messages().request(wire_.now(), 2, "mallory", "ask", bytes_of("hello?"), 5s);
  const std::uint64_t first = std::uint64_t{5} << 32 | 1;
  for (std::uint64_t id = first; id < first + 50; ++id) mallory_->send(wire::MessageAck{id});
  run_for(4s);
  const auto is_completed = [&] {
    return std::ranges::any_of(alice_->events, [](const Event& event) {
      return std::holds_alternative<RequestCompleted>(event);
    });
  };
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_FALSE(is_completed());
  run_for(4s);
  EXPECT_TRUE(is_completed());
}

TEST_F(AuthorizationTest, IgnoresPongFromThirdParty) {
  start_peers();
  bob_->host->down = true;
  ASSERT_TRUE(alice_->node->pings().send(wire_.now(), "bob", 9, 1, 0));
  mallory_->send(wire::Pong{{9, 1, 0, {}}});
  run_for(2s);
  EXPECT_EQ(alice_->pongs, 0);
}

}  // namespace
}  // namespace ginnel::node

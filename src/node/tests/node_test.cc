// End-to-end tests of complete nodes on a simulated network.
#include "node/node.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/reader.h"
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/messaging/message_sender.h"
#include "node/messaging/pings.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

TEST_F(NodeTest, EnrolledNodeIsVisibleToPeers) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  EXPECT_TRUE(sees_online(*hub_, "alice"));
  EXPECT_TRUE(kOverlay.contains(alice->node->self().addresses.front()));
}

TEST_F(NodeTest, TokenIsSingleUseButIdempotent) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity first = make_identity(Role::kPeer, identity_.network, rng_);
  const auto once = join(token, first, "alice");
  ASSERT_TRUE(once);
  first.chain = once->chain;
  const auto again = join(token, first, "alice");
  ASSERT_TRUE(again);
  EXPECT_EQ(once->chain, again->chain);
  LocalIdentity second = make_identity(Role::kPeer, identity_.network, rng_);
  const auto other = join(token, second, "bob");
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code, wire::RejectCode::kTokenUsed);
}

// If the token's use were not persisted, a hub crash would let a second key redeem the token.
TEST_F(NodeTest, EnrollmentRequiresPersistedTokenUse) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  hub_->fail_stores = true;
  for (int i = 0; i < 2; ++i) {
    const auto rejected = join(token, identity, "alice");
    ASSERT_FALSE(rejected);
    EXPECT_EQ(rejected.error().code, wire::RejectCode::kInternal);
  }
  hub_->fail_stores = false;
  EXPECT_TRUE(join(token, identity, "alice"));
}

// `ginnel join` makes new keys for each attempt.
TEST_F(NodeTest, StoreFailureReleasesTokenAndName) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity first = make_identity(Role::kPeer, identity_.network, rng_);
  hub_->fail_stores = true;
  ASSERT_FALSE(join(token, first, "alice"));
  hub_->fail_stores = false;
  LocalIdentity second = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(token, second, "alice");
  ASSERT_TRUE(joined) << joined.error().text;
  EXPECT_EQ(hub_->node->registry().find_name("alice").size(), 1u);
}

// A certificate holds at most 16 tags and 256 bytes of them, with keys of 1 to 64 bytes.
TEST_F(NodeTest, InviteRejectsInvalidTags) {
  std::vector<wire::Tag> many;
  for (char c = 'a'; c < 'a' + 17; ++c) many.push_back({std::string(1, c), "1"});
  const std::vector<std::vector<wire::Tag>> bad{many,
                                                {{"", "x"}},
                                                {{std::string(65, 'k'), "x"}},
                                                {{"a", "1"}, {"a", "2"}},
                                                {{"a", std::string(254, 'v')}}};
  for (const auto& tags : bad) {
    const auto token = hub_->node->admin().invite(wire_.now(), {.tags = tags});
    ASSERT_FALSE(token);
    EXPECT_EQ(token.error().code, Errc::kUsage);
  }
  many.pop_back();
  EXPECT_TRUE(hub_->node->admin().invite(wire_.now(), {.tags = many}));
  EXPECT_TRUE(hub_->node->admin().invite(wire_.now(), {.tags = {{"b", "1"}, {"a", "2"}}}));
}

TEST_F(NodeTest, RejectsExpiredToken) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {.ttl = 1s}).value();
  wire_.run(2s, [] { return false; });
  LocalIdentity late = make_identity(Role::kPeer, identity_.network, rng_);
  const auto outcome = join(token, late, "late");
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code, wire::RejectCode::kTokenExpired);
}

TEST_F(NodeTest, RejectsTakenName) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(alice);
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity thief = make_identity(Role::kPeer, identity_.network, rng_);
  const auto outcome = join(token, thief, "alice");
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code, wire::RejectCode::kNameTaken);
}

// Regression test: the hub expires the provisional JOIN session after 5 s. A node that started just
// before then lost its keys and took 15 s to notice.
TEST_F(NodeTest, RegistersPromptlyWhileJoinSessionExpires) {
  const auto alice = join_and_start("alice");
  for (const Nanoseconds pause : {4'700ms, 4'800ms, 4'850ms, 4'900ms, 4'950ms, 5'000ms}) {
    const std::string name = "late" + std::to_string(pause / 1ms);
    auto [config, identity] = enroll(name);
    wire_.run(pause, [] { return false; });
    const auto late = start(std::move(config), std::move(identity), next_endpoint(), 5);
    EXPECT_TRUE(wire_.run(1s, [&] {
      return sees_online(*alice, name) && sees_online(*late, "alice");
    })) << name;
  }
}

// A peer that lost its session keys stays silent, so retry well before WireGuard's 15 s timer.
TEST_F(NodeTest, UnansweredHelloTriggersHandshake) {
  auto [config, identity] = enroll("bob");
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  bool lost = false;
  int initiations = 0;
  wire_.drop = [&](const Endpoint& from, const Endpoint&) { return lost && from == kHubEndpoint; };
  wire_.tap = [&](const Endpoint& from, const Endpoint&, ConstBytes bytes) {
    if (from != bob->host->endpoint) return;
    const std::uint32_t type = Reader(bytes).u32le();
    if (type == 1) ++initiations;
    if (type == 4) lost = true;  // handshake done; start dropping
  };
  wire_.run(2'900ms, [] { return false; });
  EXPECT_EQ(initiations, 1);
  wire_.run(400ms, [] { return false; });
  EXPECT_EQ(initiations, 2);
}

TEST_F(NodeTest, HubLearnsRttFromLinkReports) {
  const auto alice = join_and_start("alice");
  wire_.run(4s, [] { return false; });
  const auto info = hub_->node->status().peer_info(wire_.now(), alice->node->self().id);
  ASSERT_TRUE(info && info->path.rtt);
  EXPECT_EQ(*info->path.rtt, 50ms);
  wire_.run(60s, [] { return false; });
  EXPECT_EQ(hub_->node->status().peer_info(wire_.now(), alice->node->self().id)->path.loss, 0.0);
}

TEST_F(NodeTest, UnchangedRegistrationIsNotPropagated) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  wire_.run(5s, [] { return false; });
  bob->events.clear();
  wire_.run(65s, [] { return false; });
  const auto is_about_alice = [&](const Event& event) {
    const auto* changed = std::get_if<PeerChanged>(&event);
    return changed && changed->id == alice->node->self().id;
  };
  EXPECT_EQ(std::ranges::count_if(bob->events, is_about_alice), 0);
}

// The bound is 1.5 RTT + 5 ms once both ends have each other's directory entry.
TEST_F(NodeTest, FirstMessageArrivesWithinOneAndAHalfRtts) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  wire_.run(3s, [] { return false; });
  bob->node->receiver().subscribe("chat");
  const Instant start = wire_.now();
  ASSERT_TRUE(alice->node->messages().send(start, "bob", "chat", bytes_of("hello")));
  ASSERT_TRUE(wire_.run(2s, [&] { return !bob->messages.empty(); }));
  EXPECT_LE(wire_.now() - start, 155ms);
  EXPECT_EQ(bob->messages.front(), std::pair(std::string("alice"), std::string("hello")));
}

TEST_F(NodeTest, MessagesArriveInOrderExactlyOnce) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  bob->node->receiver().subscribe("chat");
  int sent = 0;
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  ASSERT_TRUE(wire_.run(300s, [&] {
    while (sent < 500 && alice->node->messages().send(wire_.now(), "bob", "chat",
                                                      bytes_of(std::to_string(sent)))) {
      ++sent;
    }
    return bob->messages.size() == 500;
  }));
  for (int i = 0; i < 500; ++i) {
    EXPECT_EQ(bob->messages[static_cast<std::size_t>(i)].second, std::to_string(i));
  }
}

TEST_F(NodeTest, AckedSendCompletesOnceConsumed) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  for (const char* peer : {"bob", "nobody"})
    alice->node->messages().send_acked(wire_.now(), 1, peer, "jobs", bytes_of("x"), 4s);
  wire_.run(1s, [] { return false; });
  EXPECT_TRUE(alice->acks.empty());
  bob->node->receiver().subscribe("jobs");
  ASSERT_TRUE(wire_.run(2s, [&] { return !alice->acks.empty(); }));
  EXPECT_FALSE(alice->acks.front().error);
  ASSERT_TRUE(wire_.run(5s, [&] { return alice->acks.size() == 2; }));
  EXPECT_EQ(alice->acks.back().error->code, Errc::kUnknownPeer);
}

// A small message may fit the window while an earlier large one does not.
TEST_F(NodeTest, AckedSendsStayOrderedUnderBackpressure) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  bob->node->receiver().subscribe("jobs");
  const std::string id = alice->node->resolve("bob")->text();
  const std::size_t sizes[] = {700'000, 600'000, 1, 500'000, 2, 1'048'576, 3};
  std::uint64_t call = 0;
  for (const std::size_t size : sizes) {
    const std::string text(size, static_cast<char>('0' + call));
    const std::string peer = call % 2 == 0 ? "bob" : id;  // alternate name and Id
    alice->node->messages().send_acked(wire_.now(), ++call, peer, "jobs", bytes_of(text), 30s);
  }
  const auto plain = alice->node->messages().send(wire_.now(), "bob", "jobs", bytes_of("!"));
  ASSERT_FALSE(plain);
  EXPECT_EQ(plain.error().code, Errc::kWouldBlock);
  ASSERT_TRUE(wire_.run(30s, [&] { return alice->acks.size() == 7; }));
  ASSERT_EQ(bob->messages.size(), 7u);
  for (std::size_t i = 0; i < 7; ++i) {
    EXPECT_FALSE(alice->acks[i].error);
    EXPECT_EQ(bob->messages[i].second.size(), sizes[i]) << i;
  }
}

TEST_F(NodeTest, CanceledAckedSendIsNotSent) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "hub"); }));
  for (const std::uint64_t call : {1, 2}) {
    for (const char* peer : {"bob", "carol"})
      alice->node->messages().send_acked(wire_.now(), call, peer, "chat",
                                         bytes_of(std::to_string(call)), 1h);
  }
  alice->node->cancel(1);
  const auto bob = join_and_start("bob");
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(wire_.run(5s, [&] { return !alice->acks.empty(); }));
  EXPECT_EQ(bob->messages, (std::vector<std::pair<std::string, std::string>>{{"alice", "2"}}));
}

TEST_F(NodeTest, MixedSendsToUnresolvedNameStayOrdered) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "hub"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("0")));
  alice->node->messages().send_acked(wire_.now(), 1, "bob", "chat", bytes_of("1"), 10s);
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("2")));
  const auto bob = join_and_start("bob");
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(wire_.run(5s, [&] { return bob->messages.size() == 3; }));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(bob->messages[i].second, std::to_string(i));
}

// The session expires during the outage. Messages sent before the new HELLO arrives must be
// delivered exactly once.
TEST_F(NodeTest, DeliversMessagesSentDuringReconnect) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->node->receiver().subscribe("chat");
  alice->node->change_settings({.retain = 1h});  // outlast the outage
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("0")));
  ASSERT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
  const Endpoint alice_at = alice->host->endpoint;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from == alice_at || to == alice_at;
  };
  std::size_t sent = 1;
  const auto send_one = [&] {
    if (alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of(std::to_string(sent))))
      ++sent;
  };
  send_one();
  wire_.run(300s, [] { return false; });
  wire_.drop = nullptr;
  for (int i = 0; i < 2000; ++i) {
    send_one();
    wire_.run(5ms, [] { return false; });
  }
  ASSERT_TRUE(wire_.run(90s, [&] { return bob->messages.size() >= sent; }));
  wire_.run(30s, [] { return false; });
  ASSERT_EQ(bob->messages.size(), sent);
  for (std::size_t i = 0; i < sent; ++i) EXPECT_EQ(bob->messages[i].second, std::to_string(i));
}

TEST_F(NodeTest, ResumesImmediatelyAfterOutage) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("0")));
  ASSERT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
  wire_.drop = [](const Endpoint&, const Endpoint&) { return true; };
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("1")));
  wire_.run(20s, [] { return false; });
  wire_.drop = nullptr;
  for (std::uint32_t i = 0; i < 100 && alice->pongs == 0; ++i) {  // any reply will do
    (void)alice->node->pings().send(wire_.now(), "bob", 1, i, 56);
    wire_.run(100ms, [&] { return alice->pongs > 0; });
  }
  ASSERT_GT(alice->pongs, 0);
  EXPECT_TRUE(wire_.run(4 * kOneWayDelay, [&] { return bob->messages.size() == 2; }));
}

TEST_F(NodeTest, AckedSendWithoutSubscriberFailsAndIsDiscarded) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  alice->node->messages().send_acked(wire_.now(), 1, "bob", "jobs", bytes_of("x"), 2s);
  ASSERT_TRUE(wire_.run(5s, [&] { return !alice->acks.empty(); }));
  EXPECT_EQ(alice->acks.front().error->code, Errc::kNoSubscriber);
  wire_.run(1s, [] { return false; });
  bob->node->receiver().subscribe("jobs");
  wire_.run(1s, [] { return false; });
  EXPECT_TRUE(bob->messages.empty());
}

TEST_F(NodeTest, QueuesMessageUntilNameResolves) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "hub"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("early")));
  const auto bob = join_and_start("bob");
  bob->node->receiver().subscribe("chat");
  EXPECT_TRUE(wire_.run(5s, [&] { return !bob->messages.empty(); }));
}

TEST_F(NodeTest, RegistersWithHighLatencyHub) {
  wire_.extra_delay = [this](const Endpoint& from, const Endpoint&) {
    return from == kHubEndpoint ? Nanoseconds(200ms) : 0ns;
  };
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  EXPECT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
}

TEST_F(NodeTest, PingsOverRelay) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  ASSERT_TRUE(alice->node->pings().send(wire_.now(), "bob", 1, 1, 56));
  EXPECT_TRUE(wire_.run(2s, [&] { return alice->pongs == 1; }));
}

TEST_F(NodeTest, RelaySlotOutlivesRegistrationBriefly) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  ByteVector held;
  wire_.tap = [&](const Endpoint& from, const Endpoint&, ConstBytes bytes) {
    if (from == alice->host->endpoint && relay::parse_header(bytes)) held = to_vector(bytes);
  };
  ASSERT_TRUE(alice->node->pings().send(wire_.now(), "bob", 1, 1, 56));
  ASSERT_TRUE(wire_.run(2s, [&] { return !held.empty(); }));
  alice->host->down = true;
  const auto is_relayed_after = [&](Nanoseconds pause) {
    wire_.run(pause, [] { return false; });
    ByteVector copy = held;
    return hub_->node->relay_server().forward(wire_.now(), copy).has_value();
  };
  EXPECT_TRUE(is_relayed_after(20s));
  EXPECT_FALSE(hub_->node->registrar()->find_registered(alice->node->self().id));
  EXPECT_FALSE(is_relayed_after(20s));
}

TEST_F(NodeTest, RestartedHubReconnectsToPeers) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  const auto stored = PersistentState::from_records(hub_->disk);
  hub_->host->down = true;
  wire_.run(30s, [] { return false; });
  hub_ = start_hub(identity_, 2, stored);
  EXPECT_TRUE(
      wire_.run(3s, [&] { return sees_online(*hub_, "alice") && sees_online(*hub_, "bob"); }));
}

TEST_F(NodeTest, EvictsRevokedPeerWithinFiveSeconds) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("one")));
  ASSERT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  ASSERT_TRUE(wire_.run(5s, [&] { return !bob->node->resolve("alice"); }));
  (void)alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("two"));
  wire_.run(10s, [] { return false; });
  EXPECT_EQ(bob->messages.size(), 1u);
  EXPECT_FALSE(sees_online(*hub_, "alice"));
}

TEST_F(NodeTest, SilentPeerIsMarkedDown) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->host->down = true;
  EXPECT_TRUE(wire_.run(5s + 500ms, [&] { return !sees_online(*alice, "bob"); }));
}

// Background reconnection attempts must not affect the reported state.
TEST_F(NodeTest, DeadPeerStaysDownAndKeepsLastSeen) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  bob->host->down = true;
  const auto bob_info = [&] {
    return *alice->node->status().peer_info(wire_.now(), bob->node->self().id);
  };
  ASSERT_TRUE(wire_.run(60s, [&] { return bob_info().state == PeerState::kDown; }));
  const auto seen = bob_info().last_seen;
  ASSERT_TRUE(seen);
  (void)alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("are you there?"));
  for (int i = 0; i < 10; ++i) {
    wire_.run(60s, [] { return false; });
    EXPECT_EQ(bob_info().state, PeerState::kDown);
    EXPECT_EQ(bob_info().last_seen, seen);
  }
}

// Two networks may both have a bob.
TEST_F(NodeTest, RejectsNameInOtherNetwork) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  EXPECT_EQ(alice->node->resolve("Bob.home.ginnel.internal").value(), bob->node->self().id);
  const std::string elsewhere = "bob.lab.ginnel.internal";
  EXPECT_EQ(alice->node->resolve(elsewhere).error().code, Errc::kUnknownPeer);
  const auto sent = alice->node->messages().send(wire_.now(), elsewhere, "chat", bytes_of("x"));
  ASSERT_FALSE(sent) << "must not queue for an unresolvable name";
  EXPECT_EQ(sent.error().code, Errc::kUnknownPeer);
  EXPECT_FALSE(hub_->node->admin().revoke(wire_.now(), elsewhere));
}

TEST_F(NodeTest, LeavingPeerIsMarkedDownImmediately) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  bob->node->leave(wire_.now());
  EXPECT_TRUE(wire_.run(500ms, [&] { return !sees_online(*alice, "bob"); }));
}

TEST_F(NodeTest, ForwardsIpPacketsAndDropsSpoofedSources) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  const auto packet = [&](const Address& from) {
    ByteVector out(28);
    out[0] = std::byte{0x45};
    out[3] = std::byte{28};
    std::ranges::copy(from.wire(), out.begin() + 12);
    std::ranges::copy(bob->node->self().addresses[0].wire(), out.begin() + 16);
    return out;
  };
  const auto received = [&] {
    return std::ranges::count_if(
        bob->events, [](const Event& e) { return std::holds_alternative<TunPacket>(e); });
  };
  alice->node->handle_tun_packet(wire_.now(), packet(alice->node->self().addresses[0]));
  ASSERT_TRUE(wire_.run(2s, [&] { return received() == 1; }));
  alice->node->handle_tun_packet(wire_.now(), packet(Address::v4(10, 66, 9, 9)));
  wire_.run(1s, [] { return false; });
  EXPECT_EQ(received(), 1);
  EXPECT_EQ(bob->node->status().peer_info(wire_.now(), alice->node->self().id)->losses.ip_packets,
            1u);
}

// Regression test: without a hub to report liveness, idle peers flapped between online and down.
TEST_F(NodeTest, IdlePeerStaysOnlineWithoutHub) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  wire_.run(5s, [] { return false; });
  hub_->host->down = true;
  wire_.run(30s, [] { return false; });
  EXPECT_TRUE(sees_online(*alice, "bob"));
}

TEST_F(NodeTest, HubPushesPeerListWithoutBeingAsked) {
  const auto alice = join_and_start("alice");
  wire_.run(3s, [] { return false; });
  auto [config, identity] = enroll("bob");
  wire_.run(1s, [] { return false; });
  wire_.drop = [&](const Endpoint& from, const Endpoint&) { return from == alice->host->endpoint; };
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(1s, [&] { return sees_online(*alice, "bob"); }));
  bob->node->leave(wire_.now());
  EXPECT_TRUE(wire_.run(1s, [&] { return !sees_online(*alice, "bob"); }));
}

TEST_F(NodeTest, RetriesHeartbeatsAndRegistersAgainAfterOutage) {
  const auto alice = join_and_start("alice");
  const auto is_registered = [&] {
    return hub_->node->registrar()->registered_count() == 1 &&
           alice->node->hub_client().has_online_hub();
  };
  const auto survives_outage = [&](Nanoseconds outage) {
    wire_.drop = [&, until = wire_.now() + outage](const Endpoint&, const Endpoint&) {
      return wire_.now() < until;
    };
    return !wire_.run(outage + 10s, [&] { return !is_registered(); });
  };
  ASSERT_TRUE(wire_.run(3s, is_registered));
  wire_.run(500ms, [] { return false; });
  EXPECT_TRUE(survives_outage(alice->config.hub_heartbeat));
  EXPECT_FALSE(survives_outage(60s));
  EXPECT_TRUE(wire_.run(180s, is_registered));
}

TEST_F(NodeTest, MessagesSurviveLossDuplicationAndReordering) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  bob->node->receiver().subscribe("chat");
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.1); };
  wire_.extra_delay = [this](const Endpoint&, const Endpoint&) { return rng_.between(0ms, 20ms); };
  wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (rng_.chance(0.1)) wire_.send(from, to, bytes);
  };
  std::vector<std::string> sent(100);
  for (std::string& message : sent) {
    message.resize(1 + rng_.index(20'000));
    rng_.fill(std::as_writable_bytes(std::span(message)));
    ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of(message)));
  }
  wire_.run(120s, [] { return false; });
  ASSERT_EQ(bob->messages.size(), sent.size());
  for (std::size_t i = 0; i < sent.size(); ++i)
    EXPECT_TRUE(bob->messages[i].second == sent[i]) << i;
}

}  // namespace
}  // namespace ginnel::node

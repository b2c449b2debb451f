// Restarts with rolled-back state or clocks, and cloned machines.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/problems.h"
#include "base/rng.h"
#include "node/core/identity/epoch.h"
#include "node/hub/registrar.h"
#include "node/messaging/message_sender.h"
#include "node/messaging/pings.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class IncarnationTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    std::tie(config_, alice_identity_) = enroll("alice");
    at_ = next_endpoint();
  }
  std::shared_ptr<TestNode> start_alice(const Endpoint& at, const PersistentState& stored = {}) {
    return start(config_, alice_identity_.clone(), at, next_epoch({}, wall()), stored);
  }
  static bool online(const TestNode& node) { return node.node->hub_client().has_all_hubs(); }
  static std::ptrdiff_t count_notices(const TestNode& node, const ProblemCode& code) {
    return std::ranges::count_if(node.events, [&](const Event& event) {
      const auto* notice = std::get_if<Notice>(&event);
      return notice && notice->code == code;
    });
  }
  void run_for(Nanoseconds span) {
    wire_.run(span, [] { return false; });
  }
  // Returns true if a message gets from `alice` to the hub, and another one back.
  bool exchange_messages(TestNode& alice, const std::string& text) {
    alice.node->receiver().subscribe("chat");
    hub_->node->receiver().subscribe("chat");
    EXPECT_TRUE(alice.node->messages().send(wire_.now(), "hub", "chat", bytes_of(text)));
    EXPECT_TRUE(hub_->node->messages().send(wire_.now(), "alice", "chat", bytes_of(text)));
    const auto received = [&](const TestNode& node) {
      return std::ranges::any_of(node.messages, [&](const auto& m) { return m.second == text; });
    };
    return wire_.run(30s, [&] { return received(alice) && received(*hub_); });
  }

  Config config_;
  LocalIdentity alice_identity_;
  Endpoint at_;
};

TEST_F(IncarnationTest, ReconnectsWithEmptyState) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  first->host->down = true;
  run_for(1s);
  const auto second = start_alice(at_);
  EXPECT_TRUE(wire_.run(2s, [&] { return online(*second); }));
}

// The hub defers the packet while it challenges the old address, so it is the session's own timer
// that handles GOODBYE. The last HELLO must not revive the session.
TEST_F(IncarnationTest, DeferredPacketMayCloseItsSession) {
  const auto alice = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*alice); }));
  alice->host->down = true;

  const wire::Hello hello{.epoch = 7, .chain = alice_identity_.chain};
  ByteVector packet(2000);
  std::size_t size = wire::write_frame(hello, packet);
  size += wire::write_frame(wire::Goodbye{}, Bytes(packet).subspan(size));
  const std::size_t last = wire::write_frame(hello, Bytes(packet).subspan(size));
  ASSERT_GT(last, 0u);
  packet.resize(size + last);
  start_impostor(alice_identity_, *hub_, {at_.address, 4001})->send_packet(packet);

  const Id id = alice_identity_.id();
  constexpr Nanoseconds kChallengeTimeout = 1s;  // see DuplicateDetector
  run_for(kChallengeTimeout / 2);
  ASSERT_TRUE(hub_->node->registrar()->is_registered(id));
  run_for(kChallengeTimeout);
  EXPECT_FALSE(hub_->node->registrar()->is_registered(id));
  EXPECT_FALSE(hub_->node->sessions().find(id));

  const auto restarted = start_alice(at_);
  EXPECT_TRUE(wire_.run(2s, [&] { return online(*restarted); }));
}

// Restores a backup whose state and epoch are several incarnations old.
TEST_F(IncarnationTest, ReconnectsAfterStateRollback) {
  std::uint64_t epoch = next_epoch({}, wall());
  auto alice = start(config_, alice_identity_.clone(), at_, epoch);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*alice); }));
  run_for(11s);
  const auto backup = alice->disk;
  const std::uint64_t backup_epoch = epoch;
  const auto start_from = [&](std::map<std::string, ByteVector> disk, std::uint64_t last) {
    alice->host->down = true;
    const auto stored = PersistentState::from_records(std::move(disk));
    epoch = next_epoch(last, wall());
    alice = start(config_, alice_identity_.clone(), at_, epoch, stored);
    return wire_.run(2s, [&] { return online(*alice); });
  };
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(start_from(alice->disk, epoch));
    run_for(11s);
  }
  EXPECT_TRUE(start_from(backup, backup_epoch));
}

// Only the epoch is lost; the handshake history survives.
TEST_F(IncarnationTest, ReconnectsWithLowerEpoch) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  run_for(11s);
  PersistentState stored;
  stored.handshakes = PersistentState::from_records(first->disk).handshakes;
  first->host->down = true;
  const auto second = start(config_, alice_identity_.clone(), at_, 1, stored);
  EXPECT_TRUE(wire_.run(2s, [&] { return online(*second); }));
}

TEST_F(IncarnationTest, ReconnectsOnceSlowClockIsCorrected) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  first->host->down = true;
  clock_error_ = -120s;
  const auto second = start_alice(at_);
  run_for(10s);
  EXPECT_FALSE(online(*second));
  clock_error_ = {};
  second->node->set_wall(wire_.now(), wall());
  EXPECT_TRUE(wire_.run(3s, [&] { return online(*second); }));
}

TEST_F(IncarnationTest, FastClockDoesNotCauseLaterLockout) {
  clock_error_ = 30 * 86400s;  // the certificates are still valid
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  first->host->down = true;
  clock_error_ = {};
  const auto second = start_alice(at_);
  EXPECT_TRUE(wire_.run(2s, [&] { return online(*second); }));
}

TEST_F(IncarnationTest, OriginalWinsOverCloneAndBothAreWarned) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first) && sees_online(*hub_, "alice"); }));
  run_for(3s);
  const auto copy = start_alice(next_endpoint());
  int lost = 0;
  for (int i = 0; i < 300; ++i) {
    const int before = first->pongs;
    ASSERT_TRUE(first->node->pings().send(wire_.now(), "hub", 1, 1, 100));
    lost += !wire_.run(100ms, [&] { return first->pongs > before; });
  }
  EXPECT_EQ(lost, 0);
  EXPECT_TRUE(online(*first));
  EXPECT_FALSE(online(*copy));
  EXPECT_EQ(copy->node->status().snapshot(wire_.now()).hubs.front().diagnosis->code,
            Errc::kDuplicateIdentity);
  for (const auto& node : {first, copy, hub_})
    EXPECT_GE(count_notices(*node, Errc::kDuplicateIdentity), 1);
}

TEST_F(IncarnationTest, OriginalWinsDespiteLostChallenge) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  run_for(3s);
  const auto copy = start_alice(next_endpoint());
  wire_.drop = [&, until = wire_.now() + 250ms](const Endpoint&, const Endpoint& to) {
    return to == at_ && wire_.now() < until;
  };
  EXPECT_FALSE(wire_.run(5s, [&] { return online(*copy); }));
  EXPECT_GE(count_notices(*hub_, Errc::kDuplicateIdentity), 1);
}

TEST_F(IncarnationTest, CloneTakesOverWhenOriginalDies) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  const auto copy = start_alice(next_endpoint());
  run_for(10s);
  EXPECT_FALSE(online(*copy));
  first->host->down = true;
  EXPECT_TRUE(wire_.run(60s, [&] { return online(*copy); }));
}

TEST_F(IncarnationTest, CloneWithoutHubGetsPeerSessionOnlyAfterOriginalDies) {
  const auto first = start_alice(at_);
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*bob, "alice"); }));
  first->node->receiver().subscribe("chat");
  const auto send = [&](int count) {
    for (int i = 0; i < count; ++i) {
      EXPECT_TRUE(bob->node->messages().send(wire_.now(), "alice", "chat", bytes_of("x")));
      run_for(1s);
    }
  };
  send(20);
  const Endpoint elsewhere{Address::v4(192, 0, 2, 77), 4000};
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from.address == elsewhere.address && to.address == kHubEndpoint.address;
  };
  const auto copy = start_alice(elsewhere, PersistentState::from_records(first->disk));
  copy->node->receiver().subscribe("chat");
  send(150);  // includes a rekey
  hub_->host->down = true;
  send(150);
  EXPECT_EQ(first->messages.size(), 320u);
  EXPECT_TRUE(copy->messages.empty());
  for (const auto& node : {first, copy, bob})
    EXPECT_GE(count_notices(*node, Errc::kDuplicateIdentity), 1);
  first->host->down = true;
  send(120);
  EXPECT_FALSE(copy->messages.empty());
}

// The clone contacts its cached peers.
TEST_F(IncarnationTest, ClonedHubDoesNotCapturePeers) {
  const auto alice = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] {
    return online(*alice) && !PersistentState::from_records(hub_->disk).registrations.empty();
  }));
  run_for(3s);
  PersistentState stored;
  stored.registrations = PersistentState::from_records(hub_->disk).registrations;
  const Endpoint elsewhere{Address::v4(203, 0, 113, 77), kHubEndpoint.port};
  const auto copy =
      start(hub_->config, identity_.clone(), elsewhere, next_epoch({}, wall()), stored);
  run_for(20s);
  EXPECT_TRUE(online(*alice));
  EXPECT_EQ(alice->node->status().snapshot(wire_.now()).hubs.front().endpoint, kHubEndpoint.text());
  for (const auto& node : {alice, copy, hub_})
    EXPECT_GE(count_notices(*node, Errc::kDuplicateIdentity), 1);
}

// Admitting the clone resets the original's KCP streams without its knowledge, so it must not
// resume them.
TEST_F(IncarnationTest, OriginalRecoversAfterCloneStops) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first) && sees_online(*hub_, "alice"); }));
  EXPECT_TRUE(exchange_messages(*first, "before"));
  first->host->down = true;
  const auto copy = start_alice(next_endpoint());
  ASSERT_TRUE(wire_.run(60s, [&] { return online(*copy); }));
  EXPECT_TRUE(exchange_messages(*copy, "from the copy"));
  copy->host->down = true;
  first->host->down = false;
  run_for(60s);
  EXPECT_TRUE(online(*first));
  EXPECT_TRUE(exchange_messages(*first, "after"));
}

// GOODBYE closes the session, so the original returns in a new one. In the last round, its own
// session has been closed too, before the clone arrives.
TEST_F(IncarnationTest, OriginalRecoversAfterCloneLeaves) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first) && sees_online(*hub_, "alice"); }));
  EXPECT_TRUE(exchange_messages(*first, "before"));
  const auto replace_and_leave = [&] {
    const auto other = start_alice(next_endpoint());
    ASSERT_TRUE(wire_.run(60s, [&] { return online(*other); }));
    other->node->leave(wire_.now());
    ASSERT_TRUE(wire_.run(2s, [&] { return !hub_->node->sessions().find(alice_identity_.id()); }));
    other->host->down = true;
  };
  for (int clones = 1; clones <= 3; ++clones) {
    first->host->down = true;
    if (clones == 3) {
      hub_->node->set_allowed(wire_.now(), std::vector<Id>{});
      hub_->node->set_allowed(wire_.now(), std::nullopt);
    }
    for (int i = 0; i < clones; ++i) replace_and_leave();
    first->host->down = false;
    run_for(60s);
    EXPECT_TRUE(exchange_messages(*first, "after " + std::to_string(clones))) << clones;
  }
}

// On a slow link, HELLOs cross, and a reply does not show which one it answers. Whichever of them
// are lost, both sides must agree on the epochs without waiting for a rekey.
TEST_F(IncarnationTest, OriginalRecoversAfterCloneOnSlowLossyLink) {
  Rng rng = Rng::from_seed(1);
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  const auto at_hub = [&] { return hub_->node->sessions().find(alice_identity_.id()); };
  const auto at_alice = [&] { return first->node->sessions().find(identity_.id()); };
  const auto is_back = [&] {
    return at_hub() && at_alice() && at_hub()->hello.peer_epoch() == at_alice()->hello.own_epoch();
  };
  const auto has_silent_mismatch = [&] {
    return is_back() && at_hub()->hello.own_epoch() != at_alice()->hello.peer_epoch() &&
           !at_hub()->hello.next_timeout() && !at_alice()->hello.next_timeout();
  };
  int lost_announcements = 0;
  for (int round = 0; round < 250; ++round) {
    first->host->down = true;
    const Endpoint elsewhere = next_endpoint();
    const auto copy = start_alice(elsewhere);
    ASSERT_TRUE(wire_.run(60s, [&] { return online(*copy); }));
    if (rng.chance(0.2)) {
      copy->node->leave(wire_.now());
      run_for(100ms);
    }
    wire_.remove(elsewhere.address);
    first->host->down = false;

    const Nanoseconds delay = rng.between(150ms, 400ms);  // HELLO repeats within an RTT
    wire_.extra_delay = [delay](const Endpoint&, const Endpoint&) { return delay; };
    wire_.drop = [&](const Endpoint&, const Endpoint&) { return rng.chance(0.5); };
    ASSERT_TRUE(wire_.run(300s, is_back));
    run_for(rng.between(0ms, 500ms));
    wire_.extra_delay = nullptr;
    wire_.drop = nullptr;
    if (has_silent_mismatch()) {
      run_for(delay);  // the announcement may still be in flight
      lost_announcements += has_silent_mismatch();
    }
    run_for(5s);
    EXPECT_TRUE(exchange_messages(*first, "round " + std::to_string(round))) << round;
  }
  EXPECT_GT(lost_announcements, 0) << "the test no longer provokes the fault";
}

TEST_F(IncarnationTest, RestartAtNewAddressIsNotADuplicate) {
  const auto first = start_alice(at_);
  ASSERT_TRUE(wire_.run(2s, [&] { return online(*first); }));
  run_for(3s);
  first->host->down = true;
  const auto second = start_alice(next_endpoint());
  EXPECT_TRUE(wire_.run(2s, [&] { return online(*second); }));
  EXPECT_EQ(count_notices(*hub_, Errc::kDuplicateIdentity), 0);
}

}  // namespace
}  // namespace ginnel::node

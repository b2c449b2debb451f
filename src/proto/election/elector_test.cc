// Single rules; sim/election tries everything at once.
#include "proto/election/elector.h"

#include <gtest/gtest.h>

#include "proto/control/signing.h"
#include "proto/election/testing/test_network.h"

namespace ginnel::election {
namespace {

constexpr Wall kWall{1'800'000'000'000'000'000};

// Electors whose messages arrive at once, and whose disks are as fast.
class ElectorTest : public ::testing::Test {
 protected:
  Elector& add(std::size_t member) {
    const auto& who = network.members[member];
    const auto at =
        electors.try_emplace(who.id, who.id, network.key, who.key, Rng::from_seed(member));
    at.first->second.start(now, kWall, disks[who.id]);
    return at.first->second;
  }
  void settle() {
    for (bool moved = true; std::exchange(moved, false);) {
      for (auto& [id, elector] : electors) {
        if (const auto save = elector.poll_save(); save && !broken.contains(id)) {
          disks[id] = save->bytes;
          elector.handle_saved(now, save->number);
          moved = true;
        } else if (save) {
          elector.handle_not_saved(now);
        }
        while (const auto out = elector.poll_message()) {
          const auto to = electors.find(out->to);
          if (to != electors.end() && !cut.contains(id) && !cut.contains(out->to)) {
            to->second.handle_message(now, id, out->body);
          }
          moved = true;
        }
      }
    }
  }
  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 10ms) {
      for (auto& [id, elector] : electors) {
        if (elector.next_timeout() && *elector.next_timeout() <= now) elector.handle_timeout(now);
      }
      settle();
    }
  }
  // The first hub founds the network and lets the others vote when they have answered.
  Elector& three() {
    Elector& first = add(0);
    first.found(now);
    add(1);
    add(2);
    settle();
    EXPECT_FALSE(first.change(now, network.roster(3))) << "two of three were never heard";
    EXPECT_TRUE(first.change(now, network.roster(1)));
    run(1s);
    EXPECT_TRUE(first.change(now, network.roster(3)));
    run(1s);
    return first;
  }
  std::vector<Id> masters() {
    std::vector<Id> out;
    for (const auto& [id, elector] : electors) {
      if (elector.is_master(now)) out.push_back(id);
    }
    return out;
  }

  TestNetwork network{3};
  std::map<Id, Elector> electors;
  std::map<Id, ByteVector> disks;
  std::set<Id> cut;
  std::set<Id> broken;  // disks
  Instant now{1'000'000'000};
};

TEST_F(ElectorTest, TheFirstHubIsMasterAtOnce) {
  Elector& hub = add(0);
  hub.found(now);
  settle();
  ASSERT_TRUE(hub.is_master(now));
  EXPECT_TRUE(hub.mandate(now)->holds(network.key));
  EXPECT_EQ(hub.next_timeout(), std::nullopt) << "one hub alone has nothing to do";
}

TEST_F(ElectorTest, ARestartedHubHasALaterTermThoughItsDiskIsOld) {
  Elector& hub = add(0);
  hub.found(now);
  settle();
  const ByteVector old = disks.begin()->second;
  const Term term = hub.term();
  electors.clear();
  disks.begin()->second = old;
  now = now + 10s;
  const auto& who = network.members[0];
  Elector& again =
      electors.try_emplace(who.id, who.id, network.key, who.key, Rng::from_seed(9)).first->second;
  again.start(now, kWall + 10s, old);
  run(10ms);
  EXPECT_TRUE(again.is_master(now));
  EXPECT_GT(again.term(), term);
}

TEST_F(ElectorTest, AnotherHubFollowsAMasterThatIsGone) {
  const Term before = three().term();
  cut = {network.members[0].id};
  run(2s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), network.members[0].id);
  EXPECT_GT(electors.at(masters().front()).term(), before);
}

TEST_F(ElectorTest, AMinorityHasNoMaster) {
  three();
  cut = {network.members[1].id, network.members[2].id};
  run(2s);
  EXPECT_EQ(masters(), std::vector<Id>{});
}

TEST_F(ElectorTest, ABrokenDiskMakesAHubSilentAndOthersElect) {
  three();
  cut = {network.members[1].id};
  run(2s);
  cut.clear();
  run(200ms);  // the Master hears all again
  const Id first = masters().at(0);
  broken = {first};
  EXPECT_TRUE(electors.at(first).change(now, network.roster(2)));
  run(3s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), first);
}

TEST_F(ElectorTest, WhoHasHeardOfSlowLinksWaitsLongerForTheMaster) {
  Elector& first = three();
  first.set_patience(2s);
  run(1s);
  ASSERT_TRUE(first.is_master(now)) << "no election for it";
  cut = {network.members[0].id};
  run(1500ms);
  EXPECT_EQ(masters(), std::vector<Id>{network.members[0].id})
      << "it may still count on the others";
  run(5s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), network.members[0].id);
}

TEST_F(ElectorTest, AMasterHandsOver) {
  Elector& first = three();
  EXPECT_TRUE(first.hand_over(now, network.members[2].id));
  EXPECT_FALSE(first.is_master(now));
  settle();
  EXPECT_EQ(masters(), std::vector<Id>{network.members[2].id});
}

TEST_F(ElectorTest, OneSurvivorRecoversByItsUsersWord) {
  three();
  cut = {network.members[1].id, network.members[2].id};
  run(2s);
  electors.at(network.members[0].id).recover(now);
  settle();
  EXPECT_EQ(masters(), std::vector<Id>{network.members[0].id});
  cut.clear();
  run(2s);
  EXPECT_EQ(masters().size(), 1u) << "the others were not gone";
}

TEST_F(ElectorTest, TheOnlyVoterThatComesBackFollowsWhoRecoveredWithoutIt) {
  Elector& first = add(0);
  first.found(now);
  Elector& second = add(1);
  settle();
  ASSERT_TRUE(first.change(now, network.roster(1)));
  run(1s);
  electors.erase(network.members[0].id);
  run(1s);
  second.recover(now);
  run(1s);
  ASSERT_TRUE(second.is_master(now));
  add(0);
  run(3s);
  EXPECT_EQ(masters(), std::vector<Id>{network.members[1].id});
}

TEST_F(ElectorTest, AHubThatWasNotYetAMemberRecoversToo) {
  add(0).found(now);
  settle();
  const Mandate mandate = *electors.at(network.members[0].id).mandate(now);
  cut = {network.members[0].id};
  Elector& invited = add(1);
  invited.adopt(now, mandate);
  invited.recover(now);
  settle();
  EXPECT_TRUE(invited.is_master(now));
}

TEST_F(ElectorTest, ADamagedFileIsNotUsed) {
  const auto& who = network.members[0];
  Elector hub(who.id, network.key, who.key, Rng::from_seed(1));
  EXPECT_FALSE(hub.start(now, kWall, ByteVector(20, std::byte{7})));
  EXPECT_TRUE(hub.roster().members.empty());
}

// Two hubs ask for votes in one term. Who has voted for the first one, and then gets its disk back
// from a backup, must not vote for the second one.
TEST_F(ElectorTest, ARestoredHubDoesNotVoteTwiceInOneTerm) {
  const Elector& first = three();
  const Id voter = network.members[1].id;
  const ByteVector backup = disks[voter];
  const Term term = first.term() + 60;  // the candidates' clocks are ahead
  const auto asks = [&](std::size_t candidate) {
    const Message ask{term, first.roster().stamp, Ask{term, false, true}};
    Elector& hub = electors.at(voter);
    hub.handle_message(now, network.members[candidate].id, control::to_bytes(ask));
    while (const auto save = hub.poll_save()) hub.handle_saved(now, save->number);
    bool granted = false;
    while (const auto out = hub.poll_message()) {
      const auto message = parse_message(out->body);
      const Answer* answer = message ? std::get_if<Answer>(&message->what) : nullptr;
      granted |= answer && answer->granted;
    }
    return granted;
  };
  EXPECT_TRUE(asks(0));
  electors.erase(voter);
  disks[voter] = Ballot::after_gap(backup, kWall).write();
  add(1);
  EXPECT_FALSE(asks(2));
}

TEST_F(ElectorTest, ATermFarAheadOfTheClockIsNotBelieved) {
  Elector& hub = three();
  const Term term = hub.term();
  const auto message = Message{kTermMax, hub.roster().stamp, Heard{1}};
  ByteVector bytes(Message::kBytesMax);
  Writer w(bytes);
  encode(message, w);
  hub.handle_message(now, network.members[1].id, w.written());
  EXPECT_EQ(hub.term(), term);
}

}  // namespace
}  // namespace ginnel::election

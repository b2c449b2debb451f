// Tests the dial schedule with a real agent and scripted connections.
#include "gossip/seed_joiner.h"

#include <gtest/gtest.h>

#include "io/clock.h"

namespace ginnel::gossip {
namespace {

const Endpoint kSeed = *Endpoint::parse("127.0.0.2:7946");
const Endpoint kOther = *Endpoint::parse("127.0.0.3:7000");

class JoinerTest : public ::testing::Test {
 protected:
  JoinerTest() { agent_.start(io::now()); }

  static swim::AgentConfig config() {
    swim::AgentConfig out;
    out.swim.name = "me";
    out.swim.advertise = *Endpoint::parse("127.0.0.1:7946");
    out.app = swim::AppProtocol::kNone;
    return out;
  }
  // Records the agent's dials and forwards its events to the joiner.
  void pump() {
    while (const auto event = agent_.poll_event()) {
      const auto* inner = std::get_if<swim::Event>(&*event);
      if (inner == nullptr) continue;
      if (const auto* open = std::get_if<swim::StreamOpen>(inner)) {
        dials_.push_back(open->to);
        last_ = open->stream;
      }
      joiner_.handle(*inner);
    }
  }
  // Runs the loop until there have been `count` dials.
  bool dials(std::size_t count) {
    for (int i = 0; i < 1000 && dials_.size() < count; ++i) loop_->run_once(1s);
    return dials_.size() == count;
  }
  // Whether no dial is due within a minute.
  bool is_quiet() {
    const std::size_t before = dials_.size();
    loop_->run_once(0ns);
    const auto next = loop_->next_deadline();
    return dials_.size() == before && (!next || *next - io::now() > 1min);
  }
  void fail_last_dial() {
    agent_.handle_stream_closed(io::now(), last_, swim::StreamEnd::kFailed);
    pump();
  }
  void complete_join(const Endpoint& at) {
    receive(swim::encode(swim::Alive{swim::Incarnation(1), "seed", at, {}, swim::Vsn()}));
    joiner_.handle(swim::JoinDone{at});
  }
  void receive(ByteVector message) {
    agent_.handle_datagram(io::now(), kSocket, kSeed, message);
    pump();
  }

  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  swim::Agent agent_{config(), Rng::from_seed(1)};
  std::vector<Endpoint> dials_;
  swim::StreamId last_;
  int joined_ = 0;
  int all_failed_ = 0;
  std::vector<std::string> failures_;
  SeedJoiner joiner_{{*loop_, agent_, [this] { pump(); }},
                     {.retry = 1ms, .refresh = 1h},
                     {.joined = [this](const Endpoint&) { ++joined_; },
                      .failed = [this](const std::string& address, Errc,
                                       const std::string&) { failures_.push_back(address); },
                      .all_failed = [this] { ++all_failed_; }}};
};

TEST_F(JoinerTest, RetriesUntilJoinedAndResumesWhenAlone) {
  ASSERT_TRUE(joiner_.add("127.0.0.2"));
  ASSERT_TRUE(dials(1));
  fail_last_dial();
  ASSERT_TRUE(dials(2));
  complete_join(kSeed);
  EXPECT_EQ(joined_, 1);
  EXPECT_TRUE(is_quiet());
  receive(swim::encode(swim::Dead{swim::Incarnation(1), "seed", "seed"}));
  ASSERT_TRUE(dials(3));
  receive(swim::encode(swim::Alive{swim::Incarnation(2), "seed", kSeed, {}, swim::Vsn()}));
  joiner_.handle(swim::JoinDone{kSeed});
  EXPECT_EQ(joined_, 2);
  EXPECT_EQ(all_failed_, 1);
}

TEST_F(JoinerTest, DialsNewSeedButNotExistingMembers) {
  ASSERT_TRUE(joiner_.add("127.0.0.2"));
  ASSERT_TRUE(dials(1));
  complete_join(kSeed);
  ASSERT_TRUE(joiner_.add("127.0.0.3:7000"));
  ASSERT_TRUE(dials(2));
  EXPECT_EQ(dials_[1], kOther);
  fail_last_dial();
  EXPECT_TRUE(is_quiet());
}

TEST_F(JoinerTest, IgnoresALookupThatEndsAfterClear) {
  ASSERT_TRUE(joiner_.add("localhost:7000"));
  // Alarms run before posted tasks, so this one falls between the lookup's start and its result.
  loop_->set(loop_->add_alarm([this] { joiner_.clear(); }), io::now() + 1ns);
  loop_->run_once(1s);
  ASSERT_TRUE(joiner_.add("localhost:7001"));
  for (int i = 0; i < 10'000 && dials_.empty(); ++i) loop_->run_once(1s);
  EXPECT_EQ(dials_.at(0).port, 7001);
}

// A member finds its own address among the seeds if all members share one seed list.
TEST_F(JoinerTest, SkipsOwnAddressAndIgnoresSelfJoin) {
  ASSERT_TRUE(joiner_.add("127.0.0.1"));
  ASSERT_TRUE(joiner_.add("127.0.0.2"));
  ASSERT_TRUE(dials(1));
  EXPECT_EQ(dials_[0], kSeed);
  joiner_.handle(swim::JoinDone{kSeed});  // our own other address: we are still alone
  EXPECT_EQ(joined_, 0);
  EXPECT_TRUE(dials(2));
}

TEST_F(JoinerTest, ReportsEachFailureOnce) {
  for (const char* text : {"127.0.0.2", "127.0.0.2", "127.0.0.2"}) ASSERT_TRUE(joiner_.add(text));
  for (std::size_t i = 1; i <= 3; ++i) {
    ASSERT_TRUE(dials(i));
    fail_last_dial();
  }
  EXPECT_EQ(failures_, std::vector<std::string>{"127.0.0.2"});
  EXPECT_EQ(all_failed_, 1);
}

TEST_F(JoinerTest, RejectsInvalidAddress) {
  EXPECT_FALSE(joiner_.add("a:b:c"));
  EXPECT_FALSE(joiner_.add("[fd09::1"));
  EXPECT_TRUE(joiner_.add("[fd09::1]"));
}

}  // namespace
}  // namespace ginnel::gossip

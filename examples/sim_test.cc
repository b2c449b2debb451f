// Tests an application protocol in the simulator, under packet loss, link failure and NAT. A
// simulated minute takes milliseconds.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace {

using namespace std::chrono_literals;

// The application under test: sends increments to its peer and counts those it receives.
class Counter {
 public:
  Counter(ginnel::Node& node, std::string peer)
      : node_(node),
        peer_(std::move(peer)),
        steps_(node.on_message("step", [this](const ginnel::Message&) { ++received_; })) {}
  void step() { node_.send(peer_, "step", "+1").value(); }
  int received() const { return received_; }

 private:
  ginnel::Node& node_;
  std::string peer_;
  int received_ = 0;
  ginnel::Subscription steps_;
};

TEST(Counter, DeliversAllStepsOverLossyLink) {
  ginnel::sim::Network net;
  net.link("a", "b", {.loss = .05, .rtt = 80ms});
  Counter a(net["a"], "b");
  Counter b(net["b"], "a");
  for (int i = 0; i < 100; ++i) {
    a.step();
    b.step();
    net.run_for(100ms);
  }
  net.run_for(10s);
  EXPECT_EQ(a.received(), 100);
  EXPECT_EQ(b.received(), 100);
  EXPECT_GE(net["a"].diagnostics().path("b").get()->rtt.value(),
            80ms);  // confirms that the link is used
}

TEST(Counter, FailsOverToRelayWhenLinkIsCut) {
  ginnel::sim::Network net;
  net.link("a", "b", {.rtt = 20ms});
  Counter a(net["a"], "b");
  Counter b(net["b"], "a");
  a.step();
  ASSERT_TRUE(net.run_until([&] { return b.received() == 1; }));
  net.link("a", "b", {.loss = 1});
  a.step();
  EXPECT_TRUE(net.run_until([&] { return b.received() == 2; }, 30s));
  EXPECT_EQ(net["a"].diagnostics().path("b").get()->kind, ginnel::PathKind::kRelayUdp);
}

TEST(Counter, WorksBehindNats) {
  ginnel::sim::Network net;
  Counter home(net.add("home", ginnel::sim::Nat::kHome), "office");
  Counter office(net.add("office", ginnel::sim::Nat::kSymmetric), "home");
  home.step();
  office.step();
  EXPECT_TRUE(net.run_until([&] { return home.received() == 1 && office.received() == 1; }, 10s));
}

// A given seed reproduces a run exactly.
TEST(Counter, RunsAreReproducible) {
  const auto time_of_ten_steps = [](std::uint64_t seed) {
    ginnel::sim::Network net(seed);
    net.link("a", "b", {.loss = .3, .rtt = 50ms, .jitter = 10ms});
    Counter a(net["a"], "b");
    Counter b(net["b"], "a");
    for (int i = 0; i < 10; ++i) a.step();
    EXPECT_TRUE(net.run_until([&] { return b.received() == 10; }));
    return net.now();
  };
  EXPECT_EQ(time_of_ten_steps(3), time_of_ten_steps(3));
}

TEST(Counter, SupportsRequestsAndBlockingCalls) {
  ginnel::sim::Network net;
  ginnel::Node& server = net["server"];
  const auto twice = server.on_request("twice", [](const ginnel::Request& request) {
    (void)request.reply(request.text() + request.text());
  });
  EXPECT_TRUE(net["client"].wait_online(10s).get());
  auto reply = net["client"].request("server", "twice", "ab", 10s);
  ASSERT_TRUE(net.run_until([&] { return reply.wait_for(0s) == std::future_status::ready; }));
  EXPECT_EQ(reply.get().value().text(), "abab");
}

// A write whose outcome is unknown can be repeated with its request id.
TEST(Configuration, RepeatedWriteAppliesOnce) {
  ginnel::sim::Network net;
  net.link("hub", "a", {.rtt = 200ms});
  ginnel::Kv kv = net["a"].kv();
  const std::string id = kv.new_request_id().value();
  EXPECT_EQ(kv.put("color", "blue", {.request_id = id, .timeout = 150ms}).get().error().code,
            ginnel::Errc::kOutcomeUnknown);
  net.run_for(1s);
  const auto later = net["hub"].kv().put("color", "red").value();
  EXPECT_LT(kv.put("color", "blue", {.request_id = id}).value(), later);
  EXPECT_EQ(kv.get("color").value()->text(), "red");
}

// A new node must not mistake its empty replica for an unconfigured network.
TEST(Configuration, NewNodeWaitsForExistingValue) {
  ginnel::sim::Network net;
  net["hub"].metadata().put("color", "blue").value();
  net.link("hub", "late", {.rtt = 150ms});
  ginnel::Metadata metadata = net["late"].metadata();
  EXPECT_EQ(metadata.wait_synced(0s).get().error().code, ginnel::Errc::kTimeout);
  EXPECT_TRUE(metadata.wait_synced(30s).get());
  EXPECT_EQ(metadata.get("color").value()->text(), "blue");
}

}  // namespace

// Headers, and the cancellation of requests, in virtual time.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "base/rng.h"

namespace ginnel {
namespace {

using namespace std::chrono_literals;

class SimulatedCalls : public ::testing::Test {
 protected:
  void SetUp() override {
    set_links({.rtt = 20ms});
    const auto ready = b_.on_message("ready", [](const Message&) {});
    ASSERT_TRUE(a_.send("b", "ready", ""));
    a_.flush(10s).value();
    net_.run_for(3s);
  }
  void set_links(const sim::LinkOptions& link) {
    for (const char* other : {"a", "hub"}) net_.link("b", other, link);
  }
  // Keeps the requests unanswered, and records which ones are reported as canceled.
  Subscription hold_requests(Node& node) {
    return node.on_request("work", [this](const Request& request) {
      held_.push_back(request);
      watches_.push_back(
          request.on_cancel([this, text = request.text()] { canceled_.insert(text); }));
    });
  }

  sim::Network net_;
  Node& a_ = net_["a"];
  Node& b_ = net_["b"];
  std::multiset<std::string> canceled_;
  std::vector<Request> held_;
  std::vector<Subscription> watches_;
};

TEST_F(SimulatedCalls, EachMessageKeepsItsOwnHeaders) {
  set_links({.loss = .05, .rtt = 20ms});
  Rng rng = Rng::from_seed(1);
  std::map<std::string, Headers> sent, received, returned;
  const auto record = [&](const Message& m) { received[m.text()] = m.headers(); };
  const auto losses = a_.on_undelivered([&](const Undelivered& lost) {
    returned[{reinterpret_cast<const char*>(lost.data.data()), lost.data.size()}] = lost.headers;
  });
  std::vector<Subscription> subscriptions;
  for (Node* node : {&a_, &b_}) {
    subscriptions.push_back(node->on_message("chat", record));
    subscriptions.push_back(node->on_request("work", [&](const Request& request) {
      record(request);
      request.reply("", {.headers = request.headers()}).value();
    }));
  }
  net_.run_for(5s);
  std::size_t lost = 0;
  for (int i = 0; i < 600; ++i) {
    const std::string text = std::to_string(i), peer = rng.index(4) == 0 ? "a" : "b";
    Headers& headers = sent[text];
    for (std::size_t n = rng.index(3); n > 0; --n)
      headers["h" + std::to_string(rng.index(9))] =
          std::string(rng.index(2) * rng.index(8000), 'v');
    const SendOptions options{.timeout = 1min, .headers = headers};
    switch (rng.index(16)) {
      case 0:
        EXPECT_EQ(a_.request(peer, "work", text, 1min, {.headers = headers}).value().headers(),
                  headers);
        break;
      case 1:
        (void)a_
            .send_acked({peer}, "chat", std::as_bytes(std::span(text)), 1min, {.headers = headers})
            .get();
        break;
      case 2: a_.publish("chat", text, options).value(); break;
      case 3:
        a_.publish("nobody", text, options).value();
        ++lost;
        break;
      default: a_.send(peer, "chat", text, options).value();
    }
  }
  (void)a_.flush(1min).get();
  net_.run_for(1s);
  EXPECT_EQ(returned.size(), lost);
  received.merge(returned);
  EXPECT_TRUE(received == sent);
}

TEST_F(SimulatedCalls, InvalidHeadersHaveNoEffect) {
  const auto responder = hold_requests(b_);
  auto reply = a_.request("b", "work", "", 10s);
  ASSERT_TRUE(net_.run_until([&] { return !held_.empty(); }));
  const std::pair<Headers, Errc> cases[] = {{{{"", "x"}}, Errc::kUsage},
                                            {{{"a", "x\r\nb: y"}}, Errc::kUsage},
                                            {{{"a", std::string("\0b\0", 3)}}, Errc::kUsage},
                                            {{{"a", std::string(16 << 10, 'x')}}, Errc::kTooLarge}};
  for (const auto& [headers, code] : cases) {
    EXPECT_EQ(a_.send("b", "c", "", {.headers = headers}).error().code, code);
    EXPECT_EQ(a_.request("b", "work", "", 1s, {.headers = headers}).get().error().code, code);
    EXPECT_EQ(held_[0].reply("", {.headers = headers}).error().code, code);
  }
  EXPECT_EQ(a_.send("b", "c", std::string(16 << 20, 'x'), {.headers = {{"a", ""}}}).error().code,
            Errc::kTooLarge);
  held_[0].reply("still pending").value();
  EXPECT_EQ(reply.value().text(), "still pending");
}

TEST_F(SimulatedCalls, RunningHandlerLearnsThatItsCallerHasGivenUp) {
  const auto responder = hold_requests(b_), local = hold_requests(a_);
  auto canceled = a_.request("b", "work", "canceled", 1h);
  auto own = a_.request("a", "work", "own", 1h);
  auto timed_out = a_.request("b", "work", "timed out", 2s);
  auto closed = a_.request("b", "work", "closed", 1h);
  net_.run_for(1s);
  ASSERT_EQ(held_.size(), 4u);
  for (const Request& request : held_) EXPECT_FALSE(request.is_canceled());
  canceled.cancel();
  own.cancel();
  net_.run_for(100ms);
  EXPECT_EQ(canceled_, (std::multiset<std::string>{"canceled", "own"}));
  net_.run_for(1100ms);
  EXPECT_EQ(canceled_.count("timed out"), 1u);
  EXPECT_EQ(canceled_.count("closed"), 0u);
  (void)a_.close({.linger = 0s}).get();
  net_.run_for(1s);
  EXPECT_EQ(canceled_.size(), 4u);
  for (const Request& request : held_) EXPECT_TRUE(request.is_canceled());
}

TEST_F(SimulatedCalls, DeadlineCancelsTheRequestOfACallerThatIsCutOff) {
  const auto responder = hold_requests(b_);
  auto call = a_.request("b", "work", "cut off", 3s);
  net_.run_for(1s);
  set_links({.loss = 1});
  net_.run_for(1800ms);
  EXPECT_TRUE(canceled_.empty());
  net_.run_for(400ms);
  EXPECT_EQ(canceled_.count("cut off"), 1u);
}

TEST_F(SimulatedCalls, AnsweredRequestIsNeverCanceled) {
  const auto responder = hold_requests(b_);
  auto call = a_.request("b", "work", "", 1s);
  ASSERT_TRUE(net_.run_until([&] { return !held_.empty(); }));
  held_[0].reply("").value();
  call.cancel();
  net_.run_for(2s);
  EXPECT_FALSE(held_[0].is_canceled());
  EXPECT_TRUE(canceled_.empty());
}

// The requests wait in the receiving program, in its KCP stream and in the sender's queues.
TEST_F(SimulatedCalls, CanceledRequestIsNotRunWhereverItWaits) {
  for (const auto& [count, bytes] : {std::pair(3000u, 1u), {100u, 10'000u}}) {
    set_links({.loss = .02, .rtt = 20ms, .bits_per_second = 1'000'000});
    const auto inbox = b_.open_inbox(Inbox::Kind::kRequests, "work", [] { return false; }).value();
    Rng rng = Rng::from_seed(count);
    std::vector<Future<Result<Message, Error>>> calls;
    for (unsigned i = 0; i < count; ++i)
      calls.push_back(a_.request("b", "work", std::to_string(i) + std::string(bytes, ' '), 1h));
    net_.run_for(100ms);
    std::set<unsigned long> kept, run;
    for (unsigned i = 0; i < count; ++i) {
      if (rng.index(10) == 0) {
        kept.insert(i);
      } else {
        calls[i].cancel();
      }
    }
    net_.run_for(30s);
    while (const auto request = inbox->take_request()) {
      run.insert(std::stoul(request->text()));
      request->reply("").value();
    }
    EXPECT_EQ(run, kept);
    for (const unsigned long i : kept) EXPECT_TRUE(calls[i].get());
  }
}

TEST_F(SimulatedCalls, CancellationOvertakesABacklog) {
  set_links({.rtt = 20ms, .bits_per_second = 1'000'000});
  const auto responder = hold_requests(b_);
  auto first = a_.request("b", "work", "first", 1h);
  auto large = a_.request("b", "work", std::string(4 << 20, 'x'), 1h);  // takes over 30 s
  net_.run_for(2s);
  first.cancel();
  net_.run_for(2s);
  EXPECT_EQ(held_.size(), 1u);
  EXPECT_EQ(canceled_.count("first"), 1u);
  held_.clear();
}

}  // namespace
}  // namespace ginnel

// Each test makes one change while a call is asleep. Virtual time passes only if nothing wakes the
// call, and no core runs whose timers could hide that.
#include <gtest/gtest.h>

#include "api/client/client.h"
#include "api/inline_executor.h"

namespace ginnel::api {
namespace {

// Like a thread beside the I/O thread, its caller sleeps through turns until it is woken.
struct SleepingExecutor final : InlineExecutor {
  Instant now() const override { return time; }
  void post(Task task) override { posted.push_back(std::move(task)); }
  bool call(const Task& task) override {
    task();
    return true;
  }
  void notify() override { is_woken = true; }
  void wake_handlers() override {
    post([this] { run_handlers(); });
  }
  void set_alarm(Instant at) override { alarm = at; }
  bool step(Nanoseconds max_wait) override {
    const Instant end = time + max_wait;
    is_woken = false;
    for (run_turns(); !is_woken && time < end; run_turns()) {
      if (const Task change = std::exchange(while_asleep, nullptr)) {
        change();
      } else if (alarm && *alarm <= end) {
        time = std::max(time, *alarm);
        alarm.reset();
        post([this] { run_retries(); });
      } else {
        time = end;
      }
    }
    return true;
  }
  void run_turns() {
    while (!posted.empty()) {
      for (const Task& task : std::exchange(posted, {})) task();
      end_turn();
    }
  }

  Instant time{1'000'000'000};
  std::optional<Instant> alarm;
  std::vector<Task> posted;
  bool is_woken = false;
  Task while_asleep;
};

class WakeupTest : public ::testing::Test {
 protected:
  ~WakeupTest() override { executor_->shutdown(); }

  // Plays a Broker that answers each call, and settles no message.
  void transmit() {
    for (const broker::Command& command : client_.outgoing()->take()) {
      if (const auto* call = std::get_if<broker::Call>(&command))
        client_.handle(broker::Completed{call->call});
    }
  }
  void receive(broker::Notification notification) {
    client_.handle(std::move(notification));
    executor_->run_turns();
  }
  void receive_call() {
    receive(broker::Deliver{.delivery = 1,
                            .subscription = 1,
                            .channel = "work",
                            .is_call = true,
                            .deadline = start_ + 1h,
                            .buffer = broker::make_payload({})});
  }
  Subscription receive_query(Nanoseconds timeout) {
    auto watch = client_.watch_queries("q", [this](const Request& query) { request_ = query; });
    receive(broker::WatchEvent{1, broker::IncomingQuery{.deadline = start_ + timeout}});
    EXPECT_TRUE(request_);
    return watch;
  }
  // Afterwards, commands are discarded, so they cause no turn that would hide a lost wakeup.
  void lose_daemon() { client_.handle_disconnect({Errc::kNotRunning, "the daemon is gone", ""}); }
  void settle_first_batch() {
    executor_->post([this] { client_.handle(broker::Settled{1, Id()}); });
  }
  Result<void, Error> send(std::size_t bytes) {
    return client_.send(SendQueue::Kind::kMessages, "b", "chat", ByteVector(bytes),
                        {.timeout = 1h});
  }

  // These return the virtual time that has passed.
  Nanoseconds wait_through(const Executor::Task& wait, Executor::Task change) {
    executor_->while_asleep = std::move(change);
    wait();
    EXPECT_FALSE(executor_->while_asleep) << "the call did not wait";
    return executor_->time - start_;
  }
  Nanoseconds close_through(Executor::Task change) {
    const Linger linger{*executor_, start_ + 1h, stop_.get_token()};
    return wait_through([&] { client_.close(linger); }, std::move(change));
  }

  const std::shared_ptr<SleepingExecutor> executor_ = std::make_shared<SleepingExecutor>();
  const Instant start_ = executor_->time;
  Client client_{executor_, [this] { transmit(); }};
  std::stop_source stop_;
  std::optional<Request> request_;
};

TEST_F(WakeupTest, CloseEndsWhenAMessageIsSettled) {
  ASSERT_TRUE(send(1));
  EXPECT_EQ(close_through([this] { settle_first_batch(); }), 0ns);
}

TEST_F(WakeupTest, CloseEndsWhenCanceled) {
  ASSERT_TRUE(send(1));
  EXPECT_EQ(close_through([this] { stop_.request_stop(); }), 0ns);
}

TEST_F(WakeupTest, CloseEndsWhenADeferredMessageIsCompleted) {
  std::optional<Delivery> deferred;
  const auto subscription = client_.subscribe(
      {.channel = "work"}, [&](const Message& message) { deferred.emplace(message.defer()); });
  receive_call();
  ASSERT_TRUE(deferred);
  lose_daemon();
  const auto complete = [&] {
    deferred->complete();
    deferred.reset();
  };
  EXPECT_EQ(close_through(complete), 0ns);
}

TEST_F(WakeupTest, CloseEndsWhenAQueryIsAnswered) {
  const auto watch = receive_query(1h);
  lose_daemon();
  EXPECT_EQ(close_through([this] { (void)request_->reply(""); }), 0ns);
}

TEST_F(WakeupTest, CloseEndsWhenAQueryIsDropped) {
  const auto watch = receive_query(1h);
  EXPECT_EQ(close_through([this] { request_.reset(); }), 0ns);
}

TEST_F(WakeupTest, CloseEndsWhenAQueryExpires) {
  const auto watch = receive_query(1234ms);
  EXPECT_EQ(close_through([] {}), 1234ms);
}

TEST_F(WakeupTest, CloseEndsWhenTheRestOfAStreamIsRead) {
  std::optional<Stream> accepted;
  const auto listening = client_.listen("files", [&](const Stream& stream) { accepted = stream; });
  receive(broker::StreamNotification(broker::StreamAccepted{1, 1, {}, ""}));
  receive(broker::StreamNotification(broker::StreamData{1, ByteVector(1)}));
  // After an error, reading sends no command.
  receive(broker::StreamNotification(broker::StreamData{1, {}, canceled_error()}));
  ASSERT_TRUE(accepted);
  ASSERT_TRUE(accepted->finish());
  receive(broker::StreamNotification(broker::StreamStatus{.stream = 1, .acknowledged = 1}));
  ByteVector buffer(1);
  EXPECT_EQ(close_through([&] { EXPECT_TRUE(accepted->read(buffer)); }), 0ns);
}

TEST_F(WakeupTest, BlockedSendEndsWhenItsWindowOpens) {
  ASSERT_TRUE(send(broker::kMessageWindowBytes));
  EXPECT_EQ(wait_through([this] { EXPECT_TRUE(send(1)); }, [this] { settle_first_batch(); }), 0ns);
}

TEST_F(WakeupTest, BlockedSendEndsWhenItsWindowOpensOnlySlightly) {
  ASSERT_TRUE(send(2 * wire::kBatchBytesMax));
  ASSERT_TRUE(send(broker::kMessageWindowBytes - wire::kBatchBytesMax));
  EXPECT_EQ(wait_through([this] { EXPECT_TRUE(send(1)); }, [this] { settle_first_batch(); }),
            SendQueue::kUnblockDelayMax);
}

TEST_F(WakeupTest, WaitCanceledEndsWithTheReply) {
  const auto subscription = client_.subscribe(
      {broker::Topic::Kind::kRequests, "work"},
      [this](const Message& request) { request_ = static_cast<const Request&>(request); });
  receive_call();
  ASSERT_TRUE(request_);
  EXPECT_EQ(wait_through([this] { EXPECT_FALSE(request_->wait_canceled(1h)); },
                         [this] { EXPECT_TRUE(request_->reply("done")); }),
            0ns);
}

}  // namespace
}  // namespace ginnel::api

// Durable jobs between full nodes, in virtual time. Restarts of the producer are tested in
// tests/integration/test_invariant_sim.py.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <cmath>
#include <list>

#include "api/outbox/testing/inline_outbox.h"
#include "base/testing/sweep.h"

namespace ginnel {
namespace {

class JobProducer {
 public:
  JobProducer(Node& node, Rng rng, std::uint32_t deliveries_max = 20)
      : outbox_(std::make_shared<outbox::InlineOutbox>(
            node, storage_, outbox::InlineOutbox::Options{deliveries_max}, std::move(rng))) {}

  void send(const std::string& peer, const std::string& id, std::size_t bytes) {
    (void)outbox_->send({{.to = {peer, "jobs"}, .data = ByteVector(bytes), .id = id}});
  }
  void pump() { outbox_->pump(); }
  bool is_done() const { return storage_.usage().messages == 0; }
  std::size_t dead_letters() const { return storage_.usage().dead_letters; }

 private:
  outbox::MemoryStorage storage_;
  std::shared_ptr<outbox::InlineOutbox> outbox_;
};

class DurableJobs : public ::testing::Test {
 protected:
  static constexpr Nanoseconds kForever = 1000h;
  struct Job {
    Nanoseconds duration;
    Nanoseconds started_at = {};
    int runs = 0;
    std::uint32_t delivery_count = 0;
    int failures_left = 0;  // on any consumer
  };
  struct Consumer {
    std::uint32_t running = 0;
    std::size_t started = 0;
    std::optional<Nanoseconds> duration = {};  // overrides that of each job
    Subscription subscription = {};
    bool is_broken = false;
  };

  JobProducer& add_producer(const std::string& name, std::uint32_t deliveries_max = 20) {
    return *producers_.emplace_back(std::make_shared<JobProducer>(
        net_[name], rng_.fork(name + std::to_string(producers_.size())), deliveries_max));
  }
  Consumer& add_consumer(const std::string& name, const SubscribeOptions& options = {}) {
    for (const char* producer : {"p", "q"}) net_.link(producer, name, {.rtt = rtt_});
    net_.link("hub", name, {.rtt = rtt_});
    Consumer& consumer = consumers_.emplace_back();
    const auto handle = [this, &consumer, options](const Message& message) {
      Job& job = jobs_.at(std::stoul(std::string(message.id())));
      if (consumer.is_broken || job.failures_left-- > 0) return message.defer().fail();
      ++job.runs;
      job.started_at = net_.now();
      job.delivery_count = message.delivery_count();
      ++consumer.started;
      EXPECT_LE(++consumer.running, options.concurrency);
      running_.emplace(net_.now() + consumer.duration.value_or(job.duration),
                       std::pair(&consumer, message.defer()));
      last_activity_ = net_.now();
    };
    consumer.subscription = net_[name].on_message("jobs", handle, options);
    return consumer;
  }
  void send(JobProducer& producer, std::size_t count, Nanoseconds duration,
            const std::string& peer = "@any", std::size_t bytes = 16) {
    for (std::size_t i = 0; i < count; ++i) {
      jobs_.push_back({duration});
      producer.send(peer, std::to_string(jobs_.size() - 1), bytes);
    }
    last_activity_ = net_.now();
  }
  // Takes longer steps while only long jobs are running.
  bool run_until(const std::function<bool()>& is_done, Nanoseconds limit) {
    for (const Nanoseconds end = net_.now() + limit; !is_done();) {
      if (net_.now() >= end) return false;
      Nanoseconds step = net_.now() < last_activity_ + 2s ? 1ms : 100ms;
      if (!running_.empty()) step = std::clamp(running_.begin()->first - net_.now(), 0ns, step);
      net_.run_for(step);
      while (!running_.empty() && running_.begin()->first <= net_.now()) {
        auto [consumer, delivery] = std::move(running_.extract(running_.begin()).mapped());
        --consumer->running;
        delivery.complete();
        last_activity_ = net_.now();
      }
      for (const auto& producer : producers_) producer->pump();
    }
    return true;
  }
  void run_for(Nanoseconds duration) {
    run_until([] { return false; }, duration);
  }
  bool finish_within(Nanoseconds limit) {
    return run_until([&] { return std::ranges::all_of(producers_, &JobProducer::is_done); }, limit);
  }
  void expect_each_ran_once() {
    for (std::size_t i = 0; i < jobs_.size(); ++i) ASSERT_EQ(jobs_[i].runs, 1) << "job " << i;
  }
  void TearDown() override {
    producers_.clear();
    consumers_.clear();
    running_.clear();
  }

  sim::Network net_;
  Rng rng_ = Rng::from_seed(1);
  Nanoseconds rtt_ = 20ms;
  Nanoseconds last_activity_ = {};
  std::vector<Job> jobs_;
  std::list<Consumer> consumers_;
  std::multimap<Nanoseconds, std::pair<Consumer*, Delivery>> running_;
  std::vector<std::shared_ptr<JobProducer>> producers_;
  JobProducer& p_ = add_producer("p");
  JobProducer& q_ = add_producer("q");
};

struct JobLayout {
  int nodes;
  int subscriptions;  // on each
  const char* peer;
  std::size_t bytes;
};
class ThirtyTwoSlots : public DurableJobs, public ::testing::WithParamInterface<JobLayout> {};
INSTANTIATE_TEST_SUITE_P(Layouts, ThirtyTwoSlots,
                         ::testing::Values(JobLayout{1, 1, "@any", 16}, JobLayout{1, 1, "c0", 16},
                                           JobLayout{4, 2, "@any", 16}, JobLayout{8, 4, "@any", 16},
                                           JobLayout{1, 1, "@any", 200'000}));

TEST_P(ThirtyTwoSlots, RunThirtyTwoJobsAtOnce) {
  const auto [nodes, subscriptions, peer, bytes] = GetParam();
  const auto concurrency = static_cast<std::uint32_t>(32 / nodes / subscriptions);
  for (int i = 0; i < nodes * subscriptions; ++i)
    add_consumer("c" + std::to_string(i % nodes), {.concurrency = concurrency});
  run_for(3s);
  for (int round = 0; round < 2; ++round) {
    send(p_, 32, 6s, peer, bytes);
    EXPECT_TRUE(finish_within(8s));
  }
  expect_each_ran_once();
}

TEST_F(DurableJobs, JobOfAnHourRunsOnce) {
  add_consumer("a", {.concurrency = 2});
  add_consumer("b");
  run_for(3s);
  send(p_, 1, 61min);
  send(p_, 1, 61min, "a");
  EXPECT_TRUE(finish_within(62min));
  expect_each_ran_once();
}

TEST_F(DurableJobs, ConsumerThatJoinsLaterTakesTheBacklog) {
  send(p_, 33, 10min);
  run_for(20s);
  add_consumer("a");
  run_for(20s);
  EXPECT_EQ(running_.size(), 1u);
  add_consumer("b", {.concurrency = 16});
  add_consumer("a", {.concurrency = 16});
  EXPECT_TRUE(run_until([&] { return running_.size() == 33; }, 4s));
}

TEST_F(DurableJobs, PrefetchedJobsDoNotWaitBehindALongOne) {
  for (const char* name : {"a", "a", "b"}) add_consumer(name);
  run_for(3s);
  send(p_, 500, 1ms);
  send(p_, 2, kForever);
  send(p_, 500, 1ms);
  run_for(5s);
  expect_each_ran_once();
}

TEST_F(DurableJobs, SlowConsumerTakesOnlyWhatItCanStart) {
  Consumer& slow = add_consumer("a");
  slow.duration = 10s;
  add_consumer("b");
  run_for(3s);
  send(p_, 1000, 5ms);
  EXPECT_TRUE(finish_within(11s));
  EXPECT_EQ(slow.started, 1u);
  expect_each_ran_once();
}

TEST_F(DurableJobs, ProducerWithABacklogDoesNotStarveAnother) {
  add_consumer("a", {.concurrency = 4});
  add_consumer("b", {.concurrency = 4});
  run_for(3s);
  send(p_, 1000, 2s);
  run_for(5s);
  send(q_, 20, 2s);
  EXPECT_TRUE(run_until([&] { return q_.is_done(); }, 16s));
  EXPECT_GE(consumers_.front().started + consumers_.back().started, 8u * 7);
}

TEST_F(DurableJobs, ShortJobsFillALongPath) {
  rtt_ = 300ms;
  add_consumer("a");
  run_for(5s);
  for (const char* peer : {"@any", "a"}) {
    send(p_, 5000, 1ms, peer);
    EXPECT_TRUE(finish_within(5000 * 1ms + 10 * rtt_)) << peer;
  }
  expect_each_ran_once();
}

TEST_F(DurableJobs, JobThatExceedsTheLongestRunningTimeGoesElsewhere) {
  add_consumer("a", {.max_running_time = 10s}).duration = kForever;
  run_for(3s);
  send(p_, 1, 1ms);
  run_for(1s);
  add_consumer("b");
  EXPECT_FALSE(finish_within(8s));
  EXPECT_TRUE(finish_within(3s));
  EXPECT_EQ(jobs_[0].runs, 2);
  EXPECT_EQ(jobs_[0].delivery_count, 2u);
}

TEST_F(DurableJobs, HungConsumerKeepsNoJobsFromTheBusyOnes) {
  add_consumer("a", {.max_running_time = 10s}).duration = kForever;
  add_consumer("b");
  run_for(3s);
  send(p_, 100, 1s);
  run_for(80s);
  for (std::size_t i = 0; i < 50; ++i) EXPECT_GT(jobs_[i].runs, 0) << i;
  EXPECT_TRUE(finish_within(30s));
}

TEST_F(DurableJobs, ConsumersThatAreSlowToConnectGetJobs) {
  add_consumer("a");
  run_for(3s);
  send(p_, 1, 1h);
  run_for(1s);
  rtt_ = 700ms;
  for (const char* name : {"b", "c"}) add_consumer(name, {.concurrency = 4});
  send(p_, 8, 1h);
  EXPECT_TRUE(run_until([&] { return running_.size() == 9; }, 15s));
}

TEST_F(DurableJobs, MessagesThatShareAnIdAllRun) {
  add_consumer("a", {.concurrency = 8});
  run_for(3s);
  JobProducer& second_outbox = add_producer("p");
  jobs_.push_back({1s});
  for (const char* peer : {"@any", "a", "@any"}) {
    for (JobProducer* producer : {&p_, &p_, &second_outbox, &q_}) producer->send(peer, "0", 16);
    EXPECT_TRUE(finish_within(5s));
  }
  EXPECT_EQ(jobs_[0].runs, 12);
}

TEST_F(DurableJobs, OutagesOfTheProducerDoNotUseUpTheDeliveriesOfARunningJob) {
  for (const char* name : {"a", "b"}) add_consumer(name);
  JobProducer& producer = add_producer("p", 2);
  run_for(3s);
  send(producer, 1, 10min);
  for (int outage = 0; outage < 4; ++outage) {
    run_for(1min);
    for (const char* name : {"a", "b", "hub"}) net_.link("p", name, {.loss = 1});
    run_for(1min);
    for (const char* name : {"a", "b", "hub"}) net_.link("p", name, {.rtt = rtt_});
  }
  EXPECT_TRUE(finish_within(3min));
  EXPECT_EQ(producer.dead_letters(), 0u);
  expect_each_ran_once();
}

TEST_F(DurableJobs, SearchEndsAlthoughEveryConsumerIsSlowToAnswer) {
  rtt_ = 2500ms;
  add_consumer("a");
  run_for(1min);
  jobs_.push_back({1ms});
  api::Backend::of(net_["p"]).client().start_durable(
      {.kind = broker::Call::Kind::kRepeatedJob,
       .peer = "@any",
       .channel = "jobs",
       .timeout = 1h,
       .durable = {.id = "0", .label = 1},
       .history = {.may_be_held = true}},
      [](const broker::Completed&) {}, nullptr);
  run_for(1min);
  expect_each_ran_once();
}

// Its jobs have no label, so nothing tells two with the same id apart.
TEST_F(DurableJobs, JobsOfAProducerOf04AreNeverMerged) {
  add_consumer("a", {.concurrency = 2});
  run_for(3s);
  jobs_.push_back({1s});
  for (int i = 0; i < 4; ++i) {
    api::Backend::of(net_["p"]).client().start_durable(
        {.kind = broker::Call::Kind::kAcked,
         .peer = "@any",
         .channel = "jobs",
         .timeout = 1h,
         .durable = {"0"}},
        [](const broker::Completed&) {}, nullptr);
    run_for(600ms);
  }
  EXPECT_EQ(jobs_[0].runs, 4);
}

// As after the producer's virtual machine was reverted to a snapshot.
TEST_F(DurableJobs, MessagesThatShareALabelAndAnIdRunIfTheyDiffer) {
  add_consumer("a", {.concurrency = 8});
  run_for(3s);
  jobs_.push_back({1s});
  const std::string header = api::to_header_block({{"key", "value"}}, 1).value();
  std::uint64_t label = 0;
  for (const Nanoseconds pause : {200ms, 2000ms}) {  // the earlier one is running, or was handled
    ++label;
    jobs_[0].runs = 0;
    for (const auto& [data, headers, runs] :
         {std::tuple("x", std::string(), 1), {"y", "", 2}, {"y", header, 3}, {"y", header, 3}}) {
      api::Backend::of(net_["p"]).client().start_durable(
          {.kind = broker::Call::Kind::kAcked,
           .peer = "@any",
           .channel = "jobs",
           .timeout = 1h,
           .data = broker::make_payload(to_vector(bytes_of(data))),
           .durable = {.id = "0", .label = label},
           .headers = headers},
          [](const broker::Completed&) {}, nullptr);
      run_for(pause);
      EXPECT_EQ(jobs_[0].runs, runs) << label;
    }
  }
}

// The nodes of the healthy worker and of the broken ones.
class BrokenWorker : public DurableJobs, public ::testing::WithParamInterface<std::string_view> {};
INSTANTIATE_TEST_SUITE_P(Layouts, BrokenWorker, ::testing::Values("ab", "aa", "aab", "abc"));

TEST_P(BrokenWorker, KillsNoJobWhileTheHealthyOneIsBusy) {
  for (const char node : GetParam()) {
    Consumer& added = add_consumer(std::string(1, node));
    added.is_broken = &added != &consumers_.front();
  }
  run_for(3s);
  send(p_, 4, 10min);
  send(p_, 20, 10s);
  EXPECT_TRUE(finish_within(44min));  // the healthy worker is never idle
  EXPECT_EQ(p_.dead_letters(), 0u);
  expect_each_ran_once();
  // A node with both kinds of worker ties with the other broken ones after its first failure.
  for (const Job& job : jobs_) EXPECT_LE(job.delivery_count, 2 * (GetParam().size() - 1));
}

TEST_F(DurableJobs, RetryThatWaitsForABusyWorkerBlocksNoOtherJob) {
  add_consumer("a");
  run_for(3s);
  send(p_, 1, 1h);
  run_for(1s);
  add_consumer("b");
  run_for(3s);
  send(p_, 20, 1ms);
  for (std::size_t i = 1; i <= 20; ++i) jobs_[i].failures_left = 1;
  run_for(30min);  // outlasts the ejections that these failures cause
  send(p_, 50, 1ms);
  run_for(5s);
  for (std::size_t i = 1; i < jobs_.size(); ++i) EXPECT_EQ(jobs_[i].runs, i > 20 ? 1 : 0) << i;
  EXPECT_TRUE(finish_within(1h));
}

TEST_F(DurableJobs, RetryDoesNotWaitForAWorkerThatHangs) {
  add_consumer("a", {.max_running_time = 10s}).duration = kForever;
  run_for(3s);
  send(p_, 1, 1ms);
  run_for(1s);
  add_consumer("b");
  EXPECT_TRUE(finish_within(15s));
  send(p_, 1, 1ms);
  jobs_.back().failures_left = 1;
  send(p_, 200, 1s);
  EXPECT_TRUE(run_until([&] { return jobs_[1].runs > 0; }, 1min));
}

TEST_F(DurableJobs, JobThatFailsEverywhereBecomesADeadLetter) {
  for (const char* name : {"a", "a", "b"}) add_consumer(name);
  run_for(3s);
  send(p_, 1, 1ms);
  jobs_[0].failures_left = 100;
  EXPECT_TRUE(finish_within(7min));
  EXPECT_EQ(p_.dead_letters(), 1u);
  EXPECT_EQ(jobs_[0].failures_left, 80);
}

TEST(JobHistory, AttemptThatNoConsumerTookNeitherStartsNorEndsTheSearch) {
  for (const bool has_restarted : {false, true}) {
    outbox::MemoryStorage storage;
    Instant now;
    std::optional<outbox::Scheduler> scheduler;
    const auto open = [&] {
      storage.reopen();
      scheduler.emplace(now, Wall(), storage, outbox::Scheduler::Options{UINT64_MAX},
                        Rng::from_seed(1));
    };
    open();
    outbox::Entry entry{.to = {"@any", "jobs"}};
    entry.sequence = 1;
    ASSERT_TRUE(scheduler->commit(now, Wall(), {{entry}}).front());
    if (has_restarted) open();
    for (const auto& [is_searched, result] : {std::pair(has_restarted, Errc::kRefused),
                                              {has_restarted, Errc::kNoSubscriber},
                                              {has_restarted, Errc::kTimeout},
                                              {true, Errc::kRefused},
                                              {true, Errc::kReplyFailed},
                                              {false, Errc::kRefused}}) {
      now = now + 1min;
      EXPECT_EQ(scheduler->poll_burst(now).at(0).history.may_be_held, is_searched);
      scheduler->handle_result(now, 1, {Error{result, "", ""}});
    }
  }
}

class RandomJobs : public DurableJobs, public ::testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(Seeds, RandomJobs, ::testing::Range(0, sweep_size(1, 3)));

// Jobs take from a millisecond to an hour, and consumers come and go in an orderly way.
TEST_P(RandomJobs, WithoutAFaultEachRunsOnceAndNoneWaitsBesideAFreeSlot) {
  rng_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  rtt_ = rng_.between(1ms, 200ms);
  std::map<Consumer*, std::uint32_t> slots;
  const auto is_busy = [](const auto& item) { return item.first->running == item.second; };
  const auto is_work_conserving = [&] {
    return std::ranges::all_of(slots, is_busy) || std::ranges::all_of(jobs_, &Job::runs);
  };
  for (int step = 0; step < 40; ++step) {
    if (slots.size() < 2 || rng_.chance(0.15)) {
      const auto concurrency = static_cast<std::uint32_t>(1 + rng_.index(12));
      slots[&add_consumer(std::string(1, "abc"[rng_.index(3)]), {concurrency})] = concurrency;
    } else if (rng_.chance(0.1)) {
      const auto leaving = std::ranges::find_if(
          consumers_, [&](Consumer& consumer) { return slots.contains(&consumer); });
      leaving->subscription.cancel();
      slots.erase(&*leaving);
    }
    const double longest_ms = rng_.chance(0.3) ? 3'600'000 : 1000;
    for (std::size_t count = rng_.index(20); count > 0; --count)
      send(rng_.chance(0.5) ? p_ : q_, 1, std::llround(std::pow(longest_ms, rng_.uniform())) * 1ms);
    run_for(rng_.between(0s, 5s));
    ASSERT_TRUE(run_until(is_work_conserving, 10s)) << "step " << step;
  }
  ASSERT_TRUE(finish_within(24h));
  expect_each_ran_once();
}

}  // namespace
}  // namespace ginnel

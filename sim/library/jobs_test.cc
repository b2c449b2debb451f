// Durable jobs between full nodes, in virtual time. An Outbox has a thread and a real clock, so a
// Producer drives its scheduler instead.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <cmath>
#include <list>

#include "api/backend.h"
#include "api/outbox/scheduler/scheduler.h"
#include "base/testing/sweep.h"

namespace ginnel {
namespace {

// For messages without a TTL that never become dead letters.
class MemoryJobStorage final : public outbox::Storage {
 public:
  Result<void, Error> commit(std::span<const outbox::Entry> added, const outbox::Costs& removed,
                             const outbox::ClockReading&) override {
    for (const outbox::Entry& entry : added) entries_.emplace(entry.sequence, entry);
    for (const auto& [sequence, cost] : removed) entries_.erase(sequence);
    usage_.messages = entries_.size();
    return {};
  }
  Result<void, Error> record_failures(const outbox::FailedDeliveries& failed) override {
    for (const auto& [sequence, state] : failed) {
      if (entries_.contains(sequence)) entries_.at(sequence).deliveries = state.deliveries;
    }
    return {};
  }
  Result<std::vector<outbox::Entry>, Error> release_dead_letters(
      std::string_view, outbox::DeadLetterAction) override {
    return std::vector<outbox::Entry>();
  }
  void scan(const outbox::Destination& to, outbox::Sequence after, outbox::Age,
            const Visitor& visit) override {
    for (auto it = entries_.upper_bound(after); it != entries_.end(); ++it) {
      if (it->second.to == to && !visit(it->second)) return;
    }
  }
  void scan_by_expiry(outbox::ExpiryKey, const Visitor&) override {}
  void scan_dead_letters(const Visitor&) override {}
  const outbox::Recovered& recovered() const override { return recovered_; }
  const outbox::Usage& usage() const override { return usage_; }
  const std::optional<Error>& failure() const override { return failure_; }

 private:
  std::map<outbox::Sequence, outbox::Entry> entries_;
  outbox::Recovered recovered_;
  outbox::Usage usage_;
  std::optional<Error> failure_;
};

class JobProducer : public std::enable_shared_from_this<JobProducer> {
 public:
  JobProducer(Node& node, Rng rng)
      : backend_(api::Backend::of(node)),
        scheduler_(now(), wall(), storage_, {.bytes_max = UINT64_MAX}, std::move(rng)) {}

  void send(const std::string& peer, const std::string& id, std::size_t bytes) {
    scheduler_.commit(now(), wall(), {{{++sequence_, {peer, "jobs"}, ByteVector(bytes), id}}});
    pump();
  }
  void pump() {
    scheduler_.handle_timeout(now(), wall());
    for (std::vector<outbox::Attempt> burst; !(burst = scheduler_.poll_burst(now())).empty();) {
      for (outbox::Attempt& attempt : burst) transmit(attempt);
    }
  }
  bool is_done() const { return storage_.usage().messages == 0; }

 private:
  Instant now() const { return backend_.executor()->now(); }
  Wall wall() const { return Wall{now().ns}; }
  void transmit(outbox::Attempt& attempt) {
    outbox::Entry& entry = attempt.entry;
    const auto weak = weak_from_this();
    const outbox::Sequence sequence = entry.sequence;
    const std::function<void()> accepted = [weak, sequence] {
      const auto self = weak.lock();
      if (!self) return;
      self->scheduler_.handle_accepted(sequence);
      self->pump();
    };
    backend_.client().start_durable(
        {.kind = broker::Call::Kind::kAcked,
         .peer = entry.to.peer,
         .channel = entry.to.channel,
         .timeout = attempt.timeout,
         .data = broker::make_payload(std::move(entry.data)),
         .durable = {entry.id, entry.deliveries, attempt.label, attempt.after, attempt.is_tracked}},
        [weak, sequence](const broker::Completed& result) {
          const auto self = weak.lock();
          if (!self) return;
          self->scheduler_.handle_result(self->now(), sequence,
                                         {result.error, result.was_delivered, result.is_rejected});
          self->pump();
        },
        attempt.reports_acceptance ? accepted : nullptr);
  }

  api::Backend& backend_;
  MemoryJobStorage storage_;
  outbox::Scheduler scheduler_;
  outbox::Sequence sequence_ = 0;
};

class DurableJobs : public ::testing::Test {
 protected:
  static constexpr Nanoseconds kForever = 1000h;
  struct Job {
    Nanoseconds duration;
    Nanoseconds started_at = {};
    int runs = 0;
    std::uint32_t delivery_count = 0;
  };
  struct Consumer {
    std::uint32_t running = 0;
    std::size_t started = 0;
    std::optional<Nanoseconds> duration = {};  // overrides that of each job
    Subscription subscription = {};
  };

  JobProducer& add_producer(const std::string& name) {
    return *producers_.emplace_back(std::make_shared<JobProducer>(net_[name], rng_.fork(name)));
  }
  Consumer& add_consumer(const std::string& name, const SubscribeOptions& options = {}) {
    for (const char* producer : {"p", "q"}) net_.link(producer, name, {.rtt = rtt_});
    net_.link("hub", name, {.rtt = rtt_});
    Consumer& consumer = consumers_.emplace_back();
    const auto handle = [this, &consumer, options](const Message& message) {
      Job& job = jobs_.at(std::stoul(std::string(message.id())));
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

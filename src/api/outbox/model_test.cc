// Runs the scheduler on a real SQLite file, with modeled receivers and in virtual time.
#include <gtest/gtest.h>

#include <cmath>

#include "api/outbox/scheduler/scheduler.h"
#include "api/outbox/sqlite_storage.h"
#include "api/outbox/testing/temporary_file.h"
#include "base/testing/sweep.h"

namespace ginnel::outbox {
namespace {

// The sending process, its disk and its receivers. Checks the safety properties at each step.
class Model final : private Storage {
 public:
  struct Receiver {
    bool is_online = true;
    Nanoseconds failure_delay = 1ms;  // while offline
    Nanoseconds handler_time = 0ns;
    double failure_ratio = 0;
    Instant busy_until;
    std::size_t attempts = 0;
    std::size_t unanswered = 0;
    bool has_timed_out = false;           // in its latest call
    std::set<std::uint64_t> labels = {};  // see wire::Durable
  };
  enum class Effect { kNone, kThrow, kCrash, kReject };  // of a message on every handler
  struct Record {
    std::size_t number = 0;
    Instant deadline;
    std::string peer;
    Effect effect = Effect::kNone;
    std::uint32_t seen = 0;
    int handled = 0, reported = 0;
    bool was_given_up = false;  // later messages no longer had to wait for it
    bool is_dead = false;
    bool is_in_flight = false;
  };

  explicit Model(std::uint64_t seed = 1) : rng(Rng::from_seed(seed)) { open(); }

  // Without a final commit, like kill -9.
  void crash() {
    scheduler_.reset();
    storage_.reset();
    events_.clear();
    in_flight_bytes = 0;
    for (auto& [peer, receiver] : receivers) receiver.unanswered = 0;
    for (auto& [id, record] : records) record.is_in_flight = false;
  }
  void open() {
    storage_ = SqliteStorage::open(file.path()).value();
    sequence_ = first_sequence(storage_->recovered(), rng) - 1;
    scheduler_.emplace(now, wall(), static_cast<Storage&>(*this), options, rng.fork("run"));
  }
  void restart(Nanoseconds downtime = 0s) {
    crash();
    now = now + downtime;
    open();
  }
  // Fails what is in flight, as a restart of the receiver does.
  void disconnect(const std::string& peer) {
    receivers[peer].is_online = false;
    receivers[peer].labels.clear();
    ++epochs_[peer];
  }

  // Returns the result of the last message.
  SendResult send(const std::string& peer, std::size_t count = 1,
                  std::optional<Nanoseconds> ttl = {}, std::size_t bytes = 8,
                  const std::string& chosen_id = {}) {
    std::vector<Submission> submissions;
    while (submissions.size() < count)
      submissions.push_back({{++sequence_, {peer, "c"}, ByteVector(bytes), chosen_id}, ttl});
    const auto results = scheduler_->commit(now, wall(), std::move(submissions));
    for (const SendResult& id : results) {
      if (!id) continue;
      const Record record{records.size() + 1, now + ttl.value_or(24h * 365 * 200), peer};
      if (peer != "@any") unfinished_[peer].emplace(record.number, *id);
      EXPECT_TRUE(records.emplace(*id, record).second) << "the id was used before";
    }
    EXPECT_LE(usage().bytes, options.bytes_max);
    return results.back();
  }

  std::vector<Entry> dead_letters() {
    std::vector<Entry> out;
    scan_dead_letters([&](Entry entry) {
      out.push_back(std::move(entry));
      return true;
    });
    return out;
  }
  void release(const std::string& id, DeadLetterAction action) {
    EXPECT_EQ(scheduler_->release_dead_letters(now, id, action).value(), 1u);
    if (action != DeadLetterAction::kRetry) return;
    records.at(id).is_dead = false;
    records.at(id).deadline = now + 24h * 365 * 200;
  }

  void run(Nanoseconds duration) {
    for (const Instant end = now + duration;;) {
      while (!events_.empty() && events_.begin()->first <= now)
        events_.extract(events_.begin()).mapped()();
      scheduler_->handle_timeout(now, wall());
      for (std::vector<Attempt> burst; !(burst = scheduler_->poll_burst(now)).empty();) {
        for (const Attempt& attempt : burst) transmit(attempt);
      }
      for (const Expiry& expiry : scheduler_->poll_expired(now)) report(expiry.entry);
      if (now == end) return;
      const Instant next = events_.empty() ? end : std::min(end, events_.begin()->first);
      now = std::max(now, *earlier(next, scheduler_->next_timeout()));
    }
  }

  const Usage& usage() const override { return storage_->usage(); }
  std::size_t pending() const { return usage().messages; }

  const TemporaryFile file;
  Rng rng;
  Scheduler::Options options{
      .bytes_max = 1 << 30, .reports_expiry = true, .deliveries_max = UINT32_MAX};
  Instant now;
  Nanoseconds wall_offset = 24h * 365 * 50;
  bool may_expire_early = false;
  double report_failure_ratio = 0;
  std::optional<std::size_t> full_disk_removals_max;  // per commit; unset if the disk has space
  std::map<std::string, Receiver> receivers;
  std::map<std::string, Record> records;  // by id
  std::size_t in_flight_bytes = 0;
  std::size_t commits = 0;

 private:
  Wall wall() const { return Wall{now.ns} + wall_offset; }

  // Chooses among all receivers as the node does.
  std::string resolve(const std::string& peer) const {
    if (peer != "@any") return peer;
    const auto load = [](const auto& item) {
      return std::tuple(!item.second.is_online, item.second.has_timed_out, item.second.unanswered);
    };
    return std::ranges::min_element(receivers, {}, load)->first;
  }
  // A receiver handles a queued message even if the attempt has expired.
  void transmit(const Attempt& attempt) {
    const std::string peer = resolve(attempt.entry.to.peer);
    Receiver& receiver = receivers[peer];
    Record& record = records.at(attempt.entry.id);
    EXPECT_FALSE(std::exchange(record.is_in_flight, true)) << "sent again while in flight";
    EXPECT_FALSE(record.is_dead) << "sent a dead letter";
    EXPECT_LE(attempt.entry.deliveries, record.seen) << "counted a delivery that did not happen";
    ++receiver.attempts;
    ++receiver.unanswered;
    in_flight_bytes += attempt.entry.cost();
    const auto finish = [=, this, &receiver, &record](const AttemptResult& result) {
      in_flight_bytes -= attempt.entry.cost();
      --receiver.unanswered;
      receiver.has_timed_out = result.error && result.error->code == Errc::kTimeout;
      record.is_in_flight = false;
      if (result.was_delivered && attempt.entry.deliveries + 1 >= options.deliveries_max)
        record.was_given_up = true;
      scheduler_->handle_result(now, attempt.entry.sequence, result);
    };
    if (!receiver.is_online) {
      events_.emplace(now + std::min(receiver.failure_delay, attempt.timeout),
                      [=] { finish({Error{Errc::kUnreachable}}); });
      return;
    }
    receiver.busy_until = std::max(receiver.busy_until, now + 20ms) + receiver.handler_time;
    if (attempt.reports_acceptance) {
      const Instant accepted = std::max(now, receiver.busy_until - receiver.handler_time - 100ms);
      events_.emplace(std::min(accepted, now + attempt.timeout),
                      [=, this] { scheduler_->handle_accepted(attempt.entry.sequence); });
    }
    const Instant end = now + attempt.timeout;
    const bool is_late = receiver.busy_until > end;
    if (is_late) events_.emplace(end, [=] { finish({Error{Errc::kTimeout}}); });
    events_.emplace(receiver.busy_until, [=, this, epoch = epochs_[peer]] {
      const auto result =
          epoch == epochs_[peer] ? handle(peer, attempt) : AttemptResult{Error{Errc::kUnreachable}};
      if (!is_late) finish(result);
    });
  }
  AttemptResult handle(const std::string& peer, const Attempt& attempt) {
    Receiver& receiver = receivers[peer];
    Record& record = records.at(attempt.entry.id);
    if (attempt.after != 0 && receiver.labels.erase(attempt.after) == 0)
      return {Error{Errc::kNoSubscriber}};
    expect_in_order(record);
    ++record.seen;
    if (record.effect == Effect::kCrash) {
      disconnect(peer);
      receiver.is_online = true;
      return {Error{Errc::kUnreachable}, attempt.is_tracked};
    }
    if (record.effect == Effect::kThrow || rng.chance(receiver.failure_ratio))
      return {Error{Errc::kReplyFailed}, true};
    if (attempt.label != 0) receiver.labels.insert(attempt.label);
    if (record.effect == Effect::kReject) {
      record.was_given_up = true;
      return {Error{Errc::kReplyFailed}, true, true};
    }
    ++record.handled;
    return {};
  }
  // Every earlier message to a named peer has been handled, has expired or is a dead letter.
  void expect_in_order(const Record& record) {
    auto& earlier = unfinished_[record.peer];
    for (auto it = earlier.begin(); it != earlier.end() && it->first < record.number;
         it = earlier.erase(it)) {
      const Record& other = records.at(it->second);
      const bool may_have_expired = other.deadline <= now + (may_expire_early ? 24h * 365 : 100ms);
      EXPECT_TRUE(other.handled > 0 || other.was_given_up || may_have_expired)
          << record.number << " overtook " << other.number;
    }
  }
  void report(const Entry& entry) {
    Record& record = records.at(entry.id);
    EXPECT_TRUE(may_expire_early || record.deadline <= now + 100ms);
    events_.emplace(now + 5ms, [this, &record, sequence = entry.sequence] {
      const bool was_handled = !rng.chance(report_failure_ratio);
      record.reported += was_handled;
      scheduler_->handle_report(now, sequence, was_handled);
    });
  }

  Result<void, Error> commit(std::span<const Entry> added, const Costs& removed,
                             const ClockReading& clock) override {
    if (full_disk_removals_max && (!added.empty() || removed.size() > *full_disk_removals_max))
      return Fail(Error{Errc::kFile});
    for (const Entry& entry : added) ids_[entry.sequence] = entry.id;
    for (const auto& [sequence, cost] : removed) {
      const Record& record = records.at(ids_.at(sequence));
      EXPECT_GT(record.handled + record.reported, 0) << "lost message " << record.number;
    }
    ++commits;
    return storage_->commit(added, removed, clock);
  }
  Result<void, Error> record_failures(const FailedDeliveries& failed) override {
    if (full_disk_removals_max) return Fail(Error{Errc::kFile});
    for (const auto& [sequence, state] : failed) {
      if (state.reason.empty()) continue;
      Record& record = records.at(ids_.at(sequence));
      EXPECT_TRUE(record.effect == Effect::kReject || record.seen >= options.deliveries_max);
      record.is_dead = true;
    }
    return storage_->record_failures(failed);
  }
  Result<std::vector<Entry>, Error> release_dead_letters(std::string_view id,
                                                         DeadLetterAction action) override {
    return storage_->release_dead_letters(id, action);
  }
  void scan_dead_letters(const Visitor& visit) override { storage_->scan_dead_letters(visit); }
  void scan(const Destination& to, Sequence after, Age age, const Visitor& visit) override {
    storage_->scan(to, after, age, visit);
  }
  void scan_by_expiry(ExpiryKey after, const Visitor& visit) override {
    storage_->scan_by_expiry(after, visit);
  }
  const Recovered& recovered() const override { return storage_->recovered(); }
  const std::optional<Error>& failure() const override { return storage_->failure(); }

  std::unique_ptr<SqliteStorage> storage_;
  std::optional<Scheduler> scheduler_;
  Sequence sequence_ = 0;
  std::map<Sequence, std::string> ids_;
  std::map<std::string, int> epochs_;
  std::map<std::string, std::map<std::size_t, std::string>> unfinished_;  // ids, by peer and number
  std::multimap<Instant, std::function<void()>> events_;
};

using Effect = Model::Effect;

void release_random_dead_letter(Model& model) {
  const auto letters = model.dead_letters();
  if (letters.empty()) return;
  const std::string& id = letters[model.rng.index(letters.size())].id;
  if (model.rng.chance(0.5)) model.records.at(id).effect = Effect::kNone;
  model.release(id, model.rng.chance(0.7) ? DeadLetterAction::kRetry : DeadLetterAction::kRemove);
}

void take_random_step(Model& model) {
  Rng& rng = model.rng;
  const std::string peer(1, "abc"[rng.index(3)]);
  Model::Receiver& receiver = model.receivers[peer];
  const std::string to = rng.chance(0.25) ? "@any" : peer;
  switch (rng.index(16)) {
    case 0: model.restart(rng.between(0s, 30s)); break;
    case 1: model.disconnect(peer); break;
    case 2: model.disconnect(peer); [[fallthrough]];
    case 3: receiver.is_online = true; break;
    case 4: receiver.handler_time = rng.chance(0.3) ? rng.between(0s, 2s) : 1ms; break;
    case 5: receiver.failure_ratio = rng.chance(0.4) ? rng.uniform() : 0; break;
    case 6: model.report_failure_ratio = rng.chance(0.4) ? rng.uniform() : 0; break;
    case 7:
      model.full_disk_removals_max = rng.chance(0.3) ? std::optional(rng.index(3)) : std::nullopt;
      break;
    case 8:
      if (model.may_expire_early) model.wall_offset = rng.between(0s, 24h * 365 * 100);
      break;
    case 14: release_random_dead_letter(model); break;
    case 15:
      if (const auto id = model.send(to, 1, {}, 8, "order " + std::to_string(model.records.size())))
        model.records.at(*id).effect = static_cast<Effect>(rng.index(4));
      break;
    case 9:
    case 10: (void)model.send(to, 1 + rng.index(20), rng.between(1ms, 1min)); break;
    default: (void)model.send(to, 1 + rng.index(40), {}, rng.index(300));
  }
  model.run(rng.between(0s, rng.chance(0.2) ? 20s : 50ms));
}

class OutboxSeed : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Random, OutboxSeed, ::testing::Range(0, sweep_size(4, 24)));

TEST_P(OutboxSeed, EveryAcceptedMessageIsHandledReportedOrDead) {
  Model model(GetParam());
  model.may_expire_early = GetParam() % 2 == 1;
  model.options.bytes_max = 100'000;
  model.options.deliveries_max = 2 + GetParam() % 4;
  model.restart();
  for (int step = 0; step < 300; ++step) {
    take_random_step(model);
    if (step != 150 || GetParam() % 3 != 0) continue;
    for (auto& [peer, receiver] : model.receivers) {
      model.disconnect(peer);
      receiver.failure_delay = 30s;
    }
    model.run(24h);
  }
  model.full_disk_removals_max.reset();
  model.report_failure_ratio = 0;
  for (auto& [peer, receiver] : model.receivers)
    receiver = {.busy_until = receiver.busy_until,
                .unanswered = receiver.unanswered,
                .labels = receiver.labels};
  model.run(10min);
  EXPECT_EQ(model.pending(), 0u);
  for (const Entry& letter : model.dead_letters()) {
    EXPECT_TRUE(model.records.at(letter.id).is_dead);
    model.release(letter.id, DeadLetterAction::kRemove);
  }
  EXPECT_EQ(model.usage().bytes, 0u);
  EXPECT_EQ(model.usage().dead_letters, 0u);
  EXPECT_GT(model.records.size(), 300u);
  for (const auto& [id, record] : model.records)
    ASSERT_TRUE(record.handled + record.reported > 0 || record.is_dead);
}

TEST(OutboxModel, BacksOffDuringADayOfflineAndResumesPromptly) {
  Model model;
  model.disconnect("a");
  ASSERT_TRUE(model.send("a", 5000));
  model.run(24h);
  EXPECT_EQ(model.commits, 1u);
  EXPECT_LT(model.receivers["a"].attempts, std::size_t{24h / (kBackoffMax / 2)});
  model.receivers["a"].is_online = true;
  model.run(kBackoffMax + 1s);
  EXPECT_EQ(model.pending(), 0u);
}

TEST(OutboxModel, SlowReceiverGetsNoDuplicates) {
  for (const Nanoseconds handler_time : {1s, 50s, 600s}) {
    Model model;
    ASSERT_TRUE(model.send("a", 1500));
    model.run(190ms);  // the bursts have grown
    model.receivers["a"].handler_time = handler_time;
    model.run(1520 * handler_time);
    EXPECT_EQ(model.pending(), 0u);
    EXPECT_EQ(model.receivers["a"].attempts, 1500u);
  }
}

TEST(OutboxModel, FailingMessageBacksOffAndDelaysOnlyAnOrderedDestination) {
  for (const auto& [peer, pending] : {std::pair("a", 1801u), {"@any", 1u}}) {
    Model model;
    model.receivers["a"] = {};
    Model::Record& poison = model.records.at(model.send(peer).value());
    poison.effect = Effect::kThrow;
    for (int second = 0; second < 600; ++second) {
      ASSERT_TRUE(model.send(peer, 3));
      model.run(1s);
    }
    EXPECT_EQ(model.pending(), pending);
    EXPECT_LT(poison.seen, 600s / kRedeliveryDelayMax + 12);
    poison.effect = Effect::kNone;
    model.run(kRedeliveryDelayMax + 1s);
    EXPECT_EQ(model.pending(), 0u);
  }
}

TEST(OutboxModel, ByDefaultOnlyAJobIsGivenUp) {
  for (const auto& [peer, pending] : {std::pair("a", 1u), {"@any", 0u}}) {
    Model model;
    model.options.deliveries_max = 0;
    model.restart();
    model.receivers["a"] = {};
    model.records.at(model.send(peer).value()).effect = Effect::kThrow;
    model.run(2h);
    EXPECT_EQ(model.pending(), pending);
  }
}

TEST(OutboxModel, OnlyTheMessageThatCrashesItsReceiverBecomesADeadLetter) {
  for (const std::string peer : {"a", "@any"}) {
    for (const auto& [before, crashes] : {std::pair(1u, 3u), {700u, 4u}}) {
      Model model;
      model.options.deliveries_max = 3;
      model.restart();
      model.receivers["a"] = {};
      ASSERT_TRUE(model.send(peer, before));
      const std::string id = model.send(peer).value();
      model.records.at(id).effect = Effect::kCrash;
      ASSERT_TRUE(model.send(peer, 300));
      model.run(1min);
      EXPECT_EQ(model.pending(), 0u);
      EXPECT_EQ(model.records.at(id).seen, crashes);
      model.restart();
      ASSERT_EQ(model.dead_letters().size(), 1u);
      EXPECT_EQ(model.dead_letters()[0].deliveries, 3u);

      model.records.at(id).effect = Effect::kNone;
      model.release(id, DeadLetterAction::kRetry);
      model.run(1s);
      for (const auto& [other, record] : model.records) ASSERT_EQ(record.handled, 1);
    }
  }
}

TEST(OutboxModel, CountOfDeliveriesSurvivesRestarts) {
  Model model;
  model.options.deliveries_max = 5;
  Model::Record& poison = model.records.at(model.send("a").value());
  poison.effect = Effect::kThrow;
  for (int run = 0; run < 10; ++run) {
    model.restart();
    model.run(50ms);
  }
  EXPECT_EQ(poison.seen, 5u);
  EXPECT_TRUE(poison.is_dead);
}

TEST(OutboxModel, DeadLetterIsSentAgainEvenAfterItsTtl) {
  Model model;
  const std::string id = model.send("a", 1, 1min).value();
  model.records.at(id).effect = Effect::kReject;
  ASSERT_TRUE(model.send("nobody", 1, 2min));
  model.disconnect("nobody");
  model.run(1h);
  EXPECT_EQ(model.records.at(id).reported, 0);
  model.records.at(id).effect = Effect::kNone;
  model.release(id, DeadLetterAction::kRetry);
  model.restart();
  model.run(1s);
  EXPECT_EQ(model.records.at(id).handled, 1);
  EXPECT_EQ(model.records.at(id).reported, 0);
  EXPECT_EQ(model.usage().bytes, 0u);
}

// Credit, and consumers that hang, are tested with real nodes in sim/library/jobs_test.cc.
TEST_P(OutboxSeed, WithoutAFaultNoJobRunsTwice) {
  Model model(GetParam());
  for (int step = 0; step < 100; ++step) {
    const std::string peer(1, "abc"[model.rng.index(3)]);
    model.receivers[peer].handler_time =
        std::llround(std::pow(1h / 1ms, model.rng.uniform())) * 1ms;
    ASSERT_TRUE(model.send(model.rng.chance(0.5) ? "@any" : peer, 1 + model.rng.index(20)));
    model.run(model.rng.between(0s, 10min));
  }
  model.run(2000h);
  EXPECT_EQ(model.pending(), 0u);
  for (const auto& [id, record] : model.records) ASSERT_EQ(record.seen, 1u);
}

TEST(OutboxModel, BacklogOfASlowReceiverStaysOnDisk) {
  for (const std::string peer : {"a", "@any"}) {
    Model model;
    model.receivers["a"].handler_time = 10s;
    ASSERT_TRUE(model.send(peer, 2000));
    model.run(1h);
    EXPECT_EQ(model.pending(), 2000u - 359);
    EXPECT_LT(model.receivers["a"].unanswered, 16u);
  }
}

TEST(OutboxAny, BacksOffWhileOfflineOrFailingAndResumes) {
  Model model;
  Model::Receiver& receiver = model.receivers["a"];
  receiver.is_online = false;
  ASSERT_TRUE(model.send("@any", 3000));
  model.run(1h);
  EXPECT_LT(receiver.attempts, 4 * std::size_t{1h / (kBackoffMax / 2)});
  receiver.is_online = true;
  receiver.failure_ratio = 1;
  model.run(1min);
  receiver.attempts = 0;
  model.run(4 * kRedeliveryDelayMax);
  EXPECT_LE(receiver.attempts, 5 * kBurstMessagesMax);
  receiver.failure_ratio = 0;
  model.run(2 * kRedeliveryDelayMax + 5s);
  EXPECT_EQ(model.pending(), 0u);
}

TEST(OutboxModel, DeadDestinationsUseBoundedMemoryAndBlockNoOthers) {
  Model model;
  for (int i = 0; i < 36; ++i) {
    model.receivers[std::to_string(i)] = {.is_online = false, .failure_delay = 30s};
    ASSERT_TRUE(model.send(std::to_string(i), 1, {}, 1 << 20));
  }
  model.run(1s);
  EXPECT_LT(model.in_flight_bytes, kInFlightBytesBudget + (1 << 20));
  ASSERT_TRUE(model.send("small", 10));
  ASSERT_TRUE(model.send("large", 1, {}, 1 << 20));
  model.run(1s);
  EXPECT_EQ(model.pending(), 37u);
  model.run(30s);
  EXPECT_EQ(model.pending(), 36u);
}

TEST(OutboxModel, DestinationLimitCountsOnlyThoseWithMessages) {
  Model model;
  for (std::size_t i = 0; i < kDestinationsMax; ++i) ASSERT_TRUE(model.send(std::to_string(i)));
  EXPECT_FALSE(model.send("another"));
  EXPECT_TRUE(model.send("0"));
  model.run(1s);
  EXPECT_TRUE(model.send("another"));
}

TEST(OutboxModel, TtlCountsDowntimeButNotClockSteps) {
  for (const Nanoseconds step : {24h * 365 * 40, -24h * 365 * 40}) {
    Model model;
    model.disconnect("a");
    const Model::Record& record = model.records.at(model.send("a", 1, 1h).value());
    model.wall_offset += step;
    model.run(10min);
    model.restart(40min);
    model.run(10min - 1s);
    EXPECT_EQ(record.reported, 0);
    model.run(2s);
    EXPECT_EQ(record.reported, 1);
    EXPECT_EQ(model.pending(), 0u);
  }
}

TEST(OutboxModel, ClockThatIsSetBetweenTwoRunsIsNotDowntime) {
  Model model;
  model.disconnect("a");
  const Nanoseconds right = std::exchange(model.wall_offset, 0s);
  const Model::Record& record = model.records.at(model.send("a", 1, 1h).value());
  model.run(10min);
  model.wall_offset = right;
  model.restart(1s);
  model.run(40min);
  EXPECT_EQ(record.reported, 0);
  model.run(21min);
  EXPECT_EQ(record.reported, 1);
}

TEST(OutboxModel, NothingExpiresWithoutAHandler) {
  Model model;
  const Model::Record& record = model.records.at(model.send("a", 1, 1s).value());
  model.options.reports_expiry = false;
  model.restart(1h);
  model.run(1s);
  EXPECT_EQ(record.handled, 1);
  EXPECT_EQ(record.reported, 0);
}

TEST(OutboxModel, DeliversOnceEvenIfNothingCanBeWritten) {
  Model model;
  ASSERT_TRUE(model.send("a", 100));
  model.full_disk_removals_max = 0;
  model.run(1min);
  for (const auto& [id, record] : model.records) EXPECT_EQ(record.handled, 1);
  model.full_disk_removals_max = 3;
  model.run(kRepeatDelay);
  EXPECT_EQ(model.pending(), 0u);
}

TEST(OutboxModel, IdsStayUniqueAfterARestoreOrDeletion) {
  Model model;
  ASSERT_TRUE(model.send("a", 10));
  const ByteVector backup = io::read_file(model.file.path()).value();
  ASSERT_TRUE(model.send("a", 10));
  model.crash();
  ASSERT_TRUE(io::write_file(model.file.path(), backup));
  model.open();
  ASSERT_TRUE(model.send("a", 10));
  EXPECT_EQ(model.pending(), 20u);
  model.crash();
  std::filesystem::remove(model.file.path());
  model.open();
  ASSERT_TRUE(model.send("a", 10));
  EXPECT_EQ(model.records.size(), 40u);
}

}  // namespace
}  // namespace ginnel::outbox

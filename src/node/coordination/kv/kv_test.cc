// Three hubs serve one shared storage, as with etcd. A job can run long after its hub has received
// it, and even after that hub has restarted.
#include "base/testing/sweep.h"
#include "node/coordination/kv/kv_service.h"
#include "node/testing/administered_network.h"
#include "proto/kv/memory_storage.h"

namespace ginnel::node {
namespace {

class SharedKv : public AdministeredNetwork, public ::testing::WithParamInterface<int> {
 protected:
  static constexpr std::array kHubs{"hub", "hub-b", "hub-c"};
  struct Call {
    kv::Operation operation;
    kv::Revision started_at = 0;
    std::optional<Result<kv::Response, Error>> result{};
  };

  void SetUp() override {
    AdministeredNetwork::SetUp();
    ASSERT_TRUE(add("alice", invite()));
    ASSERT_TRUE(store_.execute(kv::Load()).ok());
    move_store("etcd");
    wait(3s);
  }

  Call& begin(const std::string& on, const KvCall& options) {
    at(on).kv().client().start(now(), history_.size(), options);
    return history_.emplace_back(Call{options.operation, store_.execute(kv::Probe()).revision});
  }
  std::optional<Errc> error_of(const std::string& on, kv::Operation operation) {
    const Call& call = begin(on, {std::move(operation), 2s});
    while (!call.result) run_for(100ms);
    return *call.result ? std::nullopt : std::optional(call.result->error().code);
  }
  void run_for(Nanoseconds time) {
    for (const Instant end = now() + time; now() < end; collect_results()) {
      for (const char* hub : kHubs) {
        while (auto job = at(hub).kv().server()->poll_job())
          jobs_.emplace(now() + (faults_.chance(fault_rate_) ? faults_.between(0s, 12s) : 0s),
                        std::pair(machines_.at(hub), *std::move(job)));
      }
      for (; !jobs_.empty() && jobs_.begin()->first <= now(); jobs_.erase(jobs_.begin()))
        execute(*jobs_.begin()->second.first, jobs_.begin()->second.second);
      wait(20ms);
    }
  }
  // Executes the jobs that the hubs have, and returns how many were of this type.
  template <class Operation>
  std::size_t take_jobs() {
    std::size_t count = 0;
    for (const char* hub : kHubs) {
      while (const auto job = at(hub).kv().server()->poll_job()) {
        count += std::holds_alternative<Operation>(job->operation);
        execute(*machines_.at(hub), *job);
      }
    }
    return count;
  }
  void execute(TestNode& origin, const KvJob& job) {
    auto [responses, feed] = store_.execute(std::span(&job.operation, 1));
    for (const char* hub : kHubs) at(hub).kv().server()->handle_feed(job.store, *feed);
    std::ranges::copy(feed->changes.entries, std::back_inserter(applied_));
    origin.node->kv().server()->handle_result(job.ticket, faults_.chance(fault_rate_)
                                                              ? kv::failure(kv::Status::kUnknown)
                                                              : responses.front());
  }
  void collect_results() {
    for (const auto& [name, machine] : machines_) {
      for (const Event& event : std::exchange(machine->events, {})) {
        const auto* done = std::get_if<KvCompleted>(&event);
        if (!done) continue;
        auto& result = history_.at(done->call).result;
        ASSERT_FALSE(result);
        if (done->response) {
          result = *kv::parse_response(*done->response);
        } else {
          result = Fail(done->response.error());
        }
      }
    }
  }
  void allow(std::string_view service) {
    acl::Rules rules = only_from("alice");
    rules[0].what = {*acl::Service::parse(service)};
    ASSERT_TRUE(admin().apply_policy(now(), {.rules = rules}, 0s));
    run_for(1s);
  }

  kv::MemoryStorage storage_;
  kv::Store store_{storage_, 2, 60};
  Rng faults_ = Rng::from_seed(0);
  double fault_rate_ = 0;
  std::multimap<Instant, std::pair<Machine, KvJob>> jobs_;
  std::deque<Call> history_;
  kv::Entries applied_;
};

TEST_P(SharedKv, EveryResultIsTrueUnderRandomFaults) {
  faults_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  fault_rate_ = 0.15;
  for (int step = 0; step < 400; ++step) {
    const char* client = faults_.chance(0.5) ? "alice" : "admin";
    const char* hub = kHubs[faults_.index(kHubs.size())];
    if (faults_.chance(0.02)) restart(hub);
    if (faults_.chance(0.05)) cut(client, hub);
    if (faults_.chance(0.03)) cuts_.clear();
    const std::string key = std::to_string(faults_.below(2));
    const ByteVector value = records::encode(step);
    const kv::Operation choices[] = {kv::Get{key}, kv::Write{key}, kv::Write{key, value},
                                     kv::Write{key, value, 0}};
    begin(client, {choices[faults_.index(std::size(choices))], faults_.between(0s, 10s)});
    run_for(100ms);
  }
  run_for(30s);

  std::map<std::string_view, int> outcomes;
  for (const Call& call : history_) {
    ASSERT_TRUE(call.result);
    const auto& result = *call.result;
    if (result) {
      EXPECT_GE(result->revision, call.started_at);
    }
    const auto* write = std::get_if<kv::Write>(&call.operation);
    if (!write || !write->value) continue;
    ++outcomes[result ? "ok" : code_name(result.error().code)];
    const auto times = std::ranges::count(applied_, *write->value, &kv::Entry::value);
    if (result) {
      ASSERT_EQ(times, 1);
      EXPECT_EQ(std::ranges::find(applied_, *write->value, &kv::Entry::value)->revision,
                result->revision);
    } else {
      EXPECT_LE(times, result.error().code == Errc::kOutcomeUnknown ? 1 : 0) << result.error().text;
    }
  }
  for (const char* outcome : {"ok", "E_CONFLICT", "E_OUTCOME_UNKNOWN"})
    EXPECT_GT(outcomes[outcome], 0) << outcome;
}
INSTANTIATE_TEST_SUITE_P(Seeds, SharedKv, ::testing::Range(0, sweep_size(2, 8)));

TEST_F(SharedKv, AccessRulesCoverEveryOperation) {
  const kv::Write write{"db/a", ByteVector()};
  allow("kv/db/a");
  EXPECT_EQ(error_of("alice", write), std::nullopt);
  EXPECT_EQ(error_of("alice", kv::Get{"db/a"}), std::nullopt);
  EXPECT_EQ(error_of("alice", kv::Scan{"db/a"}), Errc::kDenied);
  EXPECT_EQ(error_of("hub", kv::Get{"db/a"}), Errc::kDenied);
  allow("kv-read/db/*");
  EXPECT_EQ(error_of("alice", write), Errc::kDenied);
  EXPECT_EQ(error_of("alice", kv::Scan{"db/"}), std::nullopt);
  EXPECT_EQ(error_of("alice", kv::Scan{"db"}), Errc::kDenied);
  EXPECT_EQ(error_of("alice", kv::Changes{""}), Errc::kDenied);
  for (const kv::Operation& operation : {kv::Operation(kv::Dump()), {kv::Stop()}, {kv::Load()}}) {
    EXPECT_EQ(error_of("alice", operation), Errc::kDenied);
    EXPECT_EQ(error_of("admin", operation), Errc::kUnavailable) << "no move is announced";
  }
}

TEST_F(SharedKv, ResettingAFencingTokenNeedsTheSignatureOfTheSendersAdminKey) {
  ASSERT_EQ(error_of("alice", kv::Write{"a", ByteVector(), {}, UINT64_MAX}), std::nullopt);
  kv::ResetFence reset{"a", 0, store_.execute(kv::Probe()).revision};
  EXPECT_EQ(error_of("admin", reset), Errc::kDenied);
  reset.signature = at("admin").admin_signer().sign_bytes(reset.signing_input());
  EXPECT_EQ(error_of("alice", reset), Errc::kDenied);
  EXPECT_EQ(error_of("alice", kv::Write{"a", ByteVector(), {}, 1}), Errc::kFenced);
  EXPECT_EQ(error_of("admin", reset), std::nullopt);
  EXPECT_EQ(error_of("alice", kv::Write{"a", ByteVector(), {}, 1}), std::nullopt);
}

TEST_F(SharedKv, AWaitingWatchLosesAccessWithItsRule) {
  const Call& poll = begin("alice", {kv::Changes{"db/", store_.execute(kv::Probe()).revision}});
  run_for(1s);
  allow("kv/db/a");
  EXPECT_EQ(error_of("alice", kv::Write{"db/a", ByteVector()}), std::nullopt);
  run_for(1s);
  ASSERT_TRUE(poll.result && !*poll.result);
  EXPECT_EQ(poll.result->error().code, Errc::kDenied);
}

TEST_F(SharedKv, ALiveHubGetsARequestOnlyOnce) {
  ASSERT_EQ(error_of("alice", kv::Write{"a", ByteVector()}), std::nullopt);
  const Call& write = begin("alice", {kv::Write{"a", ByteVector()}, 20s});
  wait(15s);  // the backend hangs
  EXPECT_EQ(take_jobs<kv::Write>(), 1u);
  run_for(1s);
  EXPECT_TRUE(write.result && *write.result);
}

TEST_F(SharedKv, ASilentHubIsReplacedBeforeItCountsAsOffline) {
  for (const char* hub : kHubs) {
    cut("alice", hub);
    const Call& read = begin("alice", {kv::Get{"a"}, 3500ms});
    run_for(3500ms);
    EXPECT_TRUE(read.result && *read.result) << hub;
    cuts_.clear();
    run_for(10s);
  }
}

TEST_F(SharedKv, AHubTakesABoundedNumberOfRequestsAndRejectsNone) {
  for (int i = 0; i < 500; ++i)
    begin("alice", {.operation = kv::Get{"a"}, .timeout = 10s, .hub = id_of("hub")});
  wait(2s);
  EXPECT_EQ(take_jobs<kv::Get>(), 64u);
  run_for(1s);
  for (const Call& call : history_) ASSERT_TRUE(call.result && *call.result);
}

TEST_F(SharedKv, RejectedCallsDoNotExtendEachOthersDeadlines) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  const kv::StoreAddress unknown{.generation = 77};
  for (int i = 0; i < 20; ++i)
    begin("alice", {.operation = kv::Changes{"db/"}, .store = unknown, .hub = id_of("hub")});
  begin("alice",
        {.operation = kv::Scan{"db/"}, .timeout = 2s, .store = unknown, .hub = id_of("hub")});
  run_for(10s);
  for (const Call& call : history_) {
    ASSERT_TRUE(call.result && !*call.result);
    EXPECT_EQ(call.result->error().code, Errc::kUnavailable);
  }
}

TEST_F(SharedKv, WorksThroughAHubWhoseRelayIsOff) {
  for (const char* hub : kHubs) at(hub).change_settings({.relay_rate = relay::kSignalingOnly});
  cut("alice", "hub-b");
  run_for(40s);
  const Session* session = at("alice").sessions().find(id_of("hub-b"));
  ASSERT_TRUE(session && at("alice").sessions().is_signaling_only(*session));
  for (const kv::Operation& operation :
       {kv::Operation(kv::Write{"a", ByteVector(10'000)}), {kv::Scan{""}}}) {
    const Call& call =
        begin("alice", {.operation = operation, .timeout = 5s, .hub = id_of("hub-b")});
    run_for(5s);
    EXPECT_TRUE(call.result && *call.result);
  }
}

TEST_F(SharedKv, ApplicationsDoNotSeeItsRequests) {
  at("hub").receiver().subscribe("*", KcpStreamKind::kRequests);
  begin("alice", {.operation = kv::Changes{""}, .timeout = 2s, .hub = id_of("hub")});
  begin("alice", {.operation = kv::Get{"a"}, .timeout = 2s, .hub = id_of("hub")});
  wait(1s);
  ASSERT_EQ(take_jobs<kv::Get>(), 1u);
  wait(1s);
  for (const auto& [name, machine] : machines_) {
    for (const Event& event : machine->events) {
      EXPECT_FALSE(std::holds_alternative<RequestReady>(event) ||
                   std::holds_alternative<RequestCompleted>(event) ||
                   std::holds_alternative<BatchSettled>(event));
    }
  }
}

TEST_F(SharedKv, AWatchLetsItsNodeBecomeIdle) {
  for (int polls = 0; polls < 4; ++polls) {
    const Call& poll = begin("alice", {kv::Changes{"db/", store_.execute(kv::Probe()).revision}});
    while (!poll.result) run_for(1s);
    ASSERT_TRUE(*poll.result);
  }
  EXPECT_TRUE(at("alice").idle().is_idle());
}

TEST_F(SharedKv, RetiringRefusesToStrandTheStoreButRevokingDoesNot) {
  const auto plan = admin().plan_store_move(now(), "hub-b").value();
  const auto rival = admin().plan_store_move(now(), "hub-c").value();
  ASSERT_TRUE(admin().stop_store(now(), rival));
  ASSERT_TRUE(admin().stop_store(now(), plan));
  EXPECT_FALSE(admin().start_store(now(), rival));
  ASSERT_TRUE(admin().start_store(now(), plan));
  EXPECT_EQ(admin().revoke(now(), "hub-b", {.is_retirement = true}).error().code, Errc::kConflict);
  EXPECT_TRUE(admin().revoke(now(), "hub-b"));
}

}  // namespace
}  // namespace ginnel::node

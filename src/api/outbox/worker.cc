#include "api/outbox/worker.h"

#include <format>

#include "api/outbox/attempt_call.h"
#include "base/peer_spec.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::api {
namespace {

// Limits how long a suspend of the host or a step of the wall clock goes unnoticed.
constexpr Nanoseconds kWorkerSleepMax = 5s;
// A backlog is logged at this age, and whenever that has doubled.
constexpr Nanoseconds kBacklogWarningAge = 5min;

}  // namespace

// Passes the outcome of an expiry report on, once the handler and its Delivery objects are done.
struct OutboxWorker::Report final : Delivery::Batch {
  Report(std::shared_ptr<OutboxWorker> owner, Sequence number)
      : worker(std::move(owner)), sequence(number) {}
  ~Report() {
    if (worker->executor_->is_forked()) return;
    const std::lock_guard lock(worker->mutex_);
    worker->feedback_.reports.emplace_back(sequence, !failed);
    worker->has_input_.notify_one();
  }
  void settle(std::uint32_t, Delivery::Outcome outcome, std::string_view) override {
    if (outcome != Delivery::Outcome::kCompleted) failed = true;
  }

  const std::shared_ptr<OutboxWorker> worker;
  const Sequence sequence;
  std::atomic<bool> failed{false};
};

OutboxWorker::OutboxWorker(Backend& backend, const OutboxOptions& options)
    : executor_(backend.executor()),
      has_external_loop_(executor_->fd() >= 0),
      client_(backend.client()),
      options_{.bytes_max = options.max_bytes,
               .reports_expiry = options.on_expired != nullptr,
               .deliveries_max = options.max_deliveries},
      on_expired_(Listener<Expired>::make(executor_, options.on_expired)) {}

void OutboxWorker::start(std::unique_ptr<outbox::Storage> storage, Rng rng) {
  next_sequence_ = outbox::first_sequence(storage->recovered(), rng);
  auto scheduler = std::make_unique<outbox::Scheduler>(io::now(), io::wall(), *storage, options_,
                                                       std::move(rng));
  publish(*storage, *scheduler, next_sequence_);
  thread_ = io::thread_without_signals([self = shared_from_this(), owned = std::move(storage),
                                        owned_scheduler = std::move(scheduler)]() mutable {
    self->run(*owned, *owned_scheduler);
    owned.reset();
    self->finish();
  });
}

// --- Application threads

void OutboxWorker::submit(std::string_view peer, std::string_view channel, ConstBytes data,
                          const OutboxSendOptions& options, Done done) {
  const auto& ttl = options.ttl;
  const std::string& id = options.id;
  if (executor_->is_forked()) return done(Fail(outbox_closed_error()));
  if (auto error = check_message(peer, channel, data.size())) return done(Fail(*std::move(error)));
  if (peer.empty()) return done(Fail(Error{Errc::kUsage, "the peer name is empty", ""}));
  if (id.size() > wire::kDurableIdBytesMax || wire::has_control_character(id)) {
    return done(Fail(Error{Errc::kUsage, "a message id must be at most 64 bytes",
                           "control characters are not allowed"}));
  }
  if (ttl && *ttl <= 0ns) return done(Fail(Error{Errc::kUsage, "a TTL must be positive", ""}));
  if (ttl && !options_.reports_expiry) {
    return done(Fail(Error{Errc::kUsage, "a message with a TTL needs an expiry handler",
                           "set on_expired when opening the outbox"}));
  }
  auto headers = to_header_block(options.headers, data.size());
  if (!headers) return done(Fail(headers.error()));
  outbox::Entry entry{.to = {std::string(peer), std::string(channel)},
                      .data = to_vector(data),
                      .id = id,
                      .headers = *std::move(headers)};
  std::unique_lock lock(mutex_);
  has_space_.wait(lock, [this] { return queued_bytes_ < kQueuedBytesMax; });
  if (is_closed_) {
    lock.unlock();
    return done(Fail(outbox_closed_error()));
  }
  entry.sequence = next_sequence_++;
  queued_bytes_ += entry.cost();
  queue_.emplace_back(outbox::Submission{std::move(entry), ttl}, std::move(done));
  lock.unlock();
  has_input_.notify_one();
}

bool OutboxWorker::post(Task task) {
  if (executor_->is_forked()) return false;
  const std::lock_guard lock(mutex_);
  if (is_closed_) return false;
  tasks_.push_back(std::move(task));
  has_input_.notify_one();
  return true;
}

void OutboxWorker::flush(Nanoseconds timeout, ResultCallback<void> done, const CancelToken& token) {
  if (executor_->is_forked()) return done(Fail(outbox_closed_error()));
  std::unique_lock lock(mutex_);
  const Sequence end = next_sequence_;
  const std::uint64_t known = flushed_dead_letters_;
  lock.unlock();
  executor_->retry(timeout, token,
                   [self = shared_from_this(), end, known, done = std::move(done)](bool is_last) {
                     const auto result = self->flush_result(end, known);
                     if (!is_last && !result && result.error().code == Errc::kTimeout) return false;
                     done(result);
                     return true;
                   });
}

Result<void, Error> OutboxWorker::flush_result(Sequence end, std::uint64_t known) {
  const std::lock_guard lock(mutex_);
  if (failure_) return Fail(*failure_);
  if (is_closed_) return Fail(outbox_closed_error());
  if (oldest_ < end)
    return Fail(Error{Errc::kTimeout, describe_backlog(), "they stay stored and are retried"});
  if (abandoned_.count == known) return {};
  if (abandoned_.newest < end) flushed_dead_letters_ = abandoned_.count;  // else the next fails too
  return Fail(Error{Errc::kReplyFailed,
                    std::format("new dead letters: {}; the last ended with {}",
                                abandoned_.count - known, abandoned_.last_reason),
                    "they stay stored; list them, and retry or remove them"});
}

std::string OutboxWorker::describe_backlog() const {
  const Instant now = io::now();
  return std::format("messages remain in the outbox, the oldest for {} s{}",
                     (now - oldest_stored_at_.value_or(now)) / 1s,
                     last_error_ ? ": " + last_error_->text : "");
}

outbox::Age OutboxWorker::oldest_age() {
  if (executor_->is_forked()) return {};
  const std::lock_guard lock(mutex_);
  if (!oldest_stored_at_) return {};
  return std::max(std::chrono::floor<outbox::Age>(io::now() - *oldest_stored_at_), 0ms);
}

std::optional<Error> OutboxWorker::last_error() {
  if (executor_->is_forked()) return outbox_closed_error();
  const std::lock_guard lock(mutex_);
  return failure_ ? failure_ : last_error_;
}

void OutboxWorker::stop(ResultCallback<void> done) {
  if (executor_->is_forked()) return done({});
  on_expired_->close();
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  has_input_.notify_one();
  if (!has_stopped_) return on_stopped_.push_back(std::move(done));
  lock.unlock();
  done({});
}

void OutboxWorker::close() {
  if (executor_->is_forked()) return;
  stop([](const auto&) {});
  const std::lock_guard lock(thread_mutex_);
  if (thread_.joinable()) thread_.join();
}

// --- Worker thread

void OutboxWorker::run(outbox::Storage& storage, outbox::Scheduler& scheduler) {
  for (bool is_last = false; !is_last;) {
    Input input = wait_for_input(scheduler.next_timeout());
    is_last = input.is_last;
    const Instant now = io::now();
    for (const Sequence sequence : input.feedback.accepted) scheduler.handle_accepted(sequence);
    for (const auto& [sequence, result] : input.feedback.results)
      scheduler.handle_result(now, sequence, result);
    for (const auto& [sequence, was_handled] : input.feedback.reports)
      scheduler.handle_report(now, sequence, was_handled);
    if (!is_last) hand_out(scheduler);  // the network works during the commit

    std::vector<outbox::SendResult> results;
    if (!input.submissions.empty() || is_last)
      results = scheduler.commit(io::now(), io::wall(), std::move(input.submissions));
    scheduler.handle_timeout(io::now(), io::wall());
    std::vector<Executor::Task> completions;
    for (const Task& task : input.tasks) completions.push_back(task(scheduler, storage));
    publish(storage, scheduler, input.next_sequence);
    for (const Executor::Task& complete : completions) complete();
    for (std::size_t i = 0; i < results.size(); ++i) input.callbacks[i](std::move(results[i]));
    executor_->recheck();
    if (has_external_loop_) executor_->post([] {});  // an external loop waits in epoll
  }
}

void OutboxWorker::finish() {
  executor_->post([self = shared_from_this()] { self->cancel_jobs(); });
  std::unique_lock lock(mutex_);
  has_stopped_ = true;
  const auto callbacks = std::exchange(on_stopped_, {});
  lock.unlock();
  for (const auto& done : callbacks) done({});
  if (has_external_loop_) executor_->post([] {});
}

// Takes no more than a burst can carry, so that a fast producer does not starve delivery.
OutboxWorker::Input OutboxWorker::wait_for_input(std::optional<Instant> deadline) {
  const Nanoseconds sleep =
      deadline ? std::min(*deadline - io::now(), kWorkerSleepMax) : kWorkerSleepMax;
  std::unique_lock lock(mutex_);
  has_input_.wait_for(lock, std::max(sleep, 0ns), [this] {
    return is_closed_ || !queue_.empty() || !tasks_.empty() || !feedback_.results.empty() ||
           !feedback_.reports.empty() || !feedback_.accepted.empty();
  });
  Input input{.feedback = std::exchange(feedback_, {}),
              .tasks = std::exchange(tasks_, {}),
              .is_last = is_closed_ && queue_.empty()};
  std::size_t bytes = 0;
  while (!queue_.empty() && input.submissions.size() < outbox::kBurstMessagesMax &&
         bytes < outbox::kBurstBytes) {
    auto& [submission, done] = queue_.front();
    bytes += submission.entry.cost();
    input.submissions.push_back(std::move(submission));
    input.callbacks.push_back(std::move(done));
    queue_.pop_front();
  }
  queued_bytes_ -= bytes;
  input.next_sequence = next_sequence_ - std::ssize(queue_);
  has_space_.notify_all();
  return input;
}

void OutboxWorker::hand_out(outbox::Scheduler& scheduler) {
  const Instant now = io::now();
  for (auto burst = scheduler.poll_burst(now); !burst.empty(); burst = scheduler.poll_burst(now))
    executor_->post([self = shared_from_this(), attempts = std::move(burst)]() mutable {
      self->transmit(attempts);
    });
  for (outbox::Expiry& expiry : scheduler.poll_expired(now))
    executor_->dispatch(
        this, [self = shared_from_this(), event = std::move(expiry)] { self->report(event); });
}

void OutboxWorker::publish(const outbox::Storage& storage, const outbox::Scheduler& scheduler,
                           Sequence next_sequence) {
  const std::lock_guard lock(mutex_);
  pending_ = storage.usage().messages;
  oldest_ = storage.usage().oldest.value_or(next_sequence);
  oldest_stored_at_ = scheduler.oldest_stored_at();
  last_error_ = scheduler.last_error();
  abandoned_ = scheduler.abandoned();
  const auto warn = [this](const std::string& text) {
    executor_->post([executor = executor_, text] { executor->warn(text); });
  };
  const std::size_t dead_letters = storage.usage().dead_letters;
  if (std::exchange(dead_letters_, dead_letters) < dead_letters)
    warn("dead letters in the outbox: " + std::to_string(dead_letters));
  if (dead_letters == 0) flushed_dead_letters_ = abandoned_.count;
  const Nanoseconds age = oldest_stored_at_ ? io::now() - *oldest_stored_at_ : 0ns;
  if (age < kBacklogWarningAge) warned_age_ = 0ns;
  if (last_error_ && age >= std::max(kBacklogWarningAge, 2 * warned_age_)) {
    warned_age_ = age;
    warn(describe_backlog());
  }
  if (failure_ || !storage.failure()) return;
  failure_ = storage.failure();
  warn("E_FILE: the outbox has stopped: " + failure_->text);
}

// --- I/O thread

void OutboxWorker::transmit(std::vector<outbox::Attempt>& burst) {
  for (outbox::Attempt& attempt : burst) {
    const Sequence sequence = attempt.entry.sequence;
    std::function<void()> accepted;
    if (attempt.reports_acceptance)
      accepted = std::bind_front(&OutboxWorker::add_accepted, shared_from_this(), sequence);
    if (is_any_target(attempt.entry.to.peer)) job_calls_.emplace(sequence, 0);
    const std::uint64_t call = client_.start_durable(
        outbox::to_call(std::move(attempt)),
        [self = shared_from_this(), sequence](broker::Completed result) {
          self->job_calls_.erase(sequence);
          self->add_result(sequence, outbox::to_result(std::move(result)));
        },
        std::move(accepted));
    // The call may have failed at once.
    if (const auto job = job_calls_.find(sequence); job != job_calls_.end()) job->second = call;
  }
}

// If the file is opened again, the jobs that still waited in the node would be sent twice, probably
// to different consumers.
void OutboxWorker::cancel_jobs() {
  for (const auto& [sequence, call] : std::exchange(job_calls_, {})) client_.calls().cancel(call);
}

void OutboxWorker::add_accepted(Sequence sequence) {
  const std::lock_guard lock(mutex_);
  feedback_.accepted.push_back(sequence);
  has_input_.notify_one();
}

void OutboxWorker::add_result(Sequence sequence, outbox::AttemptResult result) {
  const std::lock_guard lock(mutex_);
  feedback_.results.emplace_back(sequence, std::move(result));
  // Posted, so that all results of this loop iteration share one wakeup.
  if (feedback_.results.size() == 1)
    executor_->post([self = shared_from_this()] { self->has_input_.notify_one(); });
}

// --- Handler thread

void OutboxWorker::report(const outbox::Expiry& expiry) {
  const outbox::Entry& entry = expiry.entry;
  const auto outcome = std::make_shared<Report>(shared_from_this(), entry.sequence);
  const auto defer = [&outcome] { return Delivery(outcome, 0); };
  const HandlerResult result =
      on_expired_->call({entry.id, entry.to.peer, entry.to.channel, entry.data, expiry.error, defer,
                         wire::decode_headers(entry.headers)});
  if (result != HandlerResult::kReturned) outcome->failed = true;
}

}  // namespace ginnel::api

// Runs an outbox's Scheduler and Storage on their own thread:
//
//   application -- submissions --> worker -- bursts --> I/O thread -- results --> worker
//                                         -- expired messages --> handler thread --'
//
// The worker never waits for another thread, so any of them may wait for it. Thread-safe.
#pragma once
#include <ginnel/outbox.h>

#include <condition_variable>
#include <thread>

#include "api/backend.h"
#include "api/outbox/scheduler/scheduler.h"

namespace ginnel::api {

inline Error outbox_closed_error() { return {Errc::kClosed, "the outbox was closed", ""}; }

class OutboxWorker final : public Backend::Dependent,
                           public std::enable_shared_from_this<OutboxWorker> {
 public:
  // Runs once, on the worker or the calling thread, so it must not call application code.
  using Done = std::function<void(outbox::SendResult)>;
  // Uncommitted bytes at which submit() waits for the disk.
  static constexpr std::size_t kQueuedBytesMax = std::size_t{16} << 20;

  OutboxWorker(Backend& backend, const OutboxOptions& options);
  // The thread keeps this object alive until close(). In a forked child, it is never destroyed.
  void start(std::unique_ptr<outbox::Storage> storage, Rng rng);

  void submit(std::string_view peer, std::string_view channel, ConstBytes data,
              const OutboxSendOptions& options, Done done);
  // Runs `work` on the worker thread, unless canceled first. `done` is like Done.
  template <class T>
  void call(auto work, ResultCallback<T> done, const CancelToken& token) {
    const Task task = [=](outbox::Scheduler& scheduler,
                          outbox::Storage& storage) -> Executor::Task {
      if (!token->commit()) return [] {};
      return [done, result = Result<T, Error>(work(scheduler, storage))]() mutable {
        done(std::move(result));
      };
    };
    if (!post(task)) done(Fail(outbox_closed_error()));
  }
  void flush(Nanoseconds timeout, ResultCallback<void> done, const CancelToken& token);
  std::size_t pending() const { return pending_; }
  outbox::Age oldest_age();
  std::optional<Error> last_error();
  // Calls `done`, which is like Done, once the file has been released.
  void stop(ResultCallback<void> done);
  // Like stop(), but waits for the thread.
  void close() override;
  const std::shared_ptr<Executor>& executor() const { return executor_; }

 private:
  using Sequence = outbox::Sequence;
  // Returns what to call once its effects have been published.
  using Task = std::function<Executor::Task(outbox::Scheduler&, outbox::Storage&)>;
  struct Report;
  // All are bounded by what the scheduler has handed out.
  struct Feedback {
    std::vector<Sequence> accepted;
    std::vector<std::pair<Sequence, outbox::AttemptResult>> results;
    std::vector<std::pair<Sequence, bool>> reports;
  };
  struct Input {
    Feedback feedback;
    std::vector<outbox::Submission> submissions;
    std::vector<Done> callbacks;
    std::vector<Task> tasks = {};
    Sequence next_sequence = 0;  // follows the submissions
    bool is_last = false;
  };

  bool post(Task task);
  // kTimeout while a message before `end` is stored. `known` is flushed_dead_letters_ at the start.
  Result<void, Error> flush_result(Sequence end, std::uint64_t known);
  // Needs the mutex.
  std::string describe_backlog() const;

  // --- Worker thread
  void run(outbox::Storage& storage, outbox::Scheduler& scheduler);
  void finish();
  Input wait_for_input(std::optional<Instant> deadline);
  void hand_out(outbox::Scheduler& scheduler);
  void publish(const outbox::Storage& storage, const outbox::Scheduler& scheduler,
               Sequence next_sequence);
  // --- I/O thread
  void transmit(std::vector<outbox::Attempt>& burst);
  void cancel_jobs();
  void add_accepted(Sequence sequence);
  void add_result(Sequence sequence, outbox::AttemptResult result);
  // --- Handler thread
  void report(const outbox::Expiry& expiry);

  const std::shared_ptr<Executor> executor_;
  const bool has_external_loop_;
  Client& client_;                               // used only on the I/O thread, which it outlives
  std::map<Sequence, std::uint64_t> job_calls_;  // those in flight; only on the I/O thread
  const outbox::Scheduler::Options options_;
  const std::shared_ptr<Listener<Expired>> on_expired_;
  std::atomic<std::size_t> pending_{0};
  std::mutex thread_mutex_;
  std::thread thread_;

  std::mutex mutex_;  // guards the members below
  std::condition_variable has_input_, has_space_;
  std::deque<std::pair<outbox::Submission, Done>> queue_;
  std::size_t queued_bytes_ = 0;
  std::vector<Task> tasks_;
  Feedback feedback_;
  std::size_t dead_letters_ = 0;
  Sequence next_sequence_ = 0;
  Sequence oldest_ = 0;  // all earlier messages have left the outbox
  std::optional<Instant> oldest_stored_at_;
  Nanoseconds warned_age_{};
  outbox::Scheduler::Abandoned abandoned_;
  std::uint64_t flushed_dead_letters_ = 0;  // those of abandoned_ that the application knows of
  std::optional<Error> last_error_;
  std::optional<Error> failure_;  // of the storage
  bool is_closed_ = false;
  bool has_stopped_ = false;
  std::vector<ResultCallback<void>> on_stopped_;
};

}  // namespace ginnel::api

// The state machine of an outbox: admission, retries, dead letters and expiry
// (docs/design/messaging.md).
//
// Guarantees: a committed message stays in the Storage until it is acknowledged, its expiry is
// reported, or the application removes it as a dead letter. It is delivered at least once: a crash
// between the acknowledgment and the removal repeats it. A destination that is unreachable neither
// blocks the others nor uses up its messages' deliveries.
//
// A message is *settled* once it was acknowledged or its expiry was reported, and only settled
// messages are removed. Payloads stay in the Storage until they are due.
//
// Sans-I/O apart from calls to that interface. Not thread-safe.
#pragma once
#include "api/outbox/scheduler/retry_state.h"
#include "base/job_history.h"
#include "base/timers.h"

namespace ginnel::outbox {

// Pairs of peer and channel with pending messages. A message to a further one fails with kLimit.
inline constexpr std::size_t kDestinationsMax = 4096;
// The message that reaches this size ends a burst or a group of expiry reports.
inline constexpr std::size_t kBurstBytes = std::size_t{1} << 20;
// Shared by all destinations. Beyond either budget, bursts have one message. Beyond the second, a
// message waits its turn if it costs more than kSmallMessageBytes. `@any` keeps its minimum window.
inline constexpr std::size_t kInFlightMessagesBudget = 2 * kBurstMessagesMax;
inline constexpr std::size_t kInFlightBytesBudget = std::size_t{32} << 20;
inline constexpr std::size_t kSmallMessageBytes = 4096;
// Settled messages and failures that could not be written yet. At the limit, sending and reporting
// pause.
inline constexpr std::size_t kSettledMax = std::size_t{1} << 18;
// Another consumer would have taken a job that only this one fails, so the job itself is at fault.
// A named peer has no such alternative, and by default no limit.
inline constexpr std::uint32_t kJobDeliveriesMax = 20;
// How long a removal waits to share a commit.
inline constexpr Nanoseconds kRemovalDelay = 10ms;
// The delay before a failed removal or expiry report is repeated.
inline constexpr Nanoseconds kRepeatDelay = 5s;

// Returns the sequence number for the first message after opening a storage.
//
// Consumers recognize a repeated message by its id and its number. An application can use an id
// again, in this outbox or another, and that message must not be mistaken for the earlier one.
// Like TCP's, the numbers therefore start at a random point, and skip ahead at each opening.
Sequence first_sequence(const Recovered& recovered, Rng& rng);

struct Submission {
  Entry entry;  // the scheduler sets `expires`, and `id` if it is empty
  std::optional<Nanoseconds> ttl = {};
};
struct Attempt {
  Entry entry;
  Nanoseconds timeout;  // the rest of its TTL
  // See wire::Durable.
  bool is_tracked = false;
  std::uint64_t label = 0;
  std::uint64_t after = 0;
  bool reports_acceptance = false;  // see Scheduler::handle_accepted()
  JobHistory history = {};          // only for `@any`
};
struct AttemptResult {
  std::optional<Error> error = {};
  bool was_delivered = false;  // a handler had the message, despite the error
  bool is_rejected = false;    // by the handler, permanently
  Id peer = {};                // the consumer, if one was chosen
};
struct Expiry {
  Entry entry;
  Error error;
};
using SendResult = Result<std::string, Error>;

class Scheduler {
 public:
  struct Options {
    std::uint64_t bytes_max = 0;
    bool reports_expiry = false;       // if not, TTLs are ignored
    std::uint32_t deliveries_max = 0;  // see OutboxOptions
  };
  // The messages that have become dead letters in this run.
  struct Abandoned {
    std::uint64_t count = 0;
    Sequence newest = 0;
    std::string last_reason;
  };

  Scheduler(Instant now, Wall wall, Storage& storage, const Options& options, Rng rng);

  // Stores the submissions and removes settled messages in one transaction. Returns each one's id.
  // Sequence numbers must increase, starting at first_sequence().
  std::vector<SendResult> commit(Instant now, Wall wall, std::vector<Submission> submissions);
  void handle_timeout(Instant now, Wall wall);
  // A consumer has credit for an attempt that asked to report it. Its result follows.
  void handle_accepted(Sequence sequence);
  // Each Attempt and each Expiry needs exactly one of these calls.
  void handle_result(Instant now, Sequence sequence, const AttemptResult& result);
  void handle_report(Instant now, Sequence sequence, bool was_handled);
  // Returns the number of dead letters with this id.
  Result<std::size_t, Error> release_dead_letters(Instant now, std::string_view id,
                                                  DeadLetterAction action);

  // Returns messages to send in order to one destination. Call it until it returns none.
  std::vector<Attempt> poll_burst(Instant now);
  std::vector<Expiry> poll_expired(Instant now);

  std::optional<Instant> next_timeout() const;
  // The latest failure to deliver or remove a message since the outbox was last empty.
  const std::optional<Error>& last_error() const { return last_error_; }
  const Abandoned& abandoned() const { return abandoned_; }
  // Returns when the oldest message was stored, which may be before this run.
  std::optional<Instant> oldest_stored_at() const;

 private:
  using Destinations = std::map<Destination, RetryState>;
  struct InFlight {
    Destinations::iterator destination;
    std::size_t cost = 0;
    std::uint32_t deliveries = 0;
    bool is_settled = false;  // its expiry was reported before this attempt ended
  };

  Age age(Instant now) const;
  ClockReading read_clock(Instant now, Wall wall) const;
  std::optional<Error> admit(const Entry& entry, std::uint64_t used_bytes);
  Result<void, Error> write(Instant now, std::span<const Entry> added);
  void remove_in_parts();
  void write_failures();
  void settle(Instant now, Sequence sequence, std::size_t cost);
  bool is_finished(Sequence sequence) const;
  Destinations::iterator find_or_add(const Destination& to);
  void schedule(Destinations::iterator destination);
  std::vector<Attempt> start_burst(Instant now, Destinations::iterator destination);
  std::uint64_t label_of(Sequence sequence) const;
  void add_to_history(Sequence sequence, const AttemptResult& result);
  Error expiry_error(const Destination& to) const;
  bool is_paused() const {
    return settled_.size() + failed_.size() >= kSettledMax || storage_.failure();
  }

  Storage& storage_;
  const Options options_;
  Rng rng_;
  const Instant opened_at_;
  const Age age_at_open_;
  ClockReading clock_;  // of the last commit

  Destinations destinations_;
  DeadlineQueue<Destination> ready_;
  DeadlineQueue<Destination> over_budget_;  // by the start of their wait; not in ready_
  std::map<Sequence, InFlight> in_flight_;
  std::size_t in_flight_bytes_ = 0;
  const std::uint64_t label_offset_ = rng_.below(UINT64_MAX / 2);  // see label_of()
  std::map<Sequence, JobHistory> histories_;  // of the jobs that are being retried

  Costs reporting_;
  ExpiryKey reported_{};  // entries up to this one have been passed to the handler
  Age next_expiry_{};     // a lower bound for the others
  Age repeat_reports_at_ = kNever;

  Costs settled_;
  FailedDeliveries failed_;  // not yet written
  std::optional<Instant> write_at_;
  std::optional<Error> last_error_;
  Abandoned abandoned_;
};

}  // namespace ginnel::outbox

#include "api/outbox/scheduler/scheduler.h"

#include "base/assert.h"
#include "base/peer_spec.h"

namespace ginnel::outbox {
namespace {

// A larger step of the wall clock is saved, so that the next run does not count it as downtime.
constexpr Age kClockStepMax = 10s;
// A longer gap between two runs means that the clock was set in between, as from 1970.
constexpr Age kDowntimeMax = 24h * 365 * 5;
// Caps a wait so that adding it to the clock cannot overflow.
constexpr Age kExpiryWaitMax = 24h * 365 * 100;

// Also the largest gap between the sequence numbers of two runs.
constexpr Sequence kRandomSequenceMin = Sequence{1} << 32;

Age to_milliseconds(Wall wall) { return std::chrono::floor<Age>(Nanoseconds(wall.ns)); }

// The monotonic clock does not run between two runs of the program, so the wall clock measures that
// gap. If it has gone back, no time counts. Nor does it if the clock was unset in the last run.
Age age_after_downtime(const std::optional<ClockReading>& saved, Wall wall) {
  if (!saved) return 0ms;
  const Age downtime = to_milliseconds(wall) - saved->wall;
  return saved->age + (downtime > 0ms && downtime < kDowntimeMax ? downtime : 0ms);
}

}  // namespace

Sequence first_sequence(const Recovered& recovered, Rng& rng) {
  if (recovered.newest < kRandomSequenceMin)
    return kRandomSequenceMin + static_cast<Sequence>(rng.below(UINT64_MAX / 4));
  return recovered.newest + 1 + rng.u32();
}

Scheduler::Scheduler(Instant now, Wall wall, Storage& storage, const Options& options, Rng rng)
    : storage_(storage),
      options_(options),
      rng_(std::move(rng)),
      opened_at_(now),
      age_at_open_(age_after_downtime(storage.recovered().clock, wall)),
      clock_(storage.recovered().clock.value_or(read_clock(now, wall))) {
  for (const Destination& to : storage.recovered().destinations) schedule(find_or_add(to));
}

Age Scheduler::age(Instant now) const {
  return age_at_open_ + std::chrono::floor<Age>(now - opened_at_);
}

ClockReading Scheduler::read_clock(Instant now, Wall wall) const {
  return {age(now), to_milliseconds(wall)};
}

std::optional<Instant> Scheduler::oldest_stored_at() const {
  const Usage& usage = storage_.usage();
  if (!usage.oldest) return std::nullopt;
  return opened_at_ +
         std::clamp(usage.oldest_stored_at - age_at_open_, -kExpiryWaitMax, kExpiryWaitMax);
}

// --- Commits

std::vector<SendResult> Scheduler::commit(Instant now, Wall wall,
                                          std::vector<Submission> submissions) {
  if (destinations_.size() + submissions.size() > kDestinationsMax)
    std::erase_if(destinations_, [](const auto& item) { return item.second.is_idle(); });
  std::vector<SendResult> results;
  std::vector<Entry> added;
  std::uint64_t used_bytes = storage_.usage().bytes;
  for (auto& [entry, ttl] : submissions) {
    if (auto error = admit(entry, used_bytes)) {
      results.emplace_back(Fail(*std::move(error)));
      continue;
    }
    // A counter would repeat after the file was deleted or restored from a backup.
    if (entry.id.empty()) entry.id = to_hex(bytes_of(rng_.array<16>()));
    if (ttl) entry.expires = age(now) + std::max(std::chrono::floor<Age>(*ttl), 1ms);
    next_expiry_ = std::min(next_expiry_, entry.expires);
    used_bytes += entry.cost();
    results.emplace_back(entry.id);
    added.push_back(std::move(entry));
  }
  if (added.empty() && !submissions.empty()) return results;
  clock_ = read_clock(now, wall);
  if (const auto written = write(now, added); !written)
    std::ranges::fill(results, SendResult(Fail(written.error())));
  return results;
}

std::optional<Error> Scheduler::admit(const Entry& entry, std::uint64_t used_bytes) {
  if (used_bytes + entry.cost() > options_.bytes_max) {
    return Error{Errc::kLimit,
                 "the outbox is full (limit " + std::to_string(options_.bytes_max) + " bytes)",
                 "wait for messages to be delivered, remove dead letters, or raise max_bytes"};
  }
  if (destinations_.size() >= kDestinationsMax && !destinations_.contains(entry.to)) {
    return Error{Errc::kLimit, "the outbox has messages for 4096 pairs of peer and channel",
                 "wait for messages to be delivered"};
  }
  const auto destination = find_or_add(entry.to);
  destination->second.handle_added();
  schedule(destination);
  return std::nullopt;
}

Result<void, Error> Scheduler::write(Instant now, std::span<const Entry> added) {
  auto written = storage_.commit(added, settled_, clock_);
  if (written) settled_.clear();
  // The commit has failed, perhaps on a full disk. Removals free space, so do those alone, and then
  // try the new messages again.
  if (!settled_.empty()) {
    remove_in_parts();
    if (!added.empty()) written = storage_.commit(added, {}, clock_);
  }
  // Separately, since this may need disk space, which removals must not wait for.
  write_failures();
  write_at_.reset();
  if (!settled_.empty() || !failed_.empty()) write_at_ = now + kRepeatDelay;
  if (storage_.usage().messages == 0) last_error_.reset();
  return written;
}

void Scheduler::write_failures() {
  if (failed_.empty() || !storage_.record_failures(failed_)) return;
  for (auto& [sequence, failure] : std::exchange(failed_, {})) {
    if (failure.reason.empty()) continue;
    abandoned_ = {abandoned_.count + 1, std::max(abandoned_.newest, sequence),
                  std::move(failure.reason)};
  }
}

// On a full disk, only a transaction that fits the storage's reserve succeeds.
void Scheduler::remove_in_parts() {
  for (auto count = std::ssize(settled_); count > 0;
       count = std::min(count, std::ssize(settled_))) {
    const auto end = std::next(settled_.begin(), count);
    if (const auto removed = storage_.commit({}, Costs(settled_.begin(), end), clock_)) {
      settled_.erase(settled_.begin(), end);
    } else {
      last_error_ = removed.error();
      count /= 2;
    }
  }
}

void Scheduler::settle(Instant now, Sequence sequence, std::size_t cost) {
  settled_.emplace(sequence, cost);
  histories_.erase(sequence);
  if (const auto attempt = in_flight_.find(sequence); attempt != in_flight_.end())
    attempt->second.is_settled = true;
  if (!write_at_) write_at_ = now + kRemovalDelay;
}

// Returns true if the message is settled or a dead letter, although the storage may still list it.
bool Scheduler::is_finished(Sequence sequence) const {
  const auto failed = failed_.find(sequence);
  return settled_.contains(sequence) || (failed != failed_.end() && !failed->second.reason.empty());
}

void Scheduler::handle_timeout(Instant now, Wall wall) {
  const ClockReading clock = read_clock(now, wall);
  const Age step = (clock.wall - clock_.wall) - (clock.age - clock_.age);
  if ((write_at_ && *write_at_ <= now) || std::chrono::abs(step) > kClockStepMax)
    commit(now, wall, {});
}

std::optional<Instant> Scheduler::next_timeout() const {
  if (storage_.failure()) return std::nullopt;
  if (is_paused()) return write_at_;
  const auto next = earlier(write_at_, ready_.next());
  const Age report_at = std::min(next_expiry_, repeat_reports_at_);
  if (!options_.reports_expiry || !reporting_.empty() || report_at == kNever) return next;
  return earlier(next, opened_at_ + std::clamp(report_at - age_at_open_, 0ms, kExpiryWaitMax));
}

// --- Sending

Scheduler::Destinations::iterator Scheduler::find_or_add(const Destination& to) {
  return destinations_.try_emplace(to, !is_any_target(to.peer)).first;
}

void Scheduler::schedule(Destinations::iterator destination) {
  const auto& [to, retry] = *destination;
  const auto at = retry.next_timeout();
  if (at && at != ready_.deadline(to) && !over_budget_.deadline(to)) ready_.set(to, *at);
}

std::vector<Attempt> Scheduler::poll_burst(Instant now) {
  while (!is_paused()) {
    auto to =
        in_flight_bytes_ < kInFlightBytesBudget ? over_budget_.take_expired(now) : std::nullopt;
    if (!to) to = ready_.take_expired(now);
    if (!to) break;
    if (auto burst = start_burst(now, destinations_.find(*to)); !burst.empty()) return burst;
  }
  return {};
}

std::vector<Attempt> Scheduler::start_burst(Instant now, Destinations::iterator destination) {
  RetryState& retry = destination->second;
  // A result may have closed the window or started a backoff since this was scheduled.
  if (const auto at = retry.next_timeout(); !at || *at > now) {
    schedule(destination);
    return {};
  }
  const RetryState::Range range = retry.select_range(
      now, {kInFlightMessagesBudget - std::min(in_flight_.size(), kInFlightMessagesBudget),
            kInFlightBytesBudget - std::min(in_flight_bytes_, kInFlightBytesBudget)});
  if (range.messages == 0) {  // its share has shrunk; a result schedules it again
    schedule(destination);
    return {};
  }
  const std::size_t bytes_max = in_flight_bytes_ + std::min(range.bytes, kBurstBytes);
  const Age time = options_.reports_expiry ? age(now) : Age::min();

  std::vector<Attempt> burst;
  Costs sent;
  bool is_over_budget = false;
  storage_.scan(destination->first, range.after, time, [&](Entry entry) {
    if (entry.sequence > range.last) return false;
    if (is_finished(entry.sequence) || in_flight_.contains(entry.sequence)) return true;
    is_over_budget = in_flight_bytes_ >= kInFlightBytesBudget && entry.cost() > kSmallMessageBytes;
    if (is_over_budget) return false;
    if (failed_.contains(entry.sequence)) entry.deliveries = failed_.at(entry.sequence).deliveries;
    const Age timeout =
        options_.reports_expiry ? std::min(entry.expires - time, kExpiryWaitMax) : kExpiryWaitMax;
    in_flight_.emplace(entry.sequence, InFlight{destination, entry.cost(), entry.deliveries});
    in_flight_bytes_ += entry.cost();
    sent.emplace(entry.sequence, entry.cost());
    const bool is_tracked = retry.should_track(entry.sequence, burst.size());
    const Sequence sequence = entry.sequence;
    Attempt attempt{std::move(entry), timeout, is_tracked, label_of(sequence)};
    if (retry.is_ordered()) {
      attempt.after = retry.exchange_label(attempt.label);
    } else if (const auto history = histories_.find(sequence); history != histories_.end()) {
      attempt.history = history->second;
    } else if (sequence <= storage_.recovered().newest && retry.count_recovered()) {
      attempt.history = histories_[sequence] = {.may_be_held = true};
    }
    burst.push_back(std::move(attempt));
    return burst.size() < range.messages && in_flight_bytes_ < bytes_max;
  });

  if (!burst.empty()) {
    retry.handle_sent(now, sent);
    burst.back().reports_acceptance = retry.awaits_acceptance_of_newest();
  } else if (is_over_budget) {
    over_budget_.set(destination->first, now);
  } else {
    retry.handle_range_empty(now);
  }
  schedule(destination);
  return burst;
}

// State from 0.4: each of its outboxes counts from 1, so those numbers identify a message only
// within this run.
std::uint64_t Scheduler::label_of(Sequence sequence) const {
  return static_cast<std::uint64_t>(sequence) + (sequence < kRandomSequenceMin ? label_offset_ : 0);
}

void Scheduler::add_to_history(Sequence sequence, const AttemptResult& result) {
  JobHistory& history = histories_[sequence];
  // Only kReplyFailed shows that the consumer has ended the attempt. One that no consumer has taken
  // leaves nothing new to search for, but an earlier one may still be somewhere.
  const Errc code = result.error->code;
  if (code != Errc::kRefused && code != Errc::kNoSubscriber)
    history.may_be_held = code != Errc::kReplyFailed;
  if (!result.was_delivered) return;
  if (history.failed_by.size() == kJobFailuresMax)
    history.failed_by.erase(history.failed_by.begin());
  history.failed_by.push_back(result.peer);
}

void Scheduler::handle_accepted(Sequence sequence) {
  const auto attempt = in_flight_.find(sequence);
  if (attempt == in_flight_.end()) return;
  attempt->second.destination->second.handle_accepted(sequence);
  schedule(attempt->second.destination);
}

// Only an attempt that a handler is known to have had counts toward `deliveries_max`. Otherwise an
// outage would turn good messages into dead letters.
void Scheduler::handle_result(Instant now, Sequence sequence, const AttemptResult& result) {
  const auto attempt = in_flight_.extract(sequence);
  GINNEL_ASSERT(!attempt.empty());
  const auto [destination, cost, earlier_deliveries, was_settled] = attempt.mapped();
  const std::uint32_t deliveries = earlier_deliveries + 1;
  RetryState& retry = destination->second;
  const std::uint32_t default_max = retry.is_ordered() ? UINT32_MAX : kJobDeliveriesMax;
  const std::uint32_t deliveries_max =
      options_.deliveries_max ? options_.deliveries_max : default_max;
  in_flight_bytes_ -= cost;
  if (result.error && !retry.is_ordered() && !was_settled) add_to_history(sequence, result);
  if (!result.error) {
    settle(now, sequence, cost);
    retry.handle_finished(sequence);
  } else if (!result.was_delivered) {
    retry.handle_undelivered(now, sequence, *result.error, rng_);
  } else if (result.is_rejected || deliveries >= deliveries_max) {
    // A reason makes the message a dead letter.
    failed_[sequence] = {deliveries,
                         std::string(code_name(result.error->code)) + ": " + result.error->text};
    histories_.erase(sequence);
    retry.handle_finished(sequence);
  } else {
    failed_[sequence] = {deliveries};
    retry.handle_failed(now, sequence, *result.error, deliveries);
  }
  if (retry.last_error()) last_error_ = retry.last_error();
  if (!write_at_ && !failed_.empty()) write_at_ = now + kRemovalDelay;
  schedule(destination);
}

// A retried message regains its position.
Result<std::size_t, Error> Scheduler::release_dead_letters(Instant now, std::string_view id,
                                                           DeadLetterAction action) {
  const auto released = storage_.release_dead_letters(id, action);
  if (!released) return Fail(released.error());
  if (action == DeadLetterAction::kRemove) return released->size();
  for (const Entry& entry : *released) {
    const auto destination = find_or_add(entry.to);
    destination->second.retry(entry.sequence, now);
    schedule(destination);
  }
  return released->size();
}

// --- Expiry

std::vector<Expiry> Scheduler::poll_expired(Instant now) {
  if (!options_.reports_expiry || !reporting_.empty() || is_paused()) return {};
  const Age time = age(now);
  if (next_expiry_ > time) {
    if (repeat_reports_at_ > time) return {};
    repeat_reports_at_ = kNever;
    reported_ = {};
  }
  std::vector<Expiry> expired;
  std::size_t bytes = 0;
  next_expiry_ = kNever;
  storage_.scan_by_expiry(reported_, [&](Entry entry) {
    if (entry.expires > time || bytes >= kBurstBytes) {
      next_expiry_ = entry.expires;
      return false;
    }
    reported_ = {entry.expires, entry.sequence};
    if (is_finished(entry.sequence)) return true;
    bytes += entry.cost();
    reporting_.emplace(entry.sequence, entry.cost());
    Error error = expiry_error(entry.to);
    expired.push_back({std::move(entry), std::move(error)});
    return true;
  });
  return expired;
}

Error Scheduler::expiry_error(const Destination& to) const {
  const auto it = destinations_.find(to);
  if (it != destinations_.end() && it->second.last_error()) return *it->second.last_error();
  return {Errc::kTimeout, to.peer + " did not acknowledge the message within its TTL", ""};
}

void Scheduler::handle_report(Instant now, Sequence sequence, bool was_handled) {
  const auto report = reporting_.extract(sequence);
  GINNEL_ASSERT(!report.empty());
  if (was_handled) return settle(now, sequence, report.mapped());
  repeat_reports_at_ = std::min(repeat_reports_at_, age(now + kRepeatDelay));
}

}  // namespace ginnel::outbox

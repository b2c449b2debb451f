// An outbox for virtual time. The real one has a thread, a clock and a file, so this drives the
// same Scheduler on the node's thread, with a storage in memory.
#pragma once
#include <ginnel/outbox.h>

#include "api/backend.h"
#include "api/outbox/attempt_call.h"

namespace ginnel::outbox {

// Outlives an InlineOutbox, as a file does. Dead letters cannot be released.
class MemoryStorage final : public Storage {
 public:
  void reopen() {
    recovered_ = {.clock = clock_};
    for (const auto& [sequence, entry] : entries_) {
      recovered_.destinations.insert(entry.to);
      recovered_.newest = sequence;
    }
  }
  Result<void, Error> commit(std::span<const Entry> added, const Costs& removed,
                             const ClockReading& clock) override {
    for (const Entry& entry : added) entries_.emplace(entry.sequence, entry);
    for (const auto& [sequence, cost] : removed) entries_.erase(sequence);
    usage_.messages = entries_.size();
    clock_ = clock;
    return {};
  }
  Result<void, Error> record_failures(const FailedDeliveries& failed) override {
    for (const auto& [sequence, state] : failed) {
      if (entries_.contains(sequence)) entries_.at(sequence).deliveries = state.deliveries;
      if (!state.reason.empty()) usage_.dead_letters += entries_.erase(sequence);
    }
    usage_.messages = entries_.size();
    return {};
  }
  Result<std::vector<Entry>, Error> release_dead_letters(std::string_view,
                                                         DeadLetterAction) override {
    return std::vector<Entry>();
  }
  void scan(const Destination& to, Sequence after, Age age, const Visitor& visit) override {
    for (auto it = entries_.upper_bound(after); it != entries_.end(); ++it) {
      if (it->second.to == to && it->second.expires > age && !visit(it->second)) return;
    }
  }
  void scan_by_expiry(ExpiryKey after, const Visitor& visit) override {
    std::set<ExpiryKey> keys;
    for (const auto& [sequence, entry] : entries_) {
      if (entry.expires != kNever) keys.emplace(entry.expires, sequence);
    }
    for (auto it = keys.upper_bound(after); it != keys.end() && visit(entries_.at(it->second));)
      ++it;
  }
  void scan_dead_letters(const Visitor&) override {}
  const Recovered& recovered() const override { return recovered_; }
  const Usage& usage() const override { return usage_; }
  const std::optional<Error>& failure() const override { return failure_; }

 private:
  std::map<Sequence, Entry> entries_;
  std::optional<ClockReading> clock_;
  Recovered recovered_;
  Usage usage_;
  std::optional<Error> failure_;
};

// Must be owned by a shared_ptr. Call pump() at next_timeout(), which any result can change.
class InlineOutbox : public std::enable_shared_from_this<InlineOutbox> {
 public:
  struct Options {
    std::uint32_t deliveries_max = OutboxOptions().max_deliveries;
    std::function<void(const Entry&)> on_expired = {};
    std::function<void()> on_pumped = {};
  };

  // `storage` must have been reopened.
  InlineOutbox(Node& node, MemoryStorage& storage, Options options, Rng rng)
      : backend_(api::Backend::of(node)),
        options_(std::move(options)),
        next_sequence_(first_sequence(storage.recovered(), rng)),
        scheduler_(now(), wall(), storage,
                   {UINT64_MAX, options_.on_expired != nullptr, options_.deliveries_max},
                   std::move(rng)) {}

  SendResult send(Submission submission) {
    submission.entry.sequence = next_sequence_++;
    const SendResult id = scheduler_.commit(now(), wall(), {std::move(submission)}).front();
    pump();
    return id;
  }
  void pump() {
    scheduler_.handle_timeout(now(), wall());
    for (std::vector<Attempt> burst; !(burst = scheduler_.poll_burst(now())).empty();) {
      for (Attempt& attempt : burst) transmit(std::move(attempt));
    }
    for (const Expiry& expiry : scheduler_.poll_expired(now())) {
      options_.on_expired(expiry.entry);
      scheduler_.handle_report(now(), expiry.entry.sequence, true);
    }
    if (options_.on_pumped) options_.on_pumped();
  }
  std::optional<Instant> next_timeout() const { return scheduler_.next_timeout(); }

 private:
  Instant now() const { return backend_.executor()->now(); }
  Wall wall() const { return Wall{now().ns}; }
  void transmit(Attempt attempt) {
    const auto weak = weak_from_this();
    const Sequence sequence = attempt.entry.sequence;
    std::function<void()> accepted = [weak, sequence] {
      const auto self = weak.lock();
      if (!self) return;
      self->scheduler_.handle_accepted(sequence);
      self->pump();
    };
    if (!attempt.reports_acceptance) accepted = nullptr;
    backend_.client().start_durable(
        to_call(std::move(attempt)),
        [weak, sequence](broker::Completed result) {
          const auto self = weak.lock();
          if (!self) return;
          self->scheduler_.handle_result(self->now(), sequence, to_result(std::move(result)));
          self->pump();
        },
        std::move(accepted));
  }

  api::Backend& backend_;
  const Options options_;
  Sequence next_sequence_;
  Scheduler scheduler_;
};

}  // namespace ginnel::outbox

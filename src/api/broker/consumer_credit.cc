// The consumer's side of durable messages, here called jobs (docs/design/messaging.md, "Credit").
//
// 1. A job goes to a subscription with a free slot, or else waits in its program.
// 2. Each producer is granted credit for the slots that it can use.
// 3. A job that is held is reported to its producer, as long as its program answers probes.
// 4. A further attempt of a job that is held, or was handled, starts no handler.
#include <algorithm>

#include "api/broker/distributor.h"
#include "node/node.h"

namespace ginnel::broker {
namespace {

using NackCode = wire::MessageNack::Code;

// Changes of credit are collected for kGrantInterval, plus kGrantIntervalPerFlow for each flow.
constexpr Nanoseconds kGrantInterval = 5ms;
constexpr Nanoseconds kGrantIntervalPerFlow = 20us;
// A program is frozen if it has not answered a probe after this many reporting intervals.
constexpr std::uint32_t kUnansweredProbesMax = 4;
// Nothing is prefetched for such jobs anyway, and the average recovers sooner from one of an hour.
constexpr Nanoseconds kRunningTimeCounted = 30s;

// An outbox that returns to an earlier state, as in a snapshot of a virtual machine, uses its
// labels again, and the application may choose the same ids too.
bool is_same_message(const node::IncomingParcel& a, const node::IncomingParcel& b) {
  return a.durable.id == b.durable.id && a.headers == b.headers &&
         as_string_view(a.data) == as_string_view(b.data);
}

}  // namespace

// --- Delivery

// Its program is frozen, or all of its slots hold handlers that have hung.
bool Distributor::is_stuck(const Subscriber& subscriber) const {
  return clients_.at(subscriber.client).unanswered_probes > kUnansweredProbesMax ||
         subscriber.overdue_jobs >= subscriber.concurrency;
}

// Removes the consumers that are stuck or whose window is full, and the ejected ones unless there
// are no others.
void Distributor::keep_usable(Instant now, const node::Flow& flow,
                              std::vector<Subscriber*>& consumers) const {
  std::erase_if(consumers, [&](const Subscriber* consumer) {
    return is_stuck(*consumer) || !has_capacity(*consumer, flow, kCallWindowBytes);
  });
  const auto is_out = [&](const Subscriber* consumer) {
    return selector_.is_ejected(now, flow.key, consumer->serial);
  };
  if (!std::ranges::all_of(consumers, is_out)) std::erase_if(consumers, is_out);
}

// Leaves the consumers that may get the job. Returns false if it must be refused.
bool Distributor::narrow_for_job(Instant now, const node::IncomingParcel& job,
                                 std::vector<Subscriber*>& consumers) const {
  // A message to this node by name needs every consumer, so one that is stuck would hold it
  // forever. A job needs only one, and goes to the one that is expected to start it first.
  if (!job.is_to_any())
    return std::ranges::none_of(consumers, [&](const auto* each) { return is_stuck(*each); });
  std::erase_if(consumers, [&](const Subscriber* consumer) { return is_stuck(*consumer); });
  // The producer sees only this node, so it cannot keep a retry from a broken program here.
  if (const JobLedger::Record* record = ledger_.find(job))
    keep_least_failed(consumers, record->failed_by, &Subscriber::serial);
  keep_usable(now, job.flow, consumers);
  const auto wait = [](const Subscriber* consumer) {
    if (consumer->open_jobs < consumer->concurrency) return 0ns;
    const auto ahead = static_cast<std::int64_t>(consumer->open_jobs - consumer->concurrency + 1);
    return ahead * consumer->running_time.value_or(kRunningTimeCounted) / consumer->concurrency +
           1ns;
  };
  if (consumers.empty()) return false;
  const Nanoseconds shortest = wait(std::ranges::min(consumers, {}, wait));
  std::erase_if(consumers, [&](const Subscriber* consumer) { return wait(consumer) > shortest; });
  return true;
}

Distributor::OpenParcel* Distributor::find_job(const node::Flow& flow, std::uint64_t label) const {
  const auto state = job_flows_.find(flow);
  if (state == job_flows_.end()) return nullptr;
  const auto job = state->second.by_label.find(label);
  if (job == state->second.by_label.end() || !job->second->needs_ack) return nullptr;
  return job->second.get();
}

bool Distributor::has_job(const node::Flow& flow, std::uint64_t label) const {
  const JobLedger::Record* record = ledger_.find(flow, label);
  return (record && record->is_handled) || find_job(flow, label);
}

// An outbox that has restarted, or was cut off, repeats the jobs whose results it lacks. Returns
// true if the attempt has got the earlier result, has taken the place of the earlier parcel, or was
// rejected.
bool Distributor::adopt_job(Instant now, const node::IncomingParcel& attempt) {
  // A flow's deliveries are grouped by parcel ID, and so are the responses. Only a faulty producer
  // repeats an ID, and it must not make two messages share one.
  if (const auto flow = job_flows_.find(attempt.flow); flow != job_flows_.end()) {
    const auto held = flow->second.jobs.lower_bound({attempt.id, 0});
    if (held != flow->second.jobs.end() && held->first.first == attempt.id) {
      core_.receiver().reject(attempt, NackCode::kAborted);
      return true;
    }
  }
  if (const JobLedger::Record* record = ledger_.find(attempt); record && record->is_handled) {
    note_attempt(now, attempt);
    core_.receiver().acknowledge(attempt);
    return true;
  }
  OpenParcel* const open = find_job(attempt.flow, attempt.durable.label);
  if (!open || !is_same_message(open->parcel, attempt)) return false;
  node::IncomingParcel& job = open->parcel;
  auto& jobs = note_attempt(now, attempt).jobs;
  // If the producer's node still waits for the earlier parcel, that occupies its credit.
  core_.receiver().reject(job, NackCode::kAborted);
  for (auto it = jobs.lower_bound({job.id, 0}); it != jobs.end() && it->first.first == job.id;) {
    auto entry = jobs.extract(it++);
    entry.key().first = attempt.id;
    jobs.insert(std::move(entry));
  }
  job.id = attempt.id;
  job.deadline = attempt.deadline;
  // An outbox counts each attempt that fails after its handler has started. If we announced the
  // start again, repeated outages would turn one long delivery into a dead letter.
  open->is_counted = open->has_started && attempt.durable.deliveries > job.durable.deliveries;
  if (open->has_started && !open->is_counted) core_.receiver().announce(job);
  return true;
}

Distributor::JobFlow& Distributor::note_attempt(Instant now, const node::IncomingParcel& attempt) {
  JobFlow& flow = job_flows_[attempt.flow];
  flow.is_to_any = attempt.is_to_any();
  flow.is_grant_due = true;
  flow.last_used = now;
  if (!report_at_) report_at_ = now + node::kJobReportInterval;
  grant_soon(now);
  return flow;
}

void Distributor::open_job(Instant now, Subscriber& consumer,
                           const std::shared_ptr<OpenParcel>& open, std::uint64_t delivery) {
  const node::IncomingParcel& job = open->parcel;
  ++consumer.open_jobs;
  JobFlow& flow = note_attempt(now, job);
  flow.jobs.emplace(std::pair(job.id, delivery), consumer.client);
  if (job.durable.label != 0) flow.by_label[job.durable.label] = open;
}

void Distributor::close_job(Instant now, ClientId client, const OpenDelivery& delivery,
                            const Settle& command) {
  const node::IncomingParcel& job = delivery.open->parcel;
  if (delivery.open->is_recalled) job_flows_[job.flow].is_grant_due = true;
  forget_job(now, client, command.delivery, job);
  auto& subscribers = clients_.at(client).subscribers;
  const auto it = subscribers.find(delivery.subscription);
  if (it == subscribers.end() || it->second.open_jobs == 0) return;
  Subscriber& consumer = it->second;
  --consumer.open_jobs;
  if (command.outcome == Settle::Outcome::kFailed && !delivery.is_overdue)
    ledger_.record_failure(job, consumer.serial);
  if (delivery.is_overdue) --consumer.overdue_jobs;
  // A recalled job has waited behind a long one, so the average no longer predicts anything.
  if (delivery.open->is_recalled && command.outcome == Settle::Outcome::kDeclined)
    consumer.running_time.reset();
  if (command.outcome < Settle::Outcome::kHandled) return;
  const Nanoseconds time = std::clamp(command.running_time, 0ns, kRunningTimeCounted);
  consumer.running_time = (3 * consumer.running_time.value_or(time) + time) / 4;
}

void Distributor::forget_job(Instant now, ClientId client, std::uint64_t delivery,
                             const node::IncomingParcel& job) {
  job_deadlines_.stop({client, delivery});
  if (const auto flow = job_flows_.find(job.flow); flow != job_flows_.end()) {
    JobFlow& state = flow->second;
    state.jobs.erase({job.id, delivery});
    state.last_used = now;
    // A message to this node by name has a delivery for each consumer.
    const auto other = state.jobs.lower_bound({job.id, 0});
    const bool is_last = other == state.jobs.end() || other->first.first != job.id;
    const auto labeled = state.by_label.find(job.durable.label);
    if (is_last && labeled != state.by_label.end() && &labeled->second->parcel == &job)
      state.by_label.erase(labeled);
  }
  grant_soon(now);
}

// Fails the attempt, although its handler may still be running. Its slot stays occupied until the
// program settles it.
void Distributor::abandon_job(Instant now, ClientId client, std::uint64_t delivery, NackCode code) {
  const OpenDelivery& held = clients_.at(client).deliveries.at(delivery);
  OpenParcel& open = *held.open;
  forget_job(now, client, delivery, open.parcel);
  if (!std::exchange(open.needs_ack, false)) return;
  // The outbox counts a delivery only if it knows that the handler has started.
  if (open.has_started) core_.receiver().announce(open.parcel);
  core_.receiver().reject(open.parcel, code);
  if (!open.has_started)
    notify_(client, Recall{held.subscription, open.parcel.flow.peer, delivery});
}

void Distributor::time_out_job(Instant now, ClientId client, std::uint64_t delivery) {
  abandon_job(now, client, delivery, NackCode::kTimedOut);
  Client& state = clients_.at(client);
  OpenDelivery& overdue = state.deliveries.at(delivery);
  const auto consumer = state.subscribers.find(overdue.subscription);
  if (consumer == state.subscribers.end()) return;
  overdue.is_overdue = true;
  ledger_.record_failure(overdue.open->parcel, consumer->second.serial);
  if (++consumer->second.overdue_jobs < consumer->second.concurrency) return;
  // The jobs that are queued behind the hung handlers would never start, and so never time out.
  for (const auto& [number, held] : state.deliveries) {
    if (held.subscription != overdue.subscription || !held.is_job() || held.is_overdue) continue;
    held.open->is_recalled = true;
    notify_(client, Recall{held.subscription, held.open->parcel.flow.peer, number});
  }
}

void Distributor::begin(Instant now, ClientId client, std::uint64_t delivery) {
  Client& state = clients_[client];
  const auto it = state.deliveries.find(delivery);
  if (it == state.deliveries.end() || !it->second.is_job() || !it->second.open->needs_ack) return;
  OpenParcel& open = *it->second.open;
  open.has_started = true;
  if (std::exchange(open.parcel.durable.is_tracked, false)) core_.receiver().announce(open.parcel);
  const Nanoseconds limit = std::exchange(it->second.max_running_time, 0ns);
  if (limit == 0ns) return;
  job_deadlines_.set({client, delivery}, now + limit);
  set_job_alarm();
}

// The program responds with a Settle if the job is still waiting, and otherwise with a Begin.
void Distributor::recall(const node::JobRecalled& request) {
  const auto flow =
      job_flows_.find({request.from, {node::KcpStreamKind::kMessages, request.channel}});
  if (flow == job_flows_.end()) return;
  const auto job = flow->second.jobs.lower_bound({request.id, 0});
  if (job == flow->second.jobs.end() || job->first.first != request.id) return;
  const OpenDelivery& held = clients_.at(job->second).deliveries.at(job->first.second);
  OpenParcel& open = *held.open;
  if (!open.parcel.is_to_any() || open.is_counted || std::exchange(open.is_recalled, true)) return;
  // If the handler has already started, the producer must learn that, or it would keep recalling.
  open.parcel.durable.is_tracked = true;
  notify_(job->second, Recall{held.subscription, request.from, job->first.second});
}

// --- Credit

void Distributor::grant_soon(Instant now) {
  if (grant_at_ || job_flows_.empty()) return;
  grant_at_ =
      std::max(now, granted_at_ + kGrantInterval + std::ssize(job_flows_) * kGrantIntervalPerFlow);
  set_job_alarm();
}

// `producers` is the number of nodes that have jobs here on this channel, including this one.
node::JobCredit Distributor::credit_of(Instant now, const node::Flow& flow, const JobFlow& state,
                                       std::size_t producers) const {
  auto consumers = subscribers_of(flow.key).consumers;
  keep_usable(now, flow, consumers);
  if (consumers.empty()) return {};
  const Nanoseconds horizon = node::prefetch_time(core_.receiver().rtt(flow.peer));
  const auto prefetch_of = [&](const Subscriber* consumer) -> std::size_t {
    if (!consumer->running_time) return 0;
    // Rounds up from an eighth, since a slot would otherwise be idle for that part of its time.
    const Nanoseconds time = std::max<Nanoseconds>(*consumer->running_time, 1us);
    return static_cast<std::size_t>((consumer->concurrency * horizon + time * 7 / 8) / time);
  };
  const auto capped = [](std::size_t count) {
    return static_cast<std::uint32_t>(std::min<std::size_t>(count, wire::Credit::kLimitMax));
  };
  if (!state.is_to_any) {  // each consumer gets each message
    std::size_t limit = SIZE_MAX;
    for (const Subscriber* consumer : consumers)
      limit = std::min(limit, consumer->concurrency + prefetch_of(consumer));
    return {0, capped(limit + 1)};
  }
  std::size_t total = 0, open = 0, free = 0, prefetch = 0;
  for (const Subscriber* consumer : consumers) {
    total += consumer->concurrency;
    open += consumer->open_jobs;
    free +=
        consumer->concurrency - std::min<std::size_t>(consumer->open_jobs, consumer->concurrency);
    prefetch += prefetch_of(consumer);
  }
  const std::size_t own = state.jobs.size();
  // Credit counts all of a producer's unanswered jobs, so it includes those that are already here.
  // Without a free slot, it is what the jobs of the other producers leave.
  const std::size_t slots = free > 0 ? own + free : total + own - std::min(open, total + own);
  // If only free slots gave credit, a producer that has occupied all slots would refill each of
  // them forever. Each producer may therefore queue its share behind the jobs of others, and the
  // program serves its producers in turn.
  const auto share = [&](std::size_t count) { return (count + producers - 1) / producers; };
  return {capped(slots), capped(std::max(slots, share(total)) + share(prefetch))};
}

void Distributor::grant_credit(Instant now) {
  grant_at_.reset();
  granted_at_ = now;
  std::map<std::string_view, std::size_t> producers;
  for (const auto& [flow, state] : job_flows_) producers[flow.key.channel] += !state.jobs.empty();
  std::vector<node::Flow> finished;
  for (auto& [flow, state] : job_flows_) {
    const bool is_idle = state.jobs.empty();
    const auto credit = credit_of(now, flow, state, producers.at(flow.key.channel) + is_idle);
    // An idle producer only needs to learn that a slot has become free. If it overestimates the
    // credit, its next job corrects that.
    const bool has_changed = is_idle ? credit.slots > state.granted.slots : credit != state.granted;
    if (std::exchange(state.is_grant_due, false) || has_changed) {
      core_.receiver().grant(flow, credit);
      state.granted = credit;
    }
    const bool awaits_slot = state.is_to_any && state.granted.slots == 0 &&
                             now < state.last_used + 2 * node::kCreditLifetime;
    if (is_idle && !awaits_slot) finished.push_back(flow);
  }
  for (const node::Flow& flow : finished) job_flows_.erase(flow);
}

// --- Reports and timeouts

void Distributor::handle_alive(Instant now, ClientId client) {
  if (std::exchange(clients_[client].unanswered_probes, 0) > kUnansweredProbesMax) grant_soon(now);
}

// Counts intervals rather than time, so that a suspended host does not take its programs for
// frozen.
void Distributor::report_jobs(Instant now) {
  std::set<ClientId> holders;
  for (const auto& [flow, state] : job_flows_) {
    for (const auto& [job, client] : state.jobs) holders.insert(client);
  }
  for (const ClientId id : holders) {
    if (clients_.at(id).unanswered_probes++ == 0) notify_(id, Probe{});
  }
  for (auto& [flow, state] : job_flows_) {
    state.is_grant_due |= !state.jobs.empty();
    for (const auto& [job, id] : std::map(state.jobs)) {
      const Client& client = clients_.at(id);
      const OpenParcel& open = *client.deliveries.at(job.second).open;
      if (client.unanswered_probes > kUnansweredProbesMax) {
        abandon_job(now, id, job.second, NackCode::kAborted);
      } else if (open.needs_ack) {
        core_.receiver().report_in_progress(open.parcel);
      }
    }
  }
  grant_credit(now);
  report_at_.reset();
  if (!job_flows_.empty()) report_at_ = now + node::kJobReportInterval;
}

void Distributor::handle_job_alarm(Instant now) {
  while (const auto job = job_deadlines_.take_expired(now))
    time_out_job(now, job->first, job->second);
  if (report_at_ && *report_at_ <= now) report_jobs(now);
  if (grant_at_ && *grant_at_ <= now) grant_credit(now);
  if (job_flows_.empty()) report_at_.reset();
  set_job_alarm();
}

void Distributor::set_job_alarm() {
  core_.receiver().set_alarm(earlier(earlier(grant_at_, report_at_), job_deadlines_.next()));
}

}  // namespace ginnel::broker

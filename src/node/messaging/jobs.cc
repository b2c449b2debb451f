// The producer's side of durable messages (docs/design/messaging.md, "Credit").
//
// 1. A *job*, which is a durable message to `@any`, waits here until a consumer has credit.
// 2. A job that has not started is recalled when a consumer has a free slot.
// 3. A durable message fails when its consumer stops reporting on it.
#include "node/messaging/message_sender.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// A consumer reports on each durable message every kJobReportInterval.
constexpr Nanoseconds kJobReportTimeout = 1min;
// For a named peer, where sending again rarely helps.
constexpr Nanoseconds kJobStallTimeout = 1h;
// A consumer that has rejected a job gets no more for this time, unless it grants credit.
constexpr Nanoseconds kRejectionPause = 1s;
// A prefetched job starts within prefetch_time(), so it is not recalled before this much more has
// passed. The delay doubles with each recall, because the free slot may not start it either.
constexpr Nanoseconds kRecallDelay = 100ms;
constexpr std::uint32_t kRecallDoublingsMax = 6;

// Removes the elements that do not satisfy `predicate`, unless that would be all of them.
void prefer(auto& items, const auto& predicate) {
  if (std::ranges::any_of(items, predicate)) std::erase_if(items, std::not_fn(predicate));
}

}  // namespace

// --- Credit

// Returns what is left of the consumer's credit. One that has not granted any yet gets one job,
// which makes it do so.
JobCredit MessageSender::unused_credit(const Flow& flow) {
  JobCredit credit{1, 1};
  if (const auto it = durable_flows_.find(flow); it != durable_flows_.end())
    credit = it->second.credit.value_or(credit);
  const auto* parcels = table_.find_flow(flow.peer, flow.key);
  const std::uint32_t used = parcels ? parcels->durable : 0;
  return {credit.slots - std::min(used, credit.slots), credit.limit - std::min(used, credit.limit)};
}

void MessageSender::handle_credit(Instant now, const Id& from, const wire::Credit& credit) {
  const auto it = durable_flows_.find({from, {KcpStreamKind::kMessages, credit.channel}});
  if (it == durable_flows_.end()) return;
  it->second.credit = JobCredit{credit.slots, credit.limit};
  it->second.forget_at.reset();
  handle_credit_change(now, it->first);
}

// Call it when a consumer may have credit again. Waiting jobs can then be sent, prefetched ones
// elsewhere can be recalled, and an outbox that waits for DurableAccepted can hand over more.
void MessageSender::handle_credit_change(Instant now, const Flow& flow) {
  should_dispatch_ |= !waiting_jobs_.empty();
  recall_at_ = recall_at_.value_or(now + kRecallDelay);
  const auto it = durable_flows_.find(flow);
  if (it == durable_flows_.end() || it->second.unaccepted.empty()) return;
  if (unused_credit(flow).limit == 0) return;
  for (const std::uint64_t id : std::exchange(it->second.unaccepted, {})) {
    if (const Parcel* parcel = table_.find(id)) emit(DurableAccepted{parcel->call});
  }
}

void MessageSender::pause_consumer(Instant now, const Parcel& parcel) {
  const auto it = durable_flows_.find({parcel.peer, parcel.key()});
  if (it == durable_flows_.end()) return;
  it->second.credit = JobCredit{};
  it->second.forget_at = now + kRejectionPause;
}

// --- Dispatching

MessageSender::JobQueueKey::JobQueueKey(const Parcel& job)
    : failed_by(job.history.failed_by), target(job.peer_text), channel(job.channel) {
  std::ranges::sort(failed_by);
}

// A consumer that is dead, or that fails each job at once, always has a free slot, so credit alone
// would give it the whole backlog. While there is a healthy consumer, the job waits for that one.
void MessageSender::prefer_healthy(Instant now, const Parcel& job, Consumers& consumers) const {
  const Selector<Id>& selector = subscriptions_.selector();
  prefer(consumers, [&](const ChannelDirectory::Listener& node) {
    const Session* session = find(node.id);
    const bool is_ready = node.id == self_.id || (session && session->is_ready());
    if ((job.needs_ready_peer || node.is_suspect) && !is_ready) return false;
    const auto activity = session ? session->last_activity() : std::nullopt;
    return selector.liveness(now, node.id, activity) == Liveness::kAlive;
  });
  // The signs below are too weak to send a job back to a consumer that has failed it. A busy one
  // can look unresponsive for a moment, and a node is ejected for one broken program among several.
  keep_least_failed(consumers, job.history.failed_by, &ChannelDirectory::Listener::id);
  prefer(consumers, [&](const ChannelDirectory::Listener& node) {
    return subscriptions_.assess(now, node).liveness == Liveness::kAlive &&
           !selector.is_ejected(now, job.key(), node.id);
  });
}

// Leaves the consumers that may get the job. If there is none, makes it wait and returns false.
bool MessageSender::apply_credit(Instant now, Parcel& job, Consumers& consumers) {
  prefer_healthy(now, job, consumers);
  const KcpStreamKey key = job.key();
  std::erase_if(consumers, [&](const auto& node) { return !unused_credit({node.id, key}).limit; });
  prefer(consumers, [&](const auto& node) { return unused_credit({node.id, key}).slots > 0; });
  if (consumers.empty()) wait_for_credit(now, job);
  return !consumers.empty();
}

bool MessageSender::has_older_waiting_job(const Parcel& job) const {
  const auto it = waiting_jobs_.find(JobQueueKey(job));
  return it != waiting_jobs_.end() && *it->second.begin() < job.id;
}

void MessageSender::wait_for_credit(Instant now, Parcel& job) {
  table_.set_state(job, State::kDetached);
  // Jobs leave this queue in order. If the first one still avoided some consumers, it would keep
  // all the jobs behind it from them too.
  job.rejected_by.clear();
  job.needs_ready_peer = false;
  waiting_jobs_[JobQueueKey(job)].insert(job.id);
  // A retry may wait for one busy consumer while others are idle. If it kept its place in the
  // outbox's window, a few such retries would keep all new jobs from those.
  if (!job.history.failed_by.empty() && std::exchange(job.reports_acceptance, false))
    emit(DurableAccepted{job.call});
  timers_.set(job.id, job.deadline);
  check_later(now);
}

void MessageSender::stop_waiting(const Parcel& job) {
  const auto it = waiting_jobs_.find(JobQueueKey(job));
  if (it == waiting_jobs_.end()) return;
  it->second.erase(job.id);
  if (it->second.empty()) waiting_jobs_.erase(it);
}

void MessageSender::dispatch_jobs(Instant now) {
  should_dispatch_ = false;
  std::vector<JobQueueKey> keys;
  for (const auto& [key, ids] : waiting_jobs_) keys.push_back(key);
  // Retries go first, or a backlog of new jobs would take all of their consumers' credit.
  std::ranges::reverse(keys);
  for (const JobQueueKey& key : keys) {
    for (std::uint64_t previous = 0; waiting_jobs_.contains(key);) {
      const std::uint64_t id = *waiting_jobs_.at(key).begin();
      if (std::exchange(previous, id) == id) break;  // it found no credit
      Parcel& job = *table_.find(id);
      stop_waiting(job);
      route(now, job);
    }
  }
}

// The parcel is about to be added to its flow.
void MessageSender::track_durable(Instant now, Parcel& parcel) {
  const Flow flow{parcel.peer, parcel.key()};
  DurableFlow& state = durable_flows_.try_emplace(flow, DurableFlow{{now}}).first->second;
  state.forget_at.reset();
  parcel.routed_at = now;
  parcel.reported_at.reset();
  parcel.is_recalled = false;
  check_later(now);
  if (parcel.is_to_any()) recall_at_ = recall_at_.value_or(now + kRecallDelay);
  if (!std::exchange(parcel.reports_acceptance, false)) return;
  // A named peer's messages are sent regardless of its credit, which only paces their outbox.
  if (parcel.is_to_any() || (state.credit && unused_credit(flow).limit > 0)) {
    emit(DurableAccepted{parcel.call});
  } else {
    std::erase_if(state.unaccepted, [this](std::uint64_t id) { return !table_.find(id); });
    state.unaccepted.push_back(parcel.id);
  }
}

// --- Recalling

// Returns the unused credit of the consumers that have a free slot.
std::size_t MessageSender::idle_capacity(Instant now, const Parcel& job) {
  Consumers consumers = subscriptions_.candidates(now, job.peer_text, job.key());
  std::erase_if(consumers, [](const auto& node) { return node.has_clock_conflict; });
  prefer_healthy(now, job, consumers);
  std::size_t capacity = 0;
  for (const ChannelDirectory::Listener& node : consumers) {
    const JobCredit unused = unused_credit({node.id, job.key()});
    if (unused.slots == 0) continue;
    const Session* session = node.id == self_.id ? nullptr : opener_->ensure_session(now, node.id);
    if (node.id == self_.id || (session && session->is_ready())) capacity += unused.limit;
  }
  return capacity;
}

// Takes the newest jobs first, which are the least likely to have started.
void MessageSender::recall_jobs(Instant now) {
  recall_at_.reset();
  std::map<JobQueueKey, std::size_t> capacities;
  for (auto it = table_.all().rbegin(); it != table_.all().rend(); ++it) {
    const auto& [id, job] = *it;
    if (!job.durable || !job.is_to_any() || job.state != State::kSent) continue;
    if (job.was_delivered) continue;  // its handler has started
    const auto [capacity, is_new] = capacities.try_emplace(JobQueueKey(job));
    if (is_new) capacity->second = idle_capacity(now, job);
    if (capacity->second > 0 && recall(now, *table_.find(id))) --capacity->second;
  }
}

// Returns true if the job is on its way back.
bool MessageSender::recall(Instant now, Parcel& job) {
  const Nanoseconds delay = prefetch_time(receiver_.rtt(job.peer)) +
                            kRecallDelay * (1 << std::min(job.recalls, kRecallDoublingsMax));
  if (now < job.routed_at + delay) {
    recall_at_ = now + kRecallDelay;
    return job.is_recalled;
  }
  // If the job is still in transit, the consumer ignores this, and it is repeated. A consumer that
  // never responds must not keep the free slot from the jobs that wait elsewhere.
  const bool is_repeated = std::exchange(job.is_recalled, true);
  job.routed_at = now;
  ++job.recalls;
  const wire::Recall message{job.id, job.channel};
  if (job.peer == self_.id) {
    receiver_.handle_recall(self_.id, message);
  } else if (Session* session = find(job.peer)) {
    sessions_.send_control(*session, message.kControlType, wire::to_bytes(message));
  }
  return !is_repeated;
}

// --- Reports

void MessageSender::handle_report(Instant now, Parcel& parcel) {
  parcel.reported_at = now;
  // Later messages may be waiting in the KCP stream behind this one.
  if (const auto it = durable_flows_.find({parcel.peer, parcel.key()}); it != durable_flows_.end())
    it->second.progress.last_progress = now;
}

// Fails the durable messages that are neither moving nor reported. Returns false once the flow can
// be forgotten.
bool MessageSender::check_durable_flow(Instant now, const Flow& flow, DurableFlow& state) {
  const bool is_stale = state.forget_at && *state.forget_at <= now;
  if (is_stale) state.credit.reset();
  should_dispatch_ |= is_stale && !waiting_jobs_.empty();  // the consumer may get one job again
  const auto* parcels = table_.find_flow(flow.peer, flow.key);
  if (!parcels || parcels->durable == 0) {
    state.forget_at = state.forget_at.value_or(now + kCreditLifetime);
    return !is_stale;
  }
  const auto backlog = table_.of_flow(*parcels);
  update_progress(now, *backlog.front(), state.progress);
  for (Parcel* parcel : backlog) {
    const Nanoseconds timeout = parcel->is_to_any() ? kJobReportTimeout : kJobStallTimeout;
    // A message that was never reported may still be in transit, or wait in the KCP stream behind
    // others. Any progress of its flow then counts for it.
    const Instant since = parcel->reported_at.value_or(state.progress.last_progress);
    if (!parcel->durable || now - since < timeout) continue;
    withdraw(*parcel);
    time_out(now, *parcel);
  }
  return true;
}

}  // namespace ginnel::node

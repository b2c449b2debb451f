// Finds the consumer that has a job from an earlier attempt (docs/design/messaging.md, "A producer
// that restarts").
//
// 1. start_search() asks all consumers of the channel which of the jobs they have.
// 2. handle_search_result() sends each job that is found to its consumer, regardless of credit.
// 3. finish_search() routes the others as new jobs, or searches again if a consumer was silent.
#include "proto/wire/job_search.h"

#include "node/messaging/message_sender.h"

namespace ginnel::node {
namespace {

// If nobody answers, the links may be slow, so the timeout doubles with each such search.
constexpr Nanoseconds kSearchTimeoutMin = 2s;
constexpr Nanoseconds kSearchTimeoutMax = 30s;
// After an outage of this node, its sessions recover at different times. The searches after the
// first answer must outlast the 5 s between two handshakes.
constexpr std::uint32_t kPartialSearchesMax = 4;

Nanoseconds search_timeout(const OutgoingParcel& job) {
  return std::max(job.backoff, kSearchTimeoutMin);
}

}  // namespace

void MessageSender::start_searches(Instant now) {
  for (const JobSearch& search : std::exchange(answered_searches_, {})) finish_search(now, search);
  for (auto& [key, ids] : std::exchange(unsearched_jobs_, {})) {
    std::erase_if(ids, [this](std::uint64_t id) { return !table_.find(id); });
    for (auto first = ids.begin(); first != ids.end();) {
      const auto last = std::ranges::next(first, wire::JobSearch::kLabelsMax, ids.end());
      start_search(now, {std::exchange(first, last), last});
    }
  }
}

void MessageSender::start_search(Instant now, std::vector<std::uint64_t> jobs) {
  const Parcel& first = *table_.find(jobs.front());
  const Consumers consumers = subscriptions_.candidates(now, first.peer_text, first.key());
  if (consumers.empty()) return finish_search(now, {std::move(jobs)});
  wire::JobSearch request{first.channel};
  Nanoseconds timeout = {};
  for (const std::uint64_t id : jobs) {
    const Parcel& job = *table_.find(id);
    request.labels.push_back(job.durable.label);
    timeout = std::max(timeout, search_timeout(job));
  }
  const Payload payload = std::make_shared<ByteVector>(wire::encode_job_search(request));
  const std::uint64_t search = ids_.allocate();
  searches_.emplace(search, JobSearch{std::move(jobs), consumers.size()});
  for (const ChannelDirectory::Listener& consumer : consumers) {
    if (consumer.id != self_.id) opener_->ensure_session(now, consumer.id);
    start(now,
          {.kind = Kind::kRequest,
           .peer_text = consumer.id.text(),
           .channel = std::string(kJobSearchChannel),
           .payload = payload,
           .deadline = now + timeout,
           .reply_to = search,
           .peer = consumer.id},
          nullptr);
  }
}

void MessageSender::handle_search_result(Parcel& request, const Result<ConstBytes, Error>& reply) {
  JobSearch& search = searches_.at(request.reply_to);
  const bool is_silent =
      !reply && (reply.error().code == Errc::kTimeout || reply.error().code == Errc::kUnreachable);
  if (is_silent) search.silent.push_back(request.peer);
  search.has_answer |= !is_silent;
  for (std::size_t i = 0; reply && i < std::min(reply->size(), search.jobs.size()); ++i) {
    if ((*reply)[i] != std::byte{1}) continue;
    Parcel* job = table_.find(search.jobs[i]);
    // A consumer that has unsubscribed may still be running the job, but rejects each attempt.
    if (!job || job->rejected_by.contains(request.peer)) continue;
    search.jobs[i] = 0;
    reroute(*job);
    job->history.may_be_held = false;
    job->is_found = true;
    job->peer = request.peer;
  }
  if (--search.open_requests == 0)
    answered_searches_.push_back(std::move(searches_.extract(request.reply_to).mapped()));
  erase(request);
}

// If nobody has answered, this node may be cut off, and could not send the jobs anyway.
void MessageSender::finish_search(Instant now, const JobSearch& search) {
  bool has_given_up = false;
  for (const std::uint64_t id : search.jobs) {
    Parcel* job = table_.find(id);
    if (!job) continue;
    if (!search.has_answer && !search.silent.empty())
      job->backoff = std::min(2 * search_timeout(*job), kSearchTimeoutMax);
    if (search.has_answer && !search.silent.empty()) {
      ++job->partial_searches;
      job->backoff = kSearchTimeoutMin;  // the outage that has raised it is over
    }
    has_given_up |= job->partial_searches == kPartialSearchesMax;
    const bool is_complete = search.has_answer && search.silent.empty();
    if (is_complete || job->partial_searches >= kPartialSearchesMax)
      job->history.may_be_held = false;
    reroute(*job);
  }
  // Each further part of a backlog would otherwise wait for these consumers again.
  if (!has_given_up) return;
  for (const Id& consumer : search.silent)
    subscriptions_.selector().set_liveness(now, consumer, Liveness::kGone);
}

}  // namespace ginnel::node

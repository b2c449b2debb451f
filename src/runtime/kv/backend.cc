#include "runtime/kv/backend.h"

#include "io/clock.h"
#include "io/signals_blocked.h"
#include "proto/kv/group.h"

namespace ginnel::kv {
namespace {

// The queued jobs that are considered for one batch.
constexpr std::size_t kBatchJobsMax = 128;
// A job that has waited this long is rejected, so that its client can try another hub.
constexpr Nanoseconds kJobQueueTimeout = 2500ms;
constexpr Nanoseconds kFollowRetryInterval = 500ms;

}  // namespace

Backend::Backend(io::EventLoop& loop, node::KvServer& server, Options options)
    : loop_(loop), server_(server), options_(std::move(options)) {}

Backend::~Backend() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  follower_changed_.notify_one();
  queue_changed_.notify_one();
  if (worker_.joinable()) worker_.join();
  if (follower_.joinable()) follower_.join();
}

void Backend::submit(std::vector<node::KvJob> jobs) {
  if (jobs.empty()) return;
  const Instant expiry = io::now() + kJobQueueTimeout;
  const std::lock_guard lock(mutex_);
  for (node::KvJob& job : jobs) {
    if (options_.is_shared && job.store == server_.served() && job.store != followed_) {
      followed_ = job.store;
      follower_changed_.notify_one();
      if (!follower_.joinable()) follower_ = io::thread_without_signals([this] { run_follower(); });
    }
    queue_.push_back({std::move(job), expiry});
  }
  queue_changed_.notify_one();
  if (!worker_.joinable()) worker_ = io::thread_without_signals([this] { run_worker(); });
}

Store& Backend::open(OpenStore& cached, const StoreAddress& address) {
  if (cached.store && cached.address == address) return *cached.store;
  cached.address = address;
  cached.storage = options_.open(address, is_stopping_);
  return cached.store.emplace(*cached.storage, address.generation);
}

std::optional<Backend::Jobs> Backend::take_jobs() {
  std::unique_lock lock(mutex_);
  queue_changed_.wait(lock, [&] { return is_stopping_ || !queue_.empty(); });
  if (is_stopping_) return std::nullopt;
  const Instant now = io::now();
  Jobs out{queue_.front().job.store, {}, {}};
  Group group;
  std::vector<Queued> postponed;
  for (; !queue_.empty() && out.tickets.size() + postponed.size() < kBatchJobsMax;
       queue_.pop_front()) {
    auto& [job, expiry] = queue_.front();
    if (job.store != out.store) break;
    if (now >= expiry) {
      loop_.post_unbounded([this, ticket = job.ticket] {
        server_.handle_result(ticket, failure(Status::kUnavailable, "its backend is too slow"));
      });
    } else if (options_.is_shared && !group.add(job.operation)) {
      postponed.push_back(std::move(queue_.front()));
    } else {
      out.tickets.push_back(job.ticket);
      out.operations.push_back(std::move(job.operation));
    }
  }
  queue_.insert(queue_.begin(), std::move_iterator(postponed.begin()),
                std::move_iterator(postponed.end()));
  return out;
}

void Backend::run_worker() {
  OpenStore cached;
  while (auto jobs = take_jobs()) {
    Store::Batch batch = open(cached, jobs->store).execute(jobs->operations);
    loop_.post_unbounded([this, store = jobs->store, tickets = std::move(jobs->tickets),
                          batch = std::move(batch)]() mutable {
      if (batch.feed) server_.handle_feed(store, *std::move(batch.feed));
      for (std::size_t i = 0; i < tickets.size(); ++i)
        server_.handle_result(tickets[i], std::move(batch.responses[i]));
    });
  }
}

// Pauses after an error, until the next job. The server's periodic probe is one.
void Backend::run_follower() {
  OpenStore cached;
  std::unique_lock lock(mutex_);
  for (;;) {
    follower_changed_.wait(lock, [&] { return is_stopping_ || followed_; });
    if (is_stopping_) return;
    const StoreAddress store = *followed_;
    lock.unlock();
    const Status status = open(cached, store).follow([&](Feed feed) {
      // If the loop's queue is full, the change log detects the gap.
      loop_.post([this, store, feed = std::move(feed)]() mutable {
        server_.handle_feed(store, std::move(feed));
      });
    });
    lock.lock();
    if (status == Status::kOk) continue;
    if (status != Status::kGap && followed_ == store) followed_.reset();
    follower_changed_.wait_for(lock, kFollowRetryInterval, [&] { return is_stopping_.load(); });
  }
}

}  // namespace ginnel::kv

#include "daemon/etcd/client.h"

#include <algorithm>

#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::etcd {
namespace {

// Each attempt with a wrong password costs etcd a bcrypt computation.
constexpr Nanoseconds kRejectionBackoff = 1s;

}  // namespace

Client::Client(io::EventLoop& loop, Campaign campaign, std::unique_ptr<Transport> transport,
               Handler handler)
    : loop_(loop),
      alarm_(loop.add_alarm([this] { start_call(); })),
      campaign_(std::move(campaign)),
      transport_(std::move(transport)),
      handler_(std::move(handler)),
      worker_(io::thread_without_signals([this] { run_worker(); })) {
  schedule();
}

Client::~Client() {
  loop_.remove(alarm_);
  {
    const std::lock_guard lock(mutex_);
    request_ = campaign_.resignation();
    is_stopping_ = true;
  }
  changed_.notify_one();
  worker_.join();
}

void Client::request_confirmation() {
  campaign_.request_confirmation();
  schedule();
}

void Client::request_token() {
  campaign_.request_token();
  schedule();
}

void Client::schedule() {
  if (!is_calling_) loop_.set(alarm_, std::max({campaign_.due(), paused_until_, io::now()}));
}

void Client::start_call() {
  is_calling_ = true;
  const std::lock_guard lock(mutex_);
  request_ = campaign_.next_request(io::now());
  changed_.notify_one();
}

void Client::run_worker() {
  for (;;) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return request_ || is_stopping_; });
    const auto request = std::exchange(request_, {});
    lock.unlock();
    if (!request) return;
    loop_.post_unbounded([this, response = transport_->call(*request)] { finish_call(response); });
  }
}

void Client::finish_call(const Result<std::string, Error>& response) {
  const Instant now = io::now();
  if (!response) {
    campaign_.handle_failure(now);
    if (response.error().code == Errc::kDenied) paused_until_ = now + kRejectionBackoff;
    handler_(Fail(response.error()));
  } else if (!campaign_.handle_response(now, *response)) {
    handler_(
        Fail(Error{Errc::kNoQuorum, "unexpected response from etcd: " + parse_error_text(*response),
                   "check that hub.etcd lists the client URLs of an etcd v3 cluster"}));
  } else if (const auto observation = campaign_.poll_observation()) {
    handler_(*observation);
  }
  is_calling_ = false;
  schedule();
}

}  // namespace ginnel::etcd

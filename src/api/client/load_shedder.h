// Decides which requests of one subscription run when it is overloaded. Not thread-safe.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/instant.h"

namespace ginnel::api {

class LoadShedder {
 public:
  struct Candidate {
    Instant arrived_at;
    Instant deadline;
    bool has_backlog = false;   // other requests are waiting
    Nanoseconds reply_delay{};  // see SendQueue::reply_delay()
  };
  struct Admission {
    Instant started_at;
    Instant deadline;
    Nanoseconds budget;       // from arrival to deadline
    std::size_t concurrency;  // the running requests, including this one
  };

  // Returns false if requests should stay queued until a running one has finished.
  bool has_capacity(Instant now) const { return now >= limited_until_ || running_ < limit_; }
  // Returns nullopt if the request should be refused. Otherwise finish() must follow.
  std::optional<Admission> admit(Instant now, const Candidate& request);
  void finish(Instant now, const Admission& request);

 private:
  std::size_t sustainable_concurrency(const Admission& request, Nanoseconds latency) const;

  Nanoseconds service_time_{};                    // smoothed
  Nanoseconds min_latency_ = Nanoseconds::max();  // since a request last started alone
  Instant last_timely_finish_;
  std::size_t consecutive_misses_ = 0;
  std::size_t running_ = 0;
  std::size_t limit_ = 1;  // on running_; at least 1
  Instant limited_until_;
};

}  // namespace ginnel::api

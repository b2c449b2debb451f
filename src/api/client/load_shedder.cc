#include "api/client/load_shedder.h"

#include <algorithm>
#include <cmath>

namespace ginnel::api {
namespace {

// Fewer consecutive missed deadlines are taken for outliers.
constexpr std::size_t kOverloadMisses = 3;
// More than the receive windows hold.
constexpr double kConcurrencyMax = 1e6;

}  // namespace

// Dropping only expired requests is not enough: under overload, each one would start just before
// its deadline and finish just after it. A request that is unlikely to finish in time therefore
// yields to the others that are waiting.
std::optional<LoadShedder::Admission> LoadShedder::admit(Instant now, const Candidate& request) {
  const Nanoseconds waited = now - request.arrived_at;
  const Nanoseconds budget = request.deadline - request.arrived_at;
  // The first term is capped so that one slow request does not make us shed fresh ones.
  const Nanoseconds needed = std::min(2 * service_time_, 8 * waited) + waited / 8;
  // The queue of replies has grown since its oldest one joined it.
  const Nanoseconds reply_time = 4 * request.reply_delay;
  if (request.deadline > now + reply_time + (request.has_backlog ? needed : 0ns))
    return Admission{now, request.deadline, budget, ++running_};
  if (now < limited_until_) limited_until_ = std::max(limited_until_, now + 2 * budget);
  return std::nullopt;
}

// Concurrent handlers may queue inside the application, on a lock or a connection pool, where
// admit() cannot shed them. A concurrency limit moves that queue back here. It starts when requests
// miss their deadlines behind others that met theirs, and lasts while requests are being shed.
void LoadShedder::finish(Instant now, const Admission& request) {
  const Nanoseconds latency = std::max(now - request.started_at, 1ns);
  --running_;
  service_time_ += (latency - service_time_) / 4;
  if (now < request.deadline) {
    consecutive_misses_ = 0;
    last_timely_finish_ = now;
    if (request.concurrency == 1 || latency < min_latency_) min_latency_ = latency;
    limit_ = sustainable_concurrency(request, latency);
  } else if (++consecutive_misses_ >= kOverloadMisses && request.started_at < last_timely_finish_) {
    limit_ = std::min(limit_, sustainable_concurrency(request, latency));
    limited_until_ = std::max(limited_until_, now + 2 * request.budget);
  }
}

// Little's law: at saturation, latency is proportional to concurrency.
std::size_t LoadShedder::sustainable_concurrency(const Admission& request,
                                                 Nanoseconds latency) const {
  const std::chrono::duration<double> target = std::max(request.budget / 4, min_latency_ * 3 / 2);
  const double concurrency = static_cast<double>(request.concurrency) * (target / latency);
  return static_cast<std::size_t>(std::min(std::ceil(concurrency), kConcurrencyMax));
}

}  // namespace ginnel::api

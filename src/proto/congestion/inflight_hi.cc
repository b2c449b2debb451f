#include "proto/congestion/inflight_hi.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

// A two-sided CUSUM test (Page, "Continuous Inspection Schemes", 1954). On a clean path, a single
// loss is significant.
void InflightHi::add(bool is_lost, double random_loss) {
  const double surprise = is_lost - kParams.random_loss_margin * random_loss;
  excess_ = std::max(excess_ + surprise, 0.);
  shortfall_ = std::max(shortfall_ - surprise, 0.);
  if (excess_ > std::min(random_loss * kParams.loss_memory, kParams.overflow_losses)) {
    has_overflowed_ = true;
    excess_ = shortfall_ = 0;
  } else if (shortfall_ > kParams.overflow_losses / 2) {  // the loss was random after all
    limit_.reset();
  }
}

bool InflightHi::take_congestion_event(Instant now, Nanoseconds rtt) {
  // Packets sent before the last reduction are still being declared lost (RFC 9002 section 7.3.2).
  const bool is_recovering = limit_ && now - limit_->epoch_start < rtt + rtt / 4;
  return std::exchange(has_overflowed_, false) && !is_recovering;
}

void InflightHi::reduce(Instant now, const Overflow& overflow) {
  const double inflight = std::min(overflow.inflight, bytes());
  Limit limit = limit_.value_or(Limit());
  limit.floor = std::max(limit.floor, overflow.floor);
  // Deviation: as in TCP Westwood, a reduction ends about where our share of the queue has drained.
  limit.bytes = std::max({kParams.beta * inflight, kParams.drained_bdp * overflow.bdp, limit.floor,
                          kParams.drained_cwnd});
  // RFC 9438 section 4.7: a flow whose share is shrinking makes room sooner.
  const double plateau = inflight < limit.w_max ? (inflight + limit.bytes) / 2 : inflight;
  limit.w_max = std::max(plateau, limit.bytes);
  limit.w_est = limit.bytes;
  limit.k = std::cbrt((limit.w_max - limit.bytes) / kParams.cubic_c);
  limit.epoch_start = now;
  limit_ = limit;
}

void InflightHi::on_ack(Instant now, double acked) {
  if (!limit_) return;
  const Nanoseconds elapsed = now - limit_->epoch_start;
  // The queue has not overflowed for a long time, so BBR's own window is enough again.
  if (elapsed > kParams.inflight_hi_duration) return limit_.reset();
  const double t = to_seconds(elapsed) - limit_->k;
  // Deviation: RFC 9438 section 4.3 adds 0.53 packets per round. A full queue drops about half as
  // many of our paced packets as of TCP's bursts, so at that pace we would take more than our
  // share.
  limit_->w_est += kParams.cubic_alpha * acked / limit_->bytes;
  limit_->bytes = std::max(limit_->w_est, limit_->w_max + kParams.cubic_c * t * t * t);
}

}  // namespace ginnel::congestion

#include "proto/kcp/rack.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::kcp {

void Rack::on_sent(Sn sn) {
  segments_.at(sn).list = LossList::kFresh;
  in_flight_.append(segments_, sn);
}

void Rack::remove(Sn sn) {
  OutSegment& segment = segments_.at(sn);
  if (segment.list == LossList::kNone) return;
  ++steps_;
  segment.list = LossList::kNone;
  in_flight_.remove(segments_, sn);
}

void Rack::on_ack(Instant now, Sn sn, Milliseconds rtt, Milliseconds srtt, bool newly_acked) {
  const Instant sent_at = now - rtt;
  if (newest_acked_ && newest_acked_->acked_at != now)
    prior_acked_sent_at_ = newest_acked_->sent_at;
  if (newest_acked_ && sent_at < newest_acked_->sent_at) {
    // The order of ACKs within one batch is not evidence of reordering.
    if (!newly_acked || sent_at >= prior_acked_sent_at_) return;
    const auto reorder_delay = std::chrono::ceil<Milliseconds>(newest_acked_->sent_at - sent_at);
    reorder_window_ = std::clamp(reorder_delay + reorder_delay / 4, reorder_window_,
                                 std::max(srtt, reorder_window_));
    reordered_at_ = now;
    return;
  }
  // Break timestamp ties by sn.
  if (newest_acked_ && sent_at == newest_acked_->sent_at && sn < newest_acked_->sn) return;
  if (now - reordered_at_ > kReorderRounds * srtt) reorder_window_ = kReorderWindowMin;
  newest_acked_ = NewestAcked{sent_at, sn, now};
}

std::optional<Instant> Rack::loss_time() const {
  if (!newest_acked_ || in_flight_.size() == 0) return std::nullopt;
  const Sn sn = in_flight_.head();
  const Instant sent_at = segments_.at(sn).sent_at;
  const bool is_older = sent_at < newest_acked_->sent_at ||
                        (sent_at == newest_acked_->sent_at && sn < newest_acked_->sn);
  if (!is_older) return std::nullopt;
  return newest_acked_->acked_at + (sent_at - newest_acked_->sent_at) + reorder_window_;
}

std::optional<Sn> Rack::take_lost(Instant now) {
  const auto at = loss_time();
  if (!at || *at > now) return std::nullopt;
  const Sn sn = in_flight_.head();
  remove(sn);
  return sn;
}

std::optional<Sn> Rack::take_expired(Instant now, Milliseconds timeout) {
  if (in_flight_.size() == 0) return std::nullopt;
  const Sn sn = in_flight_.head();
  if (segments_.at(sn).sent_at + timeout > now) return std::nullopt;
  remove(sn);
  return sn;
}

std::optional<Instant> Rack::next_timeout(Milliseconds timeout) const {
  if (in_flight_.size() == 0) return std::nullopt;
  return earlier(segments_.at(in_flight_.head()).sent_at + timeout, loss_time());
}

}  // namespace ginnel::kcp

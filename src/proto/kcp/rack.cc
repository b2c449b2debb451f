#include "proto/kcp/rack.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::kcp {

void Rack::sent(Sn sn) {
  segments_.at(sn).list = FastList::kFresh;
  in_flight_.append(segments_, sn);
  bytes_ += segments_.at(sn).size;
}

void Rack::forget(Sn sn) {
  OutSegment& segment = segments_.at(sn);
  if (segment.list == FastList::kNone) return;
  ++steps_;
  segment.list = FastList::kNone;
  in_flight_.remove(segments_, sn);
  bytes_ -= segment.size;
}

void Rack::on_ack(Instant now, Sn sn, Milliseconds rtt, Milliseconds srtt, bool is_news) {
  const Instant sent = now - rtt;
  if (newest_ && newest_->answered != now) answered_before_ = newest_->sent;
  if (newest_ && sent < newest_->sent) {
    // Answers that come together are in any order.
    if (!is_news || sent >= answered_before_) return;
    const auto late = std::chrono::ceil<Milliseconds>(newest_->sent - sent);
    reorder_ = std::clamp(late + late / 4, reorder_, std::max(srtt, reorder_));
    late_at_ = now;
    return;
  }
  // Of those that left in the same millisecond, the largest number left last.
  if (newest_ && sent == newest_->sent && sn < newest_->sn) return;
  if (now - late_at_ > kReorderRounds * srtt) reorder_ = kReorderMin;
  newest_ = Newest{sent, sn, now};
}

std::optional<Instant> Rack::lost_at() const {
  if (!newest_ || in_flight_.size() == 0) return std::nullopt;
  const Sn sn = in_flight_.head();
  const Instant sent = segments_.at(sn).sent;
  const bool is_older = sent < newest_->sent || (sent == newest_->sent && sn < newest_->sn);
  if (!is_older) return std::nullopt;
  return newest_->answered + (sent - newest_->sent) + reorder_;
}

std::optional<Sn> Rack::take_lost(Instant now) {
  const auto at = lost_at();
  if (!at || *at > now) return std::nullopt;
  const Sn sn = in_flight_.head();
  forget(sn);
  return sn;
}

std::optional<Sn> Rack::take_expired(Instant now, Milliseconds timeout) {
  if (in_flight_.size() == 0) return std::nullopt;
  const Sn sn = in_flight_.head();
  if (segments_.at(sn).sent + timeout > now) return std::nullopt;
  forget(sn);
  return sn;
}

std::optional<Instant> Rack::next(Milliseconds timeout) const {
  if (in_flight_.size() == 0) return std::nullopt;
  return earlier(segments_.at(in_flight_.head()).sent + timeout, lost_at());
}

}  // namespace ginnel::kcp

#include "proto/path/delivery_meter.h"

#include <algorithm>

namespace ginnel::path {

void DeliveryMeter::update(Instant now, const Traffic& local, const Traffic& remote) {
  // The previous reading is always kept, because a full path loses many responses.
  while (readings_.size() > 1 && now - readings_.front().at > kWindow)
    readings_.erase(readings_.begin());
  readings_.push_back({now, local, remote});
  if (readings_.size() < 2) return;
  const Reading& oldest = readings_.front();
  is_outbound_ = rates_since(oldest, true).sent > rates_since(oldest, false).sent;
  average_ = rates_since(oldest, is_outbound_);
  latest_ = rates_since(readings_[readings_.size() - 2], is_outbound_);
}

double DeliveryMeter::offered() const { return std::max(average_.sent, latest_.sent); }

bool DeliveryMeter::is_rising() const { return latest_.received > 1.2 * average_.received; }

DeliveryMeter::Rates DeliveryMeter::rates_since(const Reading& from, bool is_outbound) const {
  const Reading& to = readings_.back();
  // Responses may arrive in a burst, which must not look like a high rate.
  const double time = to_seconds(std::max<Nanoseconds>(to.at - from.at, 500ms));
  // The peer's counters go backward when it restarts.
  const auto rate = [&](std::uint64_t before, std::uint64_t after) {
    return static_cast<double>(after - std::min(before, after)) / time;
  };
  const auto sender = is_outbound ? &Reading::local : &Reading::remote;
  const auto receiver = is_outbound ? &Reading::remote : &Reading::local;
  return {rate((from.*sender).sent_bytes, (to.*sender).sent_bytes),
          rate((from.*receiver).received_bytes, (to.*receiver).received_bytes)};
}

}  // namespace ginnel::path

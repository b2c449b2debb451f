#include "node/messaging/channels/lane_kcp.h"

namespace ginnel::node {

kcp::Kcp& LaneKcp::wake() {
  if (live_) return *live_;
  kcp::Config config;
  config.conv = kcp::Conv(lane_);
  config.start = start_;
  config.takes_data = end_ == End::kReceiving;
  config.mtu_bytes = kLanePacketBytes;
  // As many as the buffers hold: others set the limit (SendLane, PathWindow).
  config.send_window_segments = config.receive_window_segments = 16384;
  config.send_bytes_max = kLossyWindowMax;
  config.receive_bytes_max = kChannelWindowMax;  // ReceiveLane changes it
  live_ = std::make_unique<kcp::Kcp>(config);
  return *live_;
}

void LaneKcp::rest() {
  const auto start = live_ ? live_->at_rest() : std::nullopt;
  if (!start) return;
  start_ = *start;
  live_.reset();
}

}  // namespace ginnel::node

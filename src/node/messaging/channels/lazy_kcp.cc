#include "node/messaging/channels/lazy_kcp.h"

namespace ginnel::node {

kcp::Kcp& LazyKcp::activate() {
  if (active_) return *active_;
  kcp::Config config;
  config.conv = kcp::Conv(stream_number_);
  config.initial_state = start_;
  config.mode = kcp::Mode::kExternal;
  config.probe_limit = 2s;
  config.accepts_data = direction_ == Direction::kReceiving;
  config.mtu_bytes = kBaseKcpPacketBytes;
  // Effectively unlimited; KcpSendStream and congestion control set the real limits.
  config.send_window_segments = config.receive_window_segments = 16384;
  config.send_bytes_max = kLossyWindowMax;
  config.receive_bytes_max = kChannelWindowMax;  // adjusted by KcpReceiveStream
  active_ = std::make_unique<kcp::Kcp>(config);
  return *active_;
}

void LazyKcp::release_if_idle() {
  const auto start = active_ ? active_->idle_state() : std::nullopt;
  if (!start) return;
  start_ = *start;
  active_.reset();
}

}  // namespace ginnel::node

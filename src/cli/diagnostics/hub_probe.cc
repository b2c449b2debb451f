#include "cli/diagnostics/hub_probe.h"

#include <algorithm>

#include "base/timers.h"
#include "proto/stun/request.h"

namespace ginnel::diagnostics {
namespace {

std::size_t header_bytes(const Endpoint& to) { return (to.address.is_v4() ? 20u : 40u) + 8; }

// Common path MTUs: Ethernet, PPPoE, GRE, IPsec and other tunnels, and tunnels inside tunnels.
constexpr std::array<std::size_t, 20> kCommonMtus = {1492, 1480, 1460, 1440, 1420, 1400, 1380,
                                                     1360, 1340, 1320, 1300, 1280, 1240, 1200,
                                                     1160, 1120, 1080, 1000, 800,  576};

// Enough that a link with nearly 50% loss each way is not mistaken for a black hole.
constexpr int kFullMtuRetries = 8;

// The length of a STUN message must be a multiple of four.
std::size_t message_bytes(std::size_t packet_bytes, const Endpoint& to) {
  return (packet_bytes - header_bytes(to)) & ~std::size_t{3};
}

}  // namespace

HubProbe::HubProbe(const std::vector<ProbeTarget>& targets, Rng rng, Instant now)
    : rng_(std::move(rng)) {
  for (const ProbeTarget& target : targets) {
    if (targets_.size() == kTargetsMax) break;
    TargetState& state = targets_.emplace_back();
    state.result.endpoint = target.endpoint;
    // Probe at most 1500 bytes, because local jumbo frames are irrelevant to the internet path.
    state.result.mtu_tried_bytes =
        std::clamp(target.packet_bytes_max, kPacketBytesMin, std::size_t{1500});
    enter_phase(now, state, Phase::kReachability);
  }
}

void HubProbe::enter_phase(Instant now, TargetState& state, Phase phase) {
  state.phase = phase;
  state.tries = 0;
  state.requests.clear();
  if (phase != Phase::kDone) queue_round(now, state);
}

void HubProbe::queue_request(TargetState& state, std::size_t packet_bytes) {
  state.requests.push_back({stun::make_transaction(rng_.array<12>()), packet_bytes, {}});
}

void HubProbe::queue_round(Instant now, TargetState& state) {
  ++state.tries;
  state.deadline = now + kResponseTimeout;
  const std::size_t small = stun::kRequestBytes + header_bytes(state.result.endpoint);
  if (state.phase != Phase::kMtuSearch) {
    // Always include a small request for another RTT sample.
    queue_request(state, small);
    if (state.phase == Phase::kFullMtu) queue_request(state, state.result.mtu_tried_bytes);
    return;
  }
  for (int i = 0; i < kFullMtuRetries; ++i) queue_request(state, state.result.mtu_tried_bytes);
  for (const std::size_t size : kCommonMtus) {
    const bool untested = size > state.result.mtu_bytes && size < state.result.mtu_tried_bytes;
    if (untested) queue_request(state, size);
  }
}

void HubProbe::handle_timeout(Instant now) {
  for (TargetState& state : targets_) {
    if (state.phase == Phase::kDone || state.deadline > now) continue;
    const int tries = state.phase == Phase::kReachability ? kTries : kTries / 2;
    if (state.tries < tries) {
      queue_round(now, state);
    } else {
      end_phase(now, state);
    }
  }
}

void HubProbe::end_phase(Instant now, TargetState& state) {
  enter_phase(now, state, state.phase == Phase::kFullMtu ? Phase::kMtuSearch : Phase::kDone);
}

std::optional<Transmit> HubProbe::poll_transmit(Instant now, Bytes slot) {
  for (TargetState& state : targets_) {
    for (Request& request : state.requests) {
      if (request.sent) continue;
      request.sent = now;
      const Endpoint& to = state.result.endpoint;
      const std::size_t size =
          stun::write_request({.transaction = request.transaction,
                               .want_clock = true,
                               .size = message_bytes(request.packet_bytes, to)},
                              slot);
      if (size > 0) return Transmit{.path = kSocket, .to = to, .size = size};
    }
  }
  return std::nullopt;
}

bool HubProbe::handle_response(Instant now, Wall wall, const Endpoint& from, ConstBytes datagram) {
  const auto message = stun::Message::parse(datagram);
  if (!message || message->type != stun::kBindingResponse) return false;
  for (TargetState& state : targets_) {
    if (state.result.endpoint != from) continue;
    const auto request =
        std::ranges::find(state.requests, message->transaction, &Request::transaction);
    if (request == state.requests.end() || !request->sent) continue;
    record_response(state, *request, now, wall, *message);
    const bool full_mtu_confirmed = state.result.mtu_bytes == state.result.mtu_tried_bytes;
    if (state.phase == Phase::kReachability) {
      enter_phase(now, state, Phase::kFullMtu);
    } else if (full_mtu_confirmed) {
      enter_phase(now, state, Phase::kDone);
    }
    return true;
  }
  return false;
}

void HubProbe::record_response(TargetState& state, const Request& request, Instant now, Wall wall,
                               const stun::Message& response) {
  ProbeResult& result = state.result;
  const Nanoseconds rtt = now - *request.sent;
  result.mtu_bytes = std::max(result.mtu_bytes, request.packet_bytes);
  result.mapped = response.xor_mapped ? response.xor_mapped : response.mapped;
  if (response.other) result.probe_port = response.other->port;
  if (result.rtt && *result.rtt <= rtt) return;
  // The lowest-RTT sample gives the most accurate clock offset.
  result.rtt = rtt;
  if (response.clock && response.clock->wall) {
    result.clock_offset = *response.clock->wall + rtt / 2 - wall;
  }
}

void HubProbe::handle_send_error(const Endpoint& to, ProbeSendError send_error) {
  for (TargetState& state : targets_) {
    if (state.result.endpoint == to) state.result.send_error = send_error;
  }
}

std::optional<Instant> HubProbe::next_timeout() const {
  std::optional<Instant> out;
  for (const TargetState& state : targets_) {
    if (state.phase != Phase::kDone) out = earlier(out, state.deadline);
  }
  return out;
}

std::vector<ProbeResult> HubProbe::results() const {
  std::vector<ProbeResult> out;
  for (const TargetState& state : targets_) out.push_back(state.result);
  return out;
}

}  // namespace ginnel::diagnostics

// Decides which of a session's flows are worth copying over a standby uplink.
//
// Copies reorder a flow and shorten its RTT, which slows a transfer down. A flow is therefore
// left out for seconds at a time if it looks like a transfer, or if some of it would not fit.
#pragma once
#include <algorithm>
#include <map>

#include "base/reader.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/transport_detector.h"

namespace ginnel::node {

// The queue that bytes, or packets, would form on a link that carries `rate` of them per second.
class LeakyBucket {
 public:
  Nanoseconds level(Instant now) const { return std::max(empty_at_, now) - now; }
  // The level saturates, so that a flood is forgotten soon after it has ended.
  void add(Instant now, std::size_t count, double rate) {
    const Nanoseconds time(static_cast<std::int64_t>(1e9 * static_cast<double>(count) / rate));
    empty_at_ = now + std::min<Nanoseconds>(level(now) + time, 2s);
  }

 private:
  Instant empty_at_;
};

class CopyFilter {
 public:
  enum class Verdict : std::uint8_t { kExcluded, kSparse, kRealTime };
  // A key frame may exceed the rate limit by this much.
  static constexpr Nanoseconds kBurst = 1s;

  // Call for every packet but TCP's. `rate_limit` is in bytes per second.
  Verdict classify(Instant now, const tunnel_arq::InnerPacket& packet, std::size_t bytes,
                   double rate_limit) {
    if (now >= next_sweep_) {
      next_sweep_ = now + 1s;
      std::erase_if(flows_, [&](const auto& flow) { return flow.second.is_idle(now); });
    }
    if (flows_.size() >= kFlowsMax && !flows_.contains(packet.flow)) return Verdict::kExcluded;
    Flow& flow = flows_[packet.flow];
    flow.used_at = now;
    const bool is_sparse = flow.at_sparse_rate.level(now) <= kSparseBurst;
    flow.at_sparse_rate.add(now, bytes, kTunables.queue.sparse_rate);
    flow.at_limit.add(now, bytes, rate_limit);
    flow.is_quic |= has_quic_long_header(packet.udp_payload);
    flow.like_transport = flow.transport.update(packet) ? flow.like_transport + 1 : 0;
    const bool is_transfer = flow.is_quic || (flow.like_transport >= kEvidenceMin && !is_sparse);
    if (is_transfer || flow.at_limit.level(now) > kBurst) exclude(now, packet);
    if (now < flow.excluded_until) return Verdict::kExcluded;
    return is_sparse ? Verdict::kSparse : Verdict::kRealTime;
  }
  // Excludes the flow of a packet that classify() has admitted, for some seconds.
  void exclude(Instant now, const tunnel_arq::InnerPacket& packet) {
    flows_.at(packet.flow).excluded_until = now + 10s;
  }

 private:
  static constexpr std::size_t kFlowsMax = 1024;
  static constexpr Nanoseconds kSparseBurst = 500ms;
  // Encrypted video passes for a transport now and then, but not for so many packets in a row.
  static constexpr std::uint64_t kEvidenceMin = 16;

  // Matches the handshake of versions 1 (RFC 9000 section 17.2) and 2 (RFC 9369).
  static bool has_quic_long_header(ConstBytes udp_payload) {
    Reader r(udp_payload);
    const bool is_long = r.u8() >= 0xc0;
    const std::uint32_t version = r.u32be();
    return is_long && (version == 1 || version == 0x6b3343cf);
  }

  struct Flow {
    bool is_idle(Instant now) const { return now >= std::max(used_at + 2s, excluded_until); }

    LeakyBucket at_sparse_rate, at_limit;
    tunnel_arq::TransportDetector transport;
    std::uint64_t like_transport = 0;  // packets in a row
    bool is_quic = false;
    Instant used_at, excluded_until;
  };

  std::map<std::uint32_t, Flow> flows_;
  Instant next_sweep_;
};

}  // namespace ginnel::node

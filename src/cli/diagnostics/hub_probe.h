// Probes hubs with STUN for reachability, RTT, our reflexive address, clock offset and path MTU.
// Sans-I/O.
//
//   kReachability --response--> kFullMtu --response--> kDone
//        | timeout                 | timeout
//        v                         v
//      kDone                   kMtuSearch --timeout--> kDone
//
// Responses are unauthenticated, so the results must be used for diagnostics only.
#pragma once
#include <array>
#include <optional>
#include <vector>

#include "base/core.h"
#include "base/rng.h"
#include "proto/stun/wire.h"

namespace ginnel::diagnostics {

struct ProbeTarget {
  Endpoint endpoint;
  std::size_t packet_bytes_max = 1500;  // MTU of the outgoing interface
};

// Why a probe could not be sent.
enum class ProbeSendError : std::uint8_t {
  kNone,
  kBlocked,  // by the host firewall
  kNoRoute,
  kTooBig,  // exceeds the MTU reported by ICMP
};

struct ProbeResult {
  Endpoint endpoint;
  std::optional<Nanoseconds> rtt;           // unset if unreachable
  std::optional<Endpoint> mapped;           // our reflexive address
  std::uint16_t probe_port = 0;             // alternate STUN port, or 0
  std::optional<Nanoseconds> clock_offset;  // hub clock minus local clock
  std::size_t mtu_bytes = 0;                // largest IP packet that got a response
  std::size_t mtu_tried_bytes = 0;          // largest IP packet sent
  ProbeSendError send_error = ProbeSendError::kNone;

  // Returns true if large packets are dropped without an ICMP error.
  bool is_black_hole() const {
    return rtt && mtu_bytes < mtu_tried_bytes && send_error != ProbeSendError::kTooBig;
  }
};

class HubProbe {
 public:
  // Further targets are ignored.
  static constexpr std::size_t kTargetsMax = 16;
  static constexpr int kTries = 4;  // halved after kReachability
  // RFC 8489 section 6.2.1 suggests 500 ms; an antipodal RTT is about 300 ms.
  static constexpr Nanoseconds kResponseTimeout = 400ms;
  // All IPv4 paths in real use carry at least this much (RFC 791 section 3.1).
  static constexpr std::size_t kPacketBytesMin = 576;

  HubProbe(const std::vector<ProbeTarget>& targets, Rng rng, Instant now);

  // Returns true if the datagram matches an outstanding request. `wall` is the local wall clock at
  // `now`.
  bool handle_response(Instant now, Wall wall, const Endpoint& from, ConstBytes datagram);
  void handle_send_error(const Endpoint& to, ProbeSendError send_error);
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Instant> next_timeout() const;

  bool is_done() const { return !next_timeout().has_value(); }
  // One result per target, in order.
  std::vector<ProbeResult> results() const;

 private:
  enum class Phase : std::uint8_t { kReachability, kFullMtu, kMtuSearch, kDone };
  struct Request {
    std::array<std::uint8_t, 16> transaction{};
    std::size_t packet_bytes = 0;
    std::optional<Instant> sent;
  };
  struct TargetState {
    ProbeResult result;
    Phase phase = Phase::kReachability;
    int tries = 0;
    Instant deadline;
    std::vector<Request> requests;  // in this phase, oldest first
  };

  void enter_phase(Instant now, TargetState& state, Phase phase);
  void queue_round(Instant now, TargetState& state);
  void queue_request(TargetState& state, std::size_t packet_bytes);
  void end_phase(Instant now, TargetState& state);
  static void record_response(TargetState& state, const Request& request, Instant now, Wall wall,
                              const stun::Message& response);

  Rng rng_;
  std::vector<TargetState> targets_;
};

}  // namespace ginnel::diagnostics

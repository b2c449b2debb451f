// Bodies of the path discovery frames. They travel inside the session, so neither a hub nor the
// network can forge them. Integers are little-endian, ports big-endian, addresses 16 bytes
// (IPv4-mapped) and reserved bits zero.
//
// CALL_ME_MAYBE (0x20), sent through a relay, asks the peer to probe the sender's candidates.
//    0               8        9          10           11       12
//    +---------------+--------+----------+------------+--------+--------------------------------
//    | transaction   | flags  | mapping  | filtering  | count  | count times: kind u8 |
//    | u64           | u8     | u8       | u8         | <= 16  |   address 16 | port u16be  (19)
//    +---------------+--------+----------+------------+--------+--------------------------------
//    flags:     bit 0 primed: the sender's NAT is open toward the receiver's known candidates
//               bit 1 reply: responds to a CALL_ME_MAYBE
//               bits 2 and 3: the sender has disabled hole punching, and port search
//    mapping:   0 unknown, 1 none, 2 EIM, 3 ADM, 4 APDM (RFC 4787)
//    filtering: 0 unknown, 1 none, 2 EIF, 3 ADF, 4 APDF
//    kind:      0 host, 1 server-reflexive, 2 mapped, 3 public
//
// PROBE (0x21) checks connectivity and path MTU.
//    0               8               12       13
//    +---------------+---------------+--------+--------------------------------
//    | transaction   | sequence u32  | flags  | zero padding, to test the MTU
//    | u64, random   |               | u8     | and to prevent amplification
//    +---------------+---------------+--------+--------------------------------
//    flags:     bit 0 nominate: the sender has switched to this path
//
// PROBE_RESPONSE (0x22) is sent back over the probe's path.
//    0               8               12            28         30                     32
//    +---------------+---------------+-------------+----------+----------------------+
//    | transaction   | sequence u32  | observed    | observed | size of the probe's  |
//    | (echoed)      | (echoed)      | address 16  | port     | datagram u16         |
//    +---------------+---------------+-------------+----------+----------------------+
//
// MEASURE (0x26) samples a path's quality: sequence u32, detour u8, carries_less u8, RTT u32 (us),
// loss u16 (of 65535), verdict u8, last change u8, and 12 zeros to match the response's size.
//
// MEASURE_ACK (0x27) is sent back over the same path: sequence u32, preference u8, saturated u8,
// sent bytes u64, received bytes u64, minimum RTT u32 (us).
//
// TRIAL (0x29) is one step of a trial (trial.h): id u32, step u8, rate u32, goal u8, is_sender
// u8, is_fresh_port u8, train u8, value u32. Filler continues with zeros.
#pragma once
#include "proto/path/candidate.h"
#include "proto/path/preference.h"
#include "proto/path/selection.h"
#include "proto/stun/nat_class.h"
#include "proto/wire/frame.h"

namespace ginnel::path {

using wire::FrameType;

struct CallMeMaybe {
  static constexpr FrameType kType = FrameType::kCallMeMaybe;
  std::uint64_t transaction = 0;
  bool primed = false;
  bool reply = false;
  stun::NatClass nat;
  std::vector<Candidate> candidates;  // at most kCandidatesMax
  bool punch_disabled = false;
  bool search_disabled = false;

  static void layout(auto& codec, auto& x) {
    codec(x.transaction);
    codec.flags(x.primed, x.reply, x.punch_disabled, x.search_disabled);
    codec(x.nat.mapping, x.nat.filtering);
    codec.require(x.nat.mapping <= stun::Mapping::kApdm);
    codec.require(x.nat.filtering <= stun::Filtering::kApdf);
    codec.list(x.candidates, kCandidatesMax);
  }
  friend bool operator==(const CallMeMaybe&, const CallMeMaybe&) = default;
};

struct Probe {
  static constexpr FrameType kType = FrameType::kProbe;
  static constexpr std::size_t kFixedBytes = 13;
  std::uint64_t transaction = 0;
  std::uint32_t sequence = 0;
  bool nominate = false;
  std::size_t padding = 0;  // in bytes

  static void layout(auto& codec, auto& x) {
    codec(x.transaction, x.sequence, x.nominate);
    codec.padding(x.padding);
  }
  friend bool operator==(const Probe&, const Probe&) = default;
};

struct ProbeResponse {
  static constexpr FrameType kType = FrameType::kProbeResponse;
  static constexpr std::size_t kBytes = 32;
  std::uint64_t transaction = 0;
  std::uint32_t sequence = 0;
  Endpoint observed;  // all zero over a relay
  std::uint16_t received_bytes = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.transaction, x.sequence, x.observed, x.received_bytes);
  }
  friend bool operator==(const ProbeResponse&, const ProbeResponse&) = default;
};

struct Measure {
  static constexpr FrameType kType = FrameType::kMeasure;
  enum class Detour : std::uint8_t { kNone, kThisPath, kOtherPath };
  std::uint32_t sequence = 0;  // shared by all paths
  Detour detour = Detour::kNone;
  // The sender's results for this path.
  bool carries_less = false;
  std::uint32_t rtt_us = 0;  // 0 if unknown
  std::uint16_t loss = 0;
  Explanation explanation{};  // of its choice

  static void layout(auto& codec, auto& x) {
    auto& [verdict, last_change] = x.explanation;
    codec(x.sequence, x.detour, x.carries_less, x.rtt_us, x.loss, verdict, last_change);
    codec.zeros(12);
    codec.require(x.detour <= Detour::kOtherPath);
    codec.require(!is_move(verdict) && last_change <= Verdict::kFailover);
  }
  friend bool operator==(const Measure&, const Measure&) = default;
};

// One end's view of a session's traffic.
struct Traffic {
  bool is_saturated = false;  // congestion control limits what this end sends
  std::uint64_t sent_bytes = 0;
  std::uint64_t received_bytes = 0;
  // From the congestion controller while it limits all that this end sends, otherwise 0.
  std::uint32_t min_rtt_us = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.is_saturated, x.sent_bytes, x.received_bytes, x.min_rtt_us);
  }
  friend bool operator==(const Traffic&, const Traffic&) = default;
};

struct MeasureAck {
  static constexpr FrameType kType = FrameType::kMeasureAck;
  std::uint32_t sequence = 0;
  Preference preference = Preference::kAuto;
  Traffic traffic;

  static void layout(auto& codec, auto& x) {
    codec(x.sequence, x.preference, x.traffic);
    codec.require(x.preference <= Preference::kDirect);
  }
  friend bool operator==(const MeasureAck&, const MeasureAck&) = default;
};

struct TrialPlan {
  static constexpr std::uint32_t kRateMin = 16'000, kRateMax = 12'500'000;
  enum class Goal : std::uint8_t {
    kReach,    // does a fresh port work where the old one does not?
    kMeasure,  // what does the alternative carry?
    kCompare,  // does it carry more than the path in use can?
    kTcp,      // likewise, for a TCP connection; since wire version 5
    kCost,     // does a fresh port have less delay or loss? Since wire version 6
  };
  std::uint32_t rate = kRateMin;  // of the path in use, in bytes per second
  Goal goal = Goal::kReach;
  bool is_sender = false;  // this end sends the filler
  bool is_fresh_port = false;

  static void layout(auto& codec, auto& x) {
    codec(x.rate, x.goal, x.is_sender, x.is_fresh_port);
    codec.require(x.rate >= kRateMin && x.rate <= kRateMax && x.goal <= Goal::kCost);
  }
  friend bool operator==(const TrialPlan&, const TrialPlan&) = default;
};

struct TrialFrame {
  static constexpr FrameType kType = FrameType::kTrial;
  static constexpr int kFillerBytes = 1168;  // with the frame header; fits every path
  static constexpr int kHeaderBytes = 20;    // what precedes the zeros
  enum class Step : std::uint8_t {
    kInvite,
    kOffer,  // `value` is the external port of the new socket
    kAnswer,
    kStart,   // `value` is the cookie, once known
    kReady,   // `value` is the cookie
    kFiller,  // `value` is the position in the train
    kEnd,
    kReport,  // `value` is the rate
    kCheck,
    kCheckReply,  // `value` is that of the check
    kKept,
  };
  std::uint32_t id = 0;
  Step step = Step::kStart;
  TrialPlan plan;
  std::uint8_t train = 0;
  std::uint32_t value = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.id, x.step, x.plan, x.train, x.value);
    codec.require(x.step <= Step::kKept);
    if (x.step == Step::kFiller) codec.zeros(kFillerBytes - kHeaderBytes);
  }
  friend bool operator==(const TrialFrame&, const TrialFrame&) = default;
};

}  // namespace ginnel::path

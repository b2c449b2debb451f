// The messages of the election (docs/protocol.md, section 12), in the encoding of
// proto/records/codec.h. The sender is the session's peer.
#pragma once
#include <variant>

#include "base/instant.h"
#include "proto/raft/quorum_certificate.h"

namespace ginnel::raft {

enum class Campaign : std::uint8_t {
  kProbe,    // never granted; lets a member that cannot lead exchange configurations
  kPreVote,  // for the term after the sender's; changes no state
  kElection,
  kTransfer,  // initiated by the leader; overrides its lease
};
struct RequestVote {
  Campaign campaign = Campaign::kProbe;
  static auto fields(auto& x) { return std::tie(x.campaign); }
  friend bool operator==(const RequestVote&, const RequestVote&) = default;
};
struct VoteResponse {
  Term granted_term = 0;     // 0 if the request was denied
  crypto::Signature vote{};  // zeros for a pre-vote
  static auto fields(auto& x) { return std::tie(x.granted_term, x.vote); }
  friend bool operator==(const VoteResponse&, const VoteResponse&) = default;
};
struct Heartbeat {
  Instant lease_end;                   // on the leader's clock
  std::uint16_t election_timeout = 0;  // ms; the receiver grants no votes for this long
  std::uint64_t committed_version = 0;
  std::uint64_t admitted_nonce = 0;
  static auto fields(auto& x) {
    return std::tie(x.lease_end, x.election_timeout, x.committed_version, x.admitted_nonce);
  }
  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};
struct HeartbeatAck {
  Instant lease_end;  // echoed
  static auto fields(auto& x) { return std::tie(x.lease_end); }
  friend bool operator==(const HeartbeatAck&, const HeartbeatAck&) = default;
};
struct TimeoutNow {  // starts a leadership transfer
  static auto fields(auto&) { return std::tie(); }
  friend bool operator==(const TimeoutNow&, const TimeoutNow&) = default;
};

struct Message {
  using Payload = std::variant<RequestVote, VoteResponse, Heartbeat, HeartbeatAck, TimeoutNow>;

  Term term = 0;
  ConfigId config;
  std::uint64_t nonce = 0;  // nonzero while the sender must not count toward a quorum
  Payload payload;
  std::optional<QuorumCertificate> certificate{};  // if the receiver's may be older
  static auto fields(auto& x) {
    return std::tie(x.term, x.config, x.nonce, x.payload, x.certificate);
  }
  friend bool operator==(const Message&, const Message&) = default;
};

// Why a member has no leader.
enum class Outage : std::uint8_t {
  kNone,
  kElecting,         // a healthy majority responds
  kNoQuorum,         // too few voters respond
  kVotersLostState,  // enough voters respond, but too few of them may vote
  kLostState,
  kSuperseded,  // a newer certificate exists that this member cannot accept
  kDiskFailure,
  kTermsExhausted,
  kExternal,  // the hub uses etcd instead of Raft
};

struct Announcement {
  Outage outage = Outage::kNone;
  std::optional<QuorumCertificate> certificate;
  static auto fields(auto& x) { return std::tie(x.outage, x.certificate); }
};

// A hub's announcement of the Master chosen by an external election (etcd).
struct ExternalLeader {
  Id id;
  Fence fence = 0;
  bool has_lease = false;  // authoritative only from the Master itself
  static auto fields(auto& x) { return std::tie(x.id, x.fence, x.has_lease); }
  friend bool operator==(const ExternalLeader&, const ExternalLeader&) = default;
};

std::optional<Message> parse_message(ConstBytes body);
std::optional<Announcement> parse_announcement(ConstBytes body);
std::optional<ExternalLeader> parse_external_leader(ConstBytes body);

}  // namespace ginnel::raft

// ELECTION and MASTER messages (docs/protocol.md, section 12). The sender is the session's peer.
#pragma once
#include <variant>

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
  friend bool operator==(const RequestVote&, const RequestVote&) = default;
};
struct VoteResponse {
  Term granted_term = 0;     // 0 if the request was denied
  crypto::Signature vote{};  // zeros for a pre-vote
  friend bool operator==(const VoteResponse&, const VoteResponse&) = default;
};
struct Heartbeat {
  Instant lease_end;                   // on the leader's clock
  std::uint16_t election_timeout = 0;  // ms; the receiver grants no votes for this long
  std::uint64_t committed_version = 0;
  std::uint64_t admitted_nonce = 0;
  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};
struct HeartbeatAck {
  Instant lease_end;  // echoed
  friend bool operator==(const HeartbeatAck&, const HeartbeatAck&) = default;
};
struct TimeoutNow {  // starts a leadership transfer
  friend bool operator==(const TimeoutNow&, const TimeoutNow&) = default;
};

struct Message {
  static constexpr std::size_t kBytesMax = 41 + 72 + QuorumCertificate::kBytesMax;
  using Payload = std::variant<RequestVote, VoteResponse, Heartbeat, HeartbeatAck, TimeoutNow>;

  Term term = 0;
  ConfigId config;
  std::uint64_t nonce = 0;  // nonzero while the sender must not count toward a quorum
  Payload payload;
  std::optional<QuorumCertificate> certificate{};  // if the receiver's may be older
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
  static constexpr std::size_t kBytesMax = 1 + QuorumCertificate::kBytesMax;

  Outage outage = Outage::kNone;
  std::optional<QuorumCertificate> certificate;
};

Result<Message, wire::Drop> parse_message(ConstBytes body);
void encode(const Message& message, Writer& w);
Result<Announcement, wire::Drop> parse_announcement(ConstBytes body);
void encode(const Announcement& announcement, Writer& w);

}  // namespace ginnel::raft

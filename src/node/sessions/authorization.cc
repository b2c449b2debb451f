#include "node/sessions/authorization.h"

#include <algorithm>
#include <array>

namespace ginnel::node {
namespace {

using wire::ControlType;
using wire::FrameType;
using GossipKind = wire::Gossip::Kind;

constexpr std::array kFrames = std::to_array<AuthorizationRule<FrameType>>({
    {FrameType::kHello, From::kAnyone, To::kAnyNode, "HELLO"},
    {FrameType::kJoin, From::kAnyone, To::kAnyNode, "JOIN"},  // non-hubs reject it
    {FrameType::kRejected, From::kAnyone, To::kAnyNode, "REJECTED"},
    {FrameType::kProof, From::kAnyone, To::kAnyNode, "PROOF"},  // signed records
    {FrameType::kLease, From::kAnyone, To::kAnyNode, "LEASE"},  // likewise
    {FrameType::kGoodbye, From::kMember, To::kAnyNode, "GOODBYE"},
    {FrameType::kPing, From::kMember, To::kAnyNode, "PING"},
    {FrameType::kPong, From::kMember, To::kAnyNode, "PONG"},
    {FrameType::kNumbered, From::kMember, To::kAnyNode, "NUMBERED"},
    {FrameType::kAck, From::kMember, To::kAnyNode, "ACK"},
    {FrameType::kRepaired, From::kMember, To::kAnyNode, "REPAIRED"},
    {FrameType::kLossReport, From::kMember, To::kAnyNode, "LOSS_REPORT"},
    {FrameType::kOriginal, From::kMember, To::kAnyNode, "ORIGINAL"},
    {FrameType::kCopy, From::kMember, To::kAnyNode, "COPY"},
    {FrameType::kCopyRequest, From::kMember, To::kAnyNode, "COPY_REQUEST"},
    {FrameType::kStandby, From::kRegistered, To::kHub, "STANDBY"},
    {FrameType::kStandbyAck, From::kOurHub, To::kAnyNode, "STANDBY_ACK"},
    {FrameType::kRegister, From::kMember, To::kHub, "REGISTER"},
    {FrameType::kRegistered, From::kOurHub, To::kAnyNode, "REGISTERED"},
    {FrameType::kHeartbeat, From::kMember, To::kHub, "HEARTBEAT"},  // handler checks registration
    {FrameType::kHeartbeatAck, From::kOurHub, To::kAnyNode, "HEARTBEAT_ACK"},
    {FrameType::kRelayRate, From::kMember, To::kAnyNode, "RELAY_RATE"},    // from our relays
    {FrameType::kRelayBind, From::kMember, To::kAnyNode, "RELAY_BIND"},    // to peer relays
    {FrameType::kRelayBound, From::kMember, To::kAnyNode, "RELAY_BOUND"},  // if requested
    {FrameType::kCallMeMaybe, From::kMember, To::kAnyNode, "CALL_ME_MAYBE"},
    {FrameType::kProbe, From::kMember, To::kAnyNode, "PROBE"},
    {FrameType::kProbeResponse, From::kMember, To::kAnyNode, "PROBE_RESPONSE"},
    {FrameType::kCheck, From::kMember, To::kAnyNode, "CHECK"},
    {FrameType::kCheckAck, From::kMember, To::kAnyNode, "CHECK_ACK"},
    {FrameType::kDialMe, From::kMember, To::kAnyNode, "DIAL_ME"},
    {FrameType::kMeasure, From::kMember, To::kAnyNode, "MEASURE"},
    {FrameType::kMeasureAck, From::kMember, To::kAnyNode, "MEASURE_ACK"},
    {FrameType::kPortSearch, From::kMember, To::kAnyNode, "PORT_SEARCH"},
    {FrameType::kTrial, From::kMember, To::kAnyNode, "TRIAL"},
    {FrameType::kAddressCheck, From::kMember, To::kHub, "ADDRESS_CHECK"},
    {FrameType::kAddressChallenge, From::kOurHub, To::kAnyNode, "ADDRESS_CHALLENGE"},
    {FrameType::kSearchRequest, From::kMember, To::kHub, "SEARCH_REQUEST"},
    {FrameType::kSearchGrant, From::kOurHub, To::kAnyNode, "SEARCH_GRANT"},
    {FrameType::kKcp, From::kMember, To::kAnyNode, "KCP"},
    {FrameType::kKcpWindow, From::kMember, To::kAnyNode, "KCP_WINDOW"},
    {FrameType::kDatagram, From::kMember, To::kAnyNode, "DATAGRAM"},
    {FrameType::kFragment, From::kAnyone, To::kAnyNode, "FRAGMENT"},  // payload is rechecked
    {FrameType::kGossip, From::kMember, To::kAnyNode, "GOSSIP"},
    {FrameType::kElection, From::kMember, To::kAnyNode, "ELECTION"},  // Raft members only
});

constexpr std::array kGossip = std::to_array<AuthorizationRule<GossipKind>>({
    {GossipKind::kEmpty, From::kMember, To::kAnyNode, "EMPTY"},
    {GossipKind::kDatagram, From::kMember, To::kAnyNode, "DATAGRAM"},
    {GossipKind::kKcp, From::kMember, To::kAnyNode, "KCP"},
    {GossipKind::kKcpWindow, From::kMember, To::kAnyNode, "KCP_WINDOW"},
    {GossipKind::kForward, From::kMember, To::kHub, "FORWARD"},
    {GossipKind::kForwarded, From::kOurHub, To::kAnyNode, "FORWARDED"},
});

constexpr std::array kControl = std::to_array<AuthorizationRule<ControlType>>({
    {ControlType::kDirectory, From::kOurHub, To::kAnyNode, "DIRECTORY"},
    {ControlType::kWatch, From::kMember, To::kHub, "WATCH"},        // served once it is registered
    {ControlType::kProfile, From::kMember, To::kHub, "PROFILE"},    // likewise
    {ControlType::kAnnounce, From::kMember, To::kHub, "ANNOUNCE"},  // likewise
    {ControlType::kDenied, From::kMember, To::kAnyNode, "DENIED"},
    {ControlType::kHealth, From::kMember, To::kAnyNode, "HEALTH"},
    {ControlType::kResyncRequest, From::kOurHub, To::kAnyNode, "RESYNC_REQUEST"},
    {ControlType::kRenew, From::kMember, To::kHub, "RENEW"},
    {ControlType::kMessageAck, From::kMember, To::kAnyNode, "MESSAGE_ACK"},
    {ControlType::kMessageNack, From::kMember, To::kAnyNode, "MESSAGE_NACK"},
    {ControlType::kMessageFailed, From::kMember, To::kAnyNode, "MESSAGE_FAILED"},
    {ControlType::kCredit, From::kMember, To::kAnyNode, "CREDIT"},
    {ControlType::kRecall, From::kMember, To::kAnyNode, "RECALL"},
    {ControlType::kGoAway, From::kMember, To::kAnyNode, "GOAWAY"},
    {ControlType::kCancel, From::kMember, To::kAnyNode, "CANCEL"},
    {ControlType::kKcpStreamReset, From::kMember, To::kAnyNode, "KCP_STREAM_RESET"},
    {ControlType::kStreamReset, From::kMember, To::kAnyNode, "STREAM_RESET"},
    {ControlType::kMaster, From::kMember, To::kAnyNode, "MASTER"},  // signed by the voters
    {ControlType::kLinksRequest, From::kRegistered, To::kHub, "LINKS_REQUEST"},
    {ControlType::kLinks, From::kOurHub, To::kAnyNode, "LINKS"},
    {ControlType::kSightingsRequest, From::kRegistered, To::kHub, "SIGHTINGS_REQUEST"},  // admins
    {ControlType::kSightings, From::kOurHub, To::kAnyNode, "SIGHTINGS"},
    {ControlType::kResyncResponse, From::kMember, To::kHub, "RESYNC_RESPONSE"},
    {ControlType::kConfChangeRequest, From::kHub, To::kHub, "CONF_CHANGE_REQUEST"},
    {ControlType::kExternalLeader, From::kOurHub, To::kAnyNode, "EXTERNAL_LEADER"},
    {ControlType::kRecords, From::kMember, To::kAnyNode, "RECORDS"},  // each is signed
    {ControlType::kLockRequest, From::kMember, To::kHub, "LOCK_REQUEST"},
    {ControlType::kLockResponse, From::kMember, To::kAnyNode, "LOCK_RESPONSE"},  // from the Master
});

bool satisfies(const SenderRole& sender, From from) {
  switch (from) {
    case From::kAnyone: return true;
    case From::kMember: return sender.is_member;
    case From::kRegistered: return sender.is_member && sender.is_registered;
    case From::kHub: return sender.is_member && sender.is_hub;
    case From::kOurHub: return sender.is_member && sender.is_our_hub;
  }
  return false;
}

template <class Type>
const AuthorizationRule<Type>* find(std::span<const AuthorizationRule<Type>> rules, Type type) {
  const auto rule = std::ranges::find(rules, type, &AuthorizationRule<Type>::type);
  return rule == rules.end() ? nullptr : &*rule;
}

// Every frame is checked, so its rule is found without a search.
constexpr auto kFrameRuleByType = [] {
  std::array<const AuthorizationRule<FrameType>*, 256> out{};
  for (const auto& rule : kFrames) out[static_cast<std::uint8_t>(rule.type)] = &rule;
  return out;
}();

template <class Type>
bool allows(const AuthorizationRule<Type>* rule, const SenderRole& sender, bool to_hub) {
  return rule && satisfies(sender, rule->from) && (to_hub || rule->to == To::kAnyNode);
}

template <class Type>
std::string_view rule_name(const AuthorizationRule<Type>* rule) {
  return rule ? rule->name : std::string_view();
}

}  // namespace

std::span<const AuthorizationRule<FrameType>> frame_rules() { return kFrames; }
std::span<const AuthorizationRule<GossipKind>> gossip_rules() { return kGossip; }
std::span<const AuthorizationRule<ControlType>> control_rules() { return kControl; }

bool is_authorized(FrameType type, const SenderRole& sender, bool to_hub) {
  return allows(kFrameRuleByType[static_cast<std::uint8_t>(type)], sender, to_hub);
}

bool is_authorized(GossipKind kind, const SenderRole& sender, bool to_hub) {
  return allows(find(gossip_rules(), kind), sender, to_hub);
}

bool is_authorized(ControlType type, const SenderRole& sender, bool to_hub) {
  return allows(find(control_rules(), type), sender, to_hub);
}

std::string_view name_of(FrameType type) { return rule_name(find(frame_rules(), type)); }
std::string_view name_of(GossipKind kind) { return rule_name(find(gossip_rules(), kind)); }
std::string_view name_of(ControlType type) { return rule_name(find(control_rules(), type)); }

}  // namespace ginnel::node

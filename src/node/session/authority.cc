#include "node/session/authority.h"

#include <algorithm>
#include <array>

namespace ginnel::node {
namespace {

using control::ControlType;
using control::FrameType;
using GossipKind = control::Gossip::Kind;

constexpr std::array kFrames = std::to_array<AuthorityRow<FrameType>>({
    {FrameType::kHello, From::kAnybody, To::kAnyNode, "HELLO"},
    {FrameType::kJoin, From::kAnybody, To::kAnyNode, "JOIN"},  // a node that is no hub answers so
    {FrameType::kRefused, From::kAnybody, To::kAnyNode, "REFUSED"},
    {FrameType::kGoodbye, From::kMember, To::kAnyNode, "GOODBYE"},
    {FrameType::kPing, From::kMember, To::kAnyNode, "PING"},
    {FrameType::kPong, From::kMember, To::kAnyNode, "PONG"},
    {FrameType::kNumbered, From::kMember, To::kAnyNode, "NUMBERED"},
    {FrameType::kReceipt, From::kMember, To::kAnyNode, "RECEIPT"},
    {FrameType::kRepaired, From::kMember, To::kAnyNode, "REPAIRED"},
    {FrameType::kLosses, From::kMember, To::kAnyNode, "LOSSES"},
    {FrameType::kRegister, From::kMember, To::kHub, "REGISTER"},
    {FrameType::kRegistered, From::kOurHub, To::kAnyNode, "REGISTERED"},
    {FrameType::kHeartbeat, From::kMember, To::kHub, "HEARTBEAT"},  // if not attached: told so
    {FrameType::kHeartbeatAck, From::kOurHub, To::kAnyNode, "HEARTBEAT_ACK"},
    {FrameType::kRelayRate, From::kOurHub, To::kAnyNode, "RELAY_RATE"},
    {FrameType::kCallMeMaybe, From::kMember, To::kAnyNode, "CALL_ME_MAYBE"},
    {FrameType::kProbe, From::kMember, To::kAnyNode, "PROBE"},
    {FrameType::kProbeAnswer, From::kMember, To::kAnyNode, "PROBE_ANSWER"},
    {FrameType::kCheck, From::kMember, To::kAnyNode, "CHECK"},
    {FrameType::kChecked, From::kMember, To::kAnyNode, "CHECKED"},
    {FrameType::kDialMe, From::kMember, To::kAnyNode, "DIAL_ME"},
    {FrameType::kKcp, From::kMember, To::kAnyNode, "KCP"},
    {FrameType::kKcpBack, From::kMember, To::kAnyNode, "KCP_BACK"},
    {FrameType::kDatagram, From::kMember, To::kAnyNode, "DATAGRAM"},
    {FrameType::kFragment, From::kAnybody, To::kAnyNode,
     "FRAGMENT"},  // its content is checked again
    {FrameType::kGossip, From::kMember, To::kAnyNode, "GOSSIP"},
    {FrameType::kElection, From::kMember, To::kAnyNode, "ELECTION"},  // of the roster's members
});

constexpr std::array kGossip = std::to_array<AuthorityRow<GossipKind>>({
    {GossipKind::kNothing, From::kMember, To::kAnyNode, "nothing"},
    {GossipKind::kDatagram, From::kMember, To::kAnyNode, "datagram"},
    {GossipKind::kLane, From::kMember, To::kAnyNode, "lane"},
    {GossipKind::kLaneBack, From::kMember, To::kAnyNode, "lane back"},
    {GossipKind::kForward, From::kMember, To::kHub, "forward"},
    {GossipKind::kForwarded, From::kOurHub, To::kAnyNode, "forwarded"},
});

constexpr std::array kControl = std::to_array<AuthorityRow<ControlType>>({
    {ControlType::kSnapshotBegin, From::kOurHub, To::kAnyNode, "SNAPSHOT_BEGIN"},
    {ControlType::kRows, From::kOurHub, To::kAnyNode, "ROWS"},
    {ControlType::kSnapshotEnd, From::kOurHub, To::kAnyNode, "SNAPSHOT_END"},
    {ControlType::kDelta, From::kOurHub, To::kAnyNode, "DELTA"},
    {ControlType::kIssuer, From::kOurHub, To::kAnyNode, "ISSUER"},
    {ControlType::kSnapshotRequest, From::kAttached, To::kHub, "SNAPSHOT_REQUEST"},
    {ControlType::kRevocations, From::kMember, To::kAnyNode, "REVOCATIONS"},
    {ControlType::kRules, From::kMember, To::kAnyNode, "RULES"},  // signed by the network key
    {ControlType::kAmendment, From::kMember, To::kAnyNode, "AMENDMENT"},  // by that, or by a hub
    {ControlType::kDenied, From::kMember, To::kAnyNode, "DENIED"},
    {ControlType::kRecall, From::kOurHub, To::kAnyNode, "RECALL"},
    {ControlType::kRenew, From::kMember, To::kHub, "RENEW"},
    {ControlType::kRenewed, From::kOurHub, To::kAnyNode, "RENEWED"},
    {ControlType::kNotRenewed, From::kOurHub, To::kAnyNode, "NOT_RENEWED"},
    {ControlType::kTaken, From::kMember, To::kAnyNode, "TAKEN"},
    {ControlType::kNotTaken, From::kMember, To::kAnyNode, "NOT_TAKEN"},
    {ControlType::kCancel, From::kMember, To::kAnyNode, "CANCEL"},
    {ControlType::kHubs, From::kMember, To::kAnyNode, "HUBS"},  // each record is signed by its hub
    {ControlType::kHubsWanted, From::kMember, To::kAnyNode, "HUBS_WANTED"},
    {ControlType::kLaneReset, From::kMember, To::kAnyNode, "LANE_RESET"},
    {ControlType::kStreamReset, From::kMember, To::kAnyNode, "STREAM_RESET"},
    {ControlType::kMaster, From::kHub, To::kAnyNode, "MASTER"},  // signed by the voters
    {ControlType::kLinksRequest, From::kAttached, To::kHub, "LINKS_REQUEST"},
    {ControlType::kLinks, From::kOurHub, To::kAnyNode, "LINKS"},
    {ControlType::kKnown, From::kMember, To::kHub, "KNOWN"},
    {ControlType::kOffer, From::kMember, To::kAnyNode, "OFFER"},  // of a peer: its own, to a hub
    {ControlType::kWish, From::kMember, To::kHub, "WISH"},  // of hubs alone; the handler looks
    {ControlType::kHolder, From::kOurHub, To::kAnyNode, "HOLDER"},
    {ControlType::kHeld, From::kHub, To::kHub, "HELD"},
    {ControlType::kRecords, From::kHub, To::kHub, "RECORDS"},
    {ControlType::kKeyHolders, From::kMember, To::kHub, "KEY_HOLDERS"},  // signed by that key
    {ControlType::kLock, From::kMember, To::kHub, "LOCK"},
    {ControlType::kLocked, From::kMember, To::kAnyNode, "LOCKED"},  // of the Master
});

bool meets(const Sender& sender, From from) {
  switch (from) {
    case From::kAnybody: return true;
    case From::kMember: return sender.is_member;
    case From::kAttached: return sender.is_member && sender.is_attached;
    case From::kHub: return sender.is_member && sender.is_hub;
    case From::kOurHub: return sender.is_member && sender.is_our_hub;
  }
  return false;
}

template <class Type>
const AuthorityRow<Type>* find(std::span<const AuthorityRow<Type>> rows, Type type) {
  const auto row = std::ranges::find(rows, type, &AuthorityRow<Type>::type);
  return row == rows.end() ? nullptr : &*row;
}

template <class Type>
bool allows(const AuthorityRow<Type>* row, const Sender& sender, bool to_hub) {
  return row && meets(sender, row->from) && (to_hub || row->to == To::kAnyNode);
}

template <class Type>
std::string_view name_in(const AuthorityRow<Type>* row) {
  return row ? row->name : std::string_view();
}

}  // namespace

std::span<const AuthorityRow<FrameType>> frame_rows() { return kFrames; }
std::span<const AuthorityRow<GossipKind>> gossip_rows() { return kGossip; }
std::span<const AuthorityRow<ControlType>> control_rows() { return kControl; }

bool may_send(FrameType type, const Sender& sender, bool to_hub) {
  return allows(find(frame_rows(), type), sender, to_hub);
}

bool may_send(GossipKind kind, const Sender& sender, bool to_hub) {
  return allows(find(gossip_rows(), kind), sender, to_hub);
}

bool may_send(ControlType type, const Sender& sender, bool to_hub) {
  return allows(find(control_rows(), type), sender, to_hub);
}

std::string_view name_of(FrameType type) { return name_in(find(frame_rows(), type)); }
std::string_view name_of(GossipKind kind) { return name_in(find(gossip_rows(), kind)); }
std::string_view name_of(ControlType type) { return name_in(find(control_rows(), type)); }

}  // namespace ginnel::node

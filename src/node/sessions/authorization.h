// Role-based authorization of frames and control messages, checked before dispatch. Types without a
// rule are rejected, so add one for every new message. Rules only cover the sender's role; handlers
// must still authorize the content. See SECURITY.md.
#pragma once
#include <span>
#include <string_view>

#include "proto/wire/control_message.h"
#include "proto/wire/frame.h"
#include "proto/wire/gossip.h"

namespace ginnel::node {

// The authenticated roles of a session's peer.
struct SenderRole {
  bool is_member = false;      // its certificate is accepted
  bool is_registered = false;  // a member that is registered here
  bool is_hub = false;         // a member with a hub's certificate
  bool is_our_hub = false;     // a hub that this node registers with
};

// Required sender role.
enum class From : std::uint8_t { kAnyone, kMember, kRegistered, kHub, kOurHub };
// Required receiver role. Only hubs have a Registrar, so a handler that uses it without a check for
// null needs kHub.
enum class To : std::uint8_t { kAnyNode, kHub };

template <class Type>
struct AuthorizationRule {
  Type type;
  From from;
  To to;
  std::string_view name;  // as in docs/protocol.md
};

std::span<const AuthorizationRule<wire::FrameType>> frame_rules();
std::span<const AuthorizationRule<wire::Gossip::Kind>> gossip_rules();
std::span<const AuthorizationRule<wire::ControlType>> control_rules();

bool is_authorized(wire::FrameType type, const SenderRole& sender, bool to_hub);
// For the content of a GOSSIP frame.
bool is_authorized(wire::Gossip::Kind kind, const SenderRole& sender, bool to_hub);
bool is_authorized(wire::ControlType type, const SenderRole& sender, bool to_hub);

// Returns an empty string for a type without a rule.
std::string_view name_of(wire::FrameType type);
std::string_view name_of(wire::Gossip::Kind kind);
std::string_view name_of(wire::ControlType type);

}  // namespace ginnel::node

// How a node treats each type of frame, whatever its content. The table is in frame_traits.cc.
// Who may send a frame depends on roles that this layer does not know, and is decided by
// node/sessions/authorization.h.
#pragma once
#include "proto/wire/frame.h"

namespace ginnel::wire {

// The defaults apply to an unknown type.
struct FrameTraits {
  // Whether the frame marks its session as in use, which keeps the session and its paths
  // maintained. The HELLO, GOSSIP, NUMBERED and ACK frames that a sender adds to a packet by itself
  // are not examined.
  enum class Use : std::uint8_t {
    kAlways,
    kIfSent,  // the receiver may have no need for the session
    // The frame results from the session being in use, so it would keep it in use forever. For
    // example, two relays would keep renewing their slots at each other.
    kNever,
  };
  // What the frame costs of its sender's budget for control work. Only a frame with a cost is
  // dropped when the budget is spent.
  enum class Cost : std::uint8_t {
    kFree,  // it carries application data, or contents that are charged by themselves
    // Free among the first frames of a packet, because dropping it would look like the failure of a
    // node or a path.
    kLiveness,
    kParsing,
    kSignatures,  // the body may consist of nothing but signed items
  };
  enum class Packing : std::uint8_t {
    kShared,
    // It needs a packet of its own, because a packet full of them would cost the receiver far more
    // than the sender.
    kAlone,
    // It elicits a separate reply to a source that may be spoofed, so it needs a packet of its own,
    // and must not arrive in fragments either.
    kAloneWhole,
  };
  // What the source address means for a packet that contains only this frame.
  enum class Source : std::uint8_t {
    kInUse,
    kUnderTest,  // the sender only tests this path, so the receiver must not move the session there
    // It has used a standby uplink, so it says nothing about the session's route, not even if it
    // has come through the same relay.
    kOverStandby,
  };

  FrameType type = FrameType::kPadding;
  Use use = Use::kAlways;
  Cost cost = Cost::kParsing;
  Packing packing = Packing::kShared;
  Source source = Source::kInUse;
};

const FrameTraits& traits_of(FrameType type);

// Returns true if the decrypted packet starts with a frame whose source is Source::kOverStandby.
inline bool is_from_standby(ConstBytes packet) {
  return !packet.empty() &&
         traits_of(static_cast<FrameType>(packet[0])).source == FrameTraits::Source::kOverStandby;
}

}  // namespace ginnel::wire

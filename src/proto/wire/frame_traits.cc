#include "proto/wire/frame_traits.h"

#include <array>

namespace ginnel::wire {
namespace {

constexpr auto kTraitsByType = [] {
  using enum FrameType;
  using enum FrameTraits::Use;
  using enum FrameTraits::Cost;
  using enum FrameTraits::Packing;
  using enum FrameTraits::Source;
  // clang-format off
  const FrameTraits rows[] = {
      // type             use      cost         packing      source
      {kHello,            kIfSent, kSignatures, kShared,     kInUse},
      {kJoin,             kAlways, kSignatures, kShared,     kInUse},
      {kJoined,           kAlways, kParsing,    kShared,     kInUse},
      {kRejected,         kIfSent, kParsing,    kShared,     kInUse},
      {kGoodbye,          kIfSent, kParsing,    kShared,     kInUse},
      {kProof,            kAlways, kSignatures, kShared,     kInUse},
      {kLease,            kAlways, kSignatures, kShared,     kInUse},
      {kPing,             kAlways, kLiveness,   kShared,     kInUse},
      {kPong,             kAlways, kLiveness,   kShared,     kInUse},
      {kNumbered,         kIfSent, kFree,       kShared,     kInUse},
      {kAck,              kNever,  kFree,       kShared,     kInUse},
      {kRepaired,         kAlways, kFree,       kAlone,      kInUse},
      {kLossReport,       kNever,  kParsing,    kShared,     kInUse},
      {kOriginal,         kAlways, kFree,       kAlone,      kInUse},
      {kCopy,             kAlways, kFree,       kAloneWhole, kOverStandby},
      {kRegister,         kAlways, kParsing,    kShared,     kInUse},
      {kRegistered,       kAlways, kParsing,    kShared,     kInUse},
      {kHeartbeat,        kAlways, kLiveness,   kShared,     kInUse},
      {kHeartbeatAck,     kAlways, kLiveness,   kShared,     kInUse},
      {kRelayRate,        kNever,  kParsing,    kShared,     kInUse},
      {kRelayBind,        kNever,  kParsing,    kShared,     kInUse},
      {kRelayBound,       kNever,  kParsing,    kShared,     kInUse},
      {kAddressCheck,     kAlways, kParsing,    kShared,     kInUse},
      {kAddressChallenge, kAlways, kParsing,    kShared,     kInUse},
      {kSearchRequest,    kAlways, kParsing,    kShared,     kInUse},
      {kSearchGrant,      kAlways, kParsing,    kShared,     kInUse},
      {kStandby,          kNever,  kLiveness,   kAloneWhole, kOverStandby},
      {kStandbyAck,       kNever,  kLiveness,   kAloneWhole, kOverStandby},
      {kCopyRequest,      kNever,  kParsing,    kShared,     kInUse},
      {kCallMeMaybe,      kIfSent, kParsing,    kShared,     kInUse},
      {kProbe,            kIfSent, kLiveness,   kAloneWhole, kUnderTest},
      {kProbeResponse,    kIfSent, kLiveness,   kShared,     kUnderTest},
      {kCheck,            kIfSent, kLiveness,   kAloneWhole, kInUse},
      {kCheckAck,         kIfSent, kLiveness,   kShared,     kInUse},
      {kDialMe,           kIfSent, kParsing,    kShared,     kInUse},
      {kMeasure,          kIfSent, kLiveness,   kAloneWhole, kUnderTest},
      {kMeasureAck,       kIfSent, kLiveness,   kShared,     kUnderTest},
      {kPortSearch,       kNever,  kParsing,    kShared,     kInUse},
      {kTrial,            kIfSent, kLiveness,   kAloneWhole, kUnderTest},
      {kKcp,              kAlways, kFree,       kShared,     kInUse},
      {kKcpWindow,        kAlways, kFree,       kShared,     kInUse},
      {kDatagram,         kAlways, kFree,       kShared,     kInUse},
      {kFragment,         kIfSent, kLiveness,   kShared,     kInUse},
      {kGossip,           kIfSent, kFree,       kShared,     kInUse},
      {kElection,         kAlways, kLiveness,   kShared,     kInUse},
  };
  // clang-format on
  std::array<FrameTraits, 256> out{};
  for (const FrameTraits& row : rows) out[static_cast<std::uint8_t>(row.type)] = row;
  return out;
}();

}  // namespace

const FrameTraits& traits_of(FrameType type) {
  return kTraitsByType[static_cast<std::uint8_t>(type)];
}

}  // namespace ginnel::wire

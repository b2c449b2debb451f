// Reasons for dropping a path frame.
#pragma once
#include <cstdint>

namespace ginnel::path {

enum class Drop : std::uint8_t {
  kMalformed,           // see wire::Drop
  kReplayed,            // duplicate CALL_ME_MAYBE or probe
  kUnknownTransaction,  // unsolicited response
  kWrongAddress,        // response from an address that was not probed
  kDisabled,            // hole punching is disabled
  kTooManyPairs,        // probe from a new address at kPairsMax
};

}  // namespace ginnel::path

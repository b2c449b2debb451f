// Messages and hints for hub connection failures. All commands and logs share this table, so each
// failure is worded the same everywhere.
#pragma once
#include <ginnel/error.h>

#include <span>

#include "base/instant.h"

namespace ginnel {

struct HubErrorInfo {
  Errc code;
  std::string_view message;  // contains the placeholder "the hub"
  std::string_view hint;     // empty if there is a remedy
  Remedy remedy{};
};

std::span<const HubErrorInfo> hub_errors();
// Returns null if `code` is not a hub connection error.
const HubErrorInfo* find_hub_error(Errc code);

// Builds the error for `code`, substituting `hub` (a name or address, may be empty) for "the hub".
Error make_hub_error(Errc code, std::string_view hub);

// Returns the kNoQuorum error for a network with two hubs and no witness.
Error make_no_witness_error();

struct ClockSkew {
  Wall local_time;
  Nanoseconds hub_ahead{};    // hub clock minus local clock
  std::string_view hub{};     // name or address, if known
  bool hub_is_wrong = false;  // another hub agrees with the local clock
};
// Returns a kClock error that shows both times.
Error make_clock_error(const ClockSkew& skew);

// Beyond this skew, certificates appear expired or not yet valid.
inline constexpr Nanoseconds kClockSkewMax = 300s;

}  // namespace ginnel

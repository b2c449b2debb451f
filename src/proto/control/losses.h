// How many of the receiver's packets its peer has missed (docs/wire/ginnel.md section 21):
//
//   0  sent u32le    4  lost u32le, of these; 1..sent
#pragma once
#include <ginnel/result.h>

#include <algorithm>

#include "proto/control/frame.h"

namespace ginnel::control {

struct Losses {
  static constexpr FrameType kType = FrameType::kLosses;

  std::uint32_t sent = 0;
  std::uint32_t lost = 0;
  double share() const { return static_cast<double>(lost) / std::max(sent, 1u); }
  friend bool operator==(const Losses&, const Losses&) = default;
};
// Errors: kTooShort, kBadField.
Result<Losses, Drop> parse_losses(ConstBytes body);
void encode(const Losses& losses, Writer& w);

}  // namespace ginnel::control

// What does not work on a node.
//
//   HEALTH  ranges u8;    each: address 16, length u8
//           problems u8;  each: is_error u8, code text8, text blob16
#pragma once
#include <set>
#include <vector>

#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

// An entry in the health list of `ginnel status`. It omits the suggested fix, so that no node can
// propose commands to a hub's administrator.
struct HealthProblem {
  static constexpr std::size_t kCodeBytesMax = 32;
  static constexpr std::size_t kTextBytesMax = 512;

  std::string code;  // of A-Z, 0-9 and '_'
  bool is_error = false;
  std::string text{};
  friend bool operator==(const HealthProblem&, const HealthProblem&) = default;
};

struct Health {
  static constexpr ControlType kControlType = ControlType::kHealth;
  static constexpr std::size_t kProblemsMax = 8;
  static constexpr std::size_t kBytesMax = std::size_t{6} << 10;

  std::set<Prefix> blocked_routes{};  // advertised, but not forwarded
  std::vector<HealthProblem> problems{};
  friend bool operator==(const Health&, const Health&) = default;
};
// Errors: kTooMany, kBadField.
Result<Health, Drop> parse_health(ConstBytes body);
void encode(const Health& health, Writer& w);

}  // namespace ginnel::wire

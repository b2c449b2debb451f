// RULES, the set that the network key signed, and DENIED (docs/wire/ginnel.md section 24).
//
//   RULES   version u64le, rules, trial seconds u32le, rules on trial, signature 64, left u32le
//   (ms) rules   count u16le; each: from, to, what, each of them: count u16le, words text8 DENIED
//   set u8, what text8
#pragma once
#include "crypto/keys.h"
#include "proto/access/policy.h"
#include "proto/control/control_message.h"

namespace ginnel::access {

// A set whose encoding is longer is refused.
inline constexpr std::size_t kRulesBytesMax = std::size_t{32} << 10;
inline constexpr std::uint32_t kTrialSecondsMax = 3600;

// False: too many rules or bytes.
bool fits(const Rules& rules);

struct SignedRules {
  static constexpr auto kControlType = control::ControlType::kRules;
  static constexpr std::size_t kBytesMax = 2 * kRulesBytesMax + 80;

  std::uint64_t version = 0;  // microseconds since 1970; the greater one counts
  Rules confirmed{};
  std::uint32_t trial_seconds = 0;  // 0: there is no trial
  Rules on_trial{};                 // replace `confirmed` while the trial lasts
  crypto::Signature signature{};
  std::uint32_t left_ms = 0;  // of the trial; not signed, since each sender counts it down

  void sign_with(const crypto::NetworkSecret& key);
  [[nodiscard]] bool is_signed_by(const crypto::NetworkPublic& network) const;
  friend bool operator==(const SignedRules&, const SignedRules&) = default;
};
// Errors: kBadField (a word, a time, the size of a set).
Result<SignedRules, control::Drop> parse_signed_rules(ConstBytes body);
void encode(const SignedRules& message, Writer& w);
void encode_unsigned(const SignedRules& message, Writer& w);

// The sender's rules have refused something that the receiver sent to it.
struct Denied {
  static constexpr auto kControlType = control::ControlType::kDenied;
  static constexpr std::size_t kBytesMax = 2 + kWordBytesMax;

  Set set = Set::kNetwork;
  What use;
  friend bool operator==(const Denied&, const Denied&) = default;
};
Result<Denied, control::Drop> parse_denied(ConstBytes body);
void encode(const Denied& message, Writer& w);

}  // namespace ginnel::access

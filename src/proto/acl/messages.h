// Denial notices.
//
//   DENIED    rule source u8, service text8
#pragma once
#include "proto/acl/policy.h"
#include "proto/wire/control_message.h"

namespace ginnel::acl {

// Notifies a peer that the sender's ACL denied its traffic.
struct Denied {
  static constexpr auto kControlType = wire::ControlType::kDenied;
  static constexpr std::size_t kBytesMax = 2 + kSelectorBytesMax;

  RuleSource set = RuleSource::kNetwork;
  Service service;
  friend bool operator==(const Denied&, const Denied&) = default;
};
Result<Denied, wire::Drop> parse_denied(ConstBytes body);
void encode(const Denied& message, Writer& w);

}  // namespace ginnel::acl

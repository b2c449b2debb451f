// Without a key, any host that reaches a member can join, write its store and run its queries.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "base/address.h"

namespace ginnel::gossip {

/// Fails with kUsage if a member without a key would be open to other hosts. `hint` has the
/// caller's names for the options.
inline Result<void, Error> check_keyless_bind(const Endpoint& bind, const std::string& hint) {
  if (bind.address.is_loopback()) return {};
  return Fail(Error{
      Errc::kUsage,
      "without a key, any host that reaches " + bind.text() + " could control this member", hint});
}

}  // namespace ginnel::gossip

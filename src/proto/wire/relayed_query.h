// A WireGuard client's DNS query, which its gateway asks another node to send to a resolver. The
// reply is the resolver's response, or empty. See docs/protocol.md section 13.3.
//
//   client address 16, resolver endpoint, uses_tcp u8, DNS message
#pragma once
#include "proto/wire/codec.h"

namespace ginnel::wire {

struct RelayedQuery {
  static constexpr std::size_t kBytesMax = std::size_t{4} << 10;

  Address client;
  Endpoint resolver;
  bool uses_tcp = false;
  ConstBytes message{};

  static void layout(auto& codec, auto& x) {
    codec(x.client, x.resolver, x.uses_tcp);
    codec.rest(x.message);
  }
};

}  // namespace ginnel::wire

#include "base/assert.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"

using namespace ginnel;

// Signatures are verified over re-encoded bytes, so parsing must round-trip exactly.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes bytes = std::as_bytes(std::span(data, size));
  const auto info = wire::parse_network_info(bytes);
  if (!info) return 0;
  GINNEL_ASSERT(equal(wire::to_bytes(*info), bytes));
  GINNEL_ASSERT(!wire::verify_network_info(*info, {}, {}));
  return 0;
}

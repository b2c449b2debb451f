#include "daemon/tcp_switch/proxy_handshake.h"

#include "base/assert.h"

// The outcome must not depend on how the input is split.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  ginnel::tcp_switch::ProxyHandshake whole, split;
  std::string output;
  for (std::size_t i = 0; i < size && !split.target() && !split.has_failed(); ++i)
    output += split.feed(input.substr(i, 1));
  GINNEL_ASSERT(whole.feed(input) == output);
  GINNEL_ASSERT(whole.target() == split.target());
  GINNEL_ASSERT(whole.has_failed() == split.has_failed());
  return 0;
}

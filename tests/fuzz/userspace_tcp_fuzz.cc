#include "daemon/gateway/testing/hostile_peer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ginnel::gateway::testing::HostilePeer(std::as_bytes(std::span(data, size))).run();
  return 0;
}

#include "daemon/tcp_switch/testing/hostile_peer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using Mode = ginnel::gateway::TcpStack::Mode;
  for (const Mode mode : {Mode::kHost, Mode::kTransparent}) {
    ginnel::gateway::testing::HostilePeer peer(std::as_bytes(std::span(data, size)), mode);
    peer.run();
  }
  return 0;
}

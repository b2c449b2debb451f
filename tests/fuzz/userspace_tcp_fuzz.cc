#include "daemon/tcp_switch/testing/hostile_peer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using Mode = ginnel::tcp_switch::TcpStack::Mode;
  for (const Mode mode : {Mode::kHost, Mode::kTransparent}) {
    ginnel::tcp_switch::testing::HostilePeer peer(std::as_bytes(std::span(data, size)), mode);
    peer.run();
  }
  return 0;
}

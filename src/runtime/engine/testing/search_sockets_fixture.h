// Search sockets and a peer on loopback.
#pragma once
#include <gtest/gtest.h>

#include "runtime/engine/search_sockets.h"

namespace ginnel::runtime {

class SearchSocketsTest : public testing::Test {
 protected:
  static bool becomes_readable(int fd) { return io::wait_readable(fd, 10s); }
  port_search::Flow flow_from(std::size_t index) const { return {index, peer_->local()}; }
  void probe(std::size_t index) {
    sockets_.execute(port_search::Datagram{flow_from(index), 0, payload_});
  }
  void respond(const Endpoint& to) {
    io::SendBatch out(1);
    out.add({.to = to, .bytes = payload_});
    peer_->send(out);
  }

  const ByteVector payload_ = ByteVector(20);
  const io::UdpOptions options_{.bind = {Address::v4(127, 0, 0, 1), 0}};
  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  std::unique_ptr<io::PunchedSockets> punched_ = io::PunchedSockets::make().value();
  std::unique_ptr<io::UdpSocket> peer_ = io::UdpSocket::open(options_).value();
  io::ReceiveBatch batch_{1};
  std::vector<port_search::Flow> arrivals_;
  SearchSockets sockets_{
      *loop_, *punched_, batch_, options_,
      [this](const port_search::Flow& flow, ConstBytes) { arrivals_.push_back(flow); }};
};

}  // namespace ginnel::runtime

#include "runtime/engine/search_sockets.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/resource.h>

namespace ginnel::runtime {
namespace {

class SearchSocketsTest : public testing::Test {
 protected:
  static bool becomes_readable(int fd) {
    pollfd ready{fd, POLLIN, 0};
    return ::poll(&ready, 1, 10'000) == 1;
  }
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

TEST_F(SearchSocketsTest, KeptSocketOutlivesTheSearch) {
  probe(5);
  ASSERT_TRUE(becomes_readable(peer_->fd()));
  const Endpoint source = peer_->receive(batch_).front().from;
  respond(source);
  loop_->run_once(10s);
  EXPECT_EQ(arrivals_, std::vector{flow_from(5)});

  sockets_.execute(node::KeepSocket{flow_from(5)});
  sockets_.execute(node::CloseSearchSockets{});
  respond(source);
  ASSERT_TRUE(becomes_readable(punched_->fd()));
  loop_->run_once(0s);
  EXPECT_EQ(punched_->receive(batch_).size(), 1u);

  sockets_.execute(node::ClosePunchedSocket{peer_->local()});
  EXPECT_FALSE(punched_->find(peer_->local()));
}

TEST_F(SearchSocketsTest, CountsReceiveBufferDropsOfKeptSocket) {
  probe(0);
  sockets_.execute(node::KeepSocket{flow_from(0)});
  EXPECT_EQ(punched_->drops(), 0u);
  const Endpoint kept = punched_->find(peer_->local())->local();
  for (int i = 0; i < 1'000'000 && punched_->drops() == 0; ++i) respond(kept);
  EXPECT_GT(punched_->drops(), 0u);
  sockets_.execute(node::ClosePunchedSocket{peer_->local()});
  EXPECT_GT(punched_->drops(), 0u);
}

TEST_F(SearchSocketsTest, LeavesDescriptorsForTheApplication) {
  rlimit original{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &original), 0);
  const rlimit lowered{port_search::kSocketsMax, original.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &lowered), 0);
  for (std::size_t i = 0; i < port_search::kSocketsMax; ++i) probe(i);
  EXPECT_TRUE(io::UdpSocket::open(options_));
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &original), 0);
  EXPECT_TRUE(becomes_readable(peer_->fd()));
}

}  // namespace
}  // namespace ginnel::runtime

#include <sys/resource.h>

#include "runtime/engine/testing/search_sockets_fixture.h"

namespace ginnel::runtime {
namespace {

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

#include "runtime/engine/search_sockets.h"

#include <gtest/gtest.h>

#include "runtime/engine/testing/search_sockets_fixture.h"

namespace ginnel::runtime {
namespace {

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

}  // namespace
}  // namespace ginnel::runtime

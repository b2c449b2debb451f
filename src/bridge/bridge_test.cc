#include <gtest/gtest.h>
#include <linux/filter.h>
#include <sys/socket.h>

#include <list>

#include "bridge/socket_connection.h"
#include "io/clock.h"

namespace ginnel::bridge {
namespace {

class SocketConnectionTest : public ::testing::Test {
 protected:
  struct Client {
    io::TcpStream socket;
    std::unique_ptr<SocketConnection> accepted;

    // Like a host that has lost power, it no longer answers anything.
    void vanish() const {
      sock_filter drop BPF_STMT(BPF_RET | BPF_K, 0);
      const sock_fprog program{1, &drop};
      ASSERT_EQ(::setsockopt(socket.fd(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program),
                0);
    }
    void fill_window() const {
      const ByteVector data(64 << 10);
      while (accepted->write(data).size > 0) {
      }
    }
  };

  Client& connect() {
    auto socket = io::TcpStream::dial(listener_->local()).value();
    EXPECT_TRUE(io::wait_readable(listener_->fd(), 60s));
    auto accepted = std::make_unique<SocketConnection>(*loop_, listener_->accept().value(), 1s);
    return clients_.emplace_back(Client{std::move(socket), std::move(accepted)});
  }
  bool run_until(const std::function<bool()>& condition) {
    for (const Instant end = io::now() + 120s; !condition() && io::now() < end;)
      loop_->run_once(1s);
    return condition();
  }

  const std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  const std::unique_ptr<io::TcpListener> listener_ =
      io::TcpListener::open(*Endpoint::parse("127.0.0.1:0")).value();
  std::list<Client> clients_;
};

// The cases share one test, because each takes seconds.
TEST_F(SocketConnectionTest, DetectsDeadClientsInEveryStateAndSparesLiveOnes) {
  const Client &live_idle = connect(), &live_paused = connect();
  Client &idle = connect(), &paused = connect(), &receiving = connect();
  Client &finished = connect(), &answered = connect();
  live_paused.fill_window();
  paused.fill_window();
  finished.socket.shutdown_write();
  answered.accepted->shutdown_write();
  const std::array dead{&idle, &paused, &receiving, &finished, &answered};
  for (const Client* client : dead) client->vanish();
  receiving.fill_window();

  for (const Client* client : dead)
    EXPECT_TRUE(run_until([&] { return client->accepted->error() == ETIMEDOUT; }));
  std::array<std::byte, 1> byte;
  EXPECT_EQ(idle.accepted->read(byte).status, Connection::Status::kFailed);
  EXPECT_EQ(live_idle.accepted->error(), 0);
  EXPECT_EQ(live_paused.accepted->error(), 0);
}

TEST_F(SocketConnectionTest, PausedClientLeavesLittleInTheKernel) {
  const Client& paused = connect();
  paused.fill_window();
  EXPECT_LT(paused.accepted->unacknowledged(), 400'000u);
}

}  // namespace
}  // namespace ginnel::bridge

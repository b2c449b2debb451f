#include "runtime/engine/socket_sink.h"

#include <gtest/gtest.h>

#include "proto/stun/request.h"

namespace ginnel::runtime {
namespace {

class SocketSinkTest : public testing::Test {
 protected:
  static std::unique_ptr<io::UdpSocket> open() {
    return io::UdpSocket::open({.bind = Endpoint::parse("127.0.0.1:0").value()}).value();
  }
  void commit(std::size_t size, std::uint8_t value) {
    const auto slot = sink_.slot();
    ASSERT_GE(slot.size(), size);
    std::ranges::fill(slot.first(size), std::byte{value});
    sink_.commit({.to = receiver_->local(), .size = size});
  }
  // Waits for `count` datagrams and returns the size and the first byte of each, in their order.
  std::vector<std::pair<std::size_t, int>> receive(std::size_t count) {
    std::vector<std::pair<std::size_t, int>> out;
    io::ReceiveBatch batch(8);
    while (out.size() < count && io::wait_readable(receiver_->fd(), 5s)) {
      for (const io::Received& message : receiver_->receive(batch)) {
        const std::size_t step = message.segment_size ? message.segment_size : message.bytes.size();
        for (std::size_t at = 0; at < message.bytes.size(); at += step) {
          out.emplace_back(std::min(step, message.bytes.size() - at),
                           std::to_integer<int>(message.bytes[at]));
        }
      }
    }
    return out;
  }

  std::unique_ptr<io::UdpSocket> sender_ = open();
  std::unique_ptr<io::UdpSocket> receiver_ = open();
  SocketSink sink_{*sender_, nullptr};
};

TEST_F(SocketSinkTest, PreservesDatagramSizesAndOrder) {
  const std::size_t sizes[] = {1000, 1000, 1000, 400, 400, 1000, 16, 2000, 2000, 1999, 2000};
  std::vector<std::pair<std::size_t, int>> sent;
  for (const std::size_t size : sizes) {
    sent.emplace_back(size, static_cast<int>(sent.size()));
    commit(size, static_cast<std::uint8_t>(sent.size() - 1));
  }
  EXPECT_TRUE(sink_.flush());
  EXPECT_EQ(receive(sent.size()), sent);
}

TEST_F(SocketSinkTest, PunchedSocketServesItsRemoteUntilRemoved) {
  const auto punched = io::PunchedSockets::make().value();
  const Endpoint remote = receiver_->local();
  punched->add(remote, open());
  const Endpoint local = punched->find(remote)->local();
  EXPECT_FALSE(punched->find({Address::v4(127, 0, 0, 2), remote.port}));
  SocketSink sink(*sender_, nullptr, nullptr, punched.get()), back(*receiver_, nullptr);
  const auto source_of = [](SocketSink& from, const Endpoint& to, auto& socket) {
    from.commit({.to = to, .size = 20});
    from.flush();
    EXPECT_TRUE(io::wait_readable(socket.fd(), 5s));
    io::ReceiveBatch batch(1);
    const auto received = socket.receive(batch);
    return received.empty() ? Endpoint() : received[0].from;
  };
  EXPECT_EQ(source_of(sink, remote, *receiver_), local);
  EXPECT_EQ(source_of(back, local, *punched), remote);
  stun::write_request({.transaction = stun::make_transaction({})}, sink.slot());
  sink.commit({.to = remote, .size = stun::kRequestBytes});
  sink.flush();
  ASSERT_TRUE(io::wait_readable(receiver_->fd(), 5s));
  io::ReceiveBatch stun_batch(1);
  EXPECT_EQ(receiver_->receive(stun_batch).front().from, sender_->local());
  std::ranges::fill(sink.slot(), std::byte{0});
  punched->remove(remote);
  EXPECT_EQ(source_of(sink, remote, *receiver_), sender_->local());
}

// Exceeds both the segment limit of one send and the sink's memory.
TEST_F(SocketSinkTest, SplitsLargeBatch) {
  for (int i = 0; i < 200; ++i) commit(1200, static_cast<std::uint8_t>(i));
  EXPECT_TRUE(sink_.flush());
  const auto received = receive(200);
  ASSERT_EQ(received.size(), 200u);
  for (int i = 0; i < 200; ++i)
    EXPECT_EQ(received[static_cast<std::size_t>(i)], std::pair(std::size_t{1200}, i));
}

}  // namespace
}  // namespace ginnel::runtime

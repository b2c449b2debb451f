// For tests: exchanges datagrams over loopback.
#pragma once
#include <gtest/gtest.h>

#include "io/poller.h"
#include "io/udp_socket.h"

namespace ginnel::io {

inline constexpr int kSocketTimeoutMs = 5000;

inline std::unique_ptr<UdpSocket> open_at(const char* address, UdpOptions options = {}) {
  options.bind = *Endpoint::parse(address);
  auto socket = UdpSocket::open(options);
  EXPECT_TRUE(socket) << socket.error().text;
  return socket ? *std::move(socket) : nullptr;
}

// `datagrams` counts each GRO segment separately.
struct ReceivedMessages {
  std::vector<Received> messages;  // bytes point into `memory`
  std::vector<ByteVector> memory;
  std::size_t datagrams = 0;
};
inline std::size_t count_datagrams(const Received& r) {
  return r.segment_size == 0 ? 1 : (r.bytes.size() + r.segment_size - 1) / r.segment_size;
}
inline ReceivedMessages receive(UdpSocket& socket, std::size_t datagrams) {
  ReceiveBatch batch(4);
  ReceivedMessages out;
  while (out.datagrams < datagrams) {
    if (!wait_readable(socket.fd(), kSocketTimeoutMs * 1ms)) break;
    for (const Received& r : socket.receive(batch)) {
      out.datagrams += count_datagrams(r);
      out.memory.push_back(to_vector(r.bytes));
      out.messages.push_back(r);
      out.messages.back().bytes = out.memory.back();
    }
  }
  return out;
}

inline SendReport send(UdpSocket& socket, SendBatch& batch, const Outgoing& message) {
  EXPECT_TRUE(batch.add(message));
  return socket.send(batch);
}

inline ByteVector pattern(std::size_t size) {
  ByteVector out(size);
  for (std::size_t i = 0; i < size; ++i) out[i] = static_cast<std::byte>(i * 7 + i / 256);
  return out;
}

}  // namespace ginnel::io

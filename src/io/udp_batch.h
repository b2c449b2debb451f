// Datagram batches for UdpSocket::receive() and send(). Not thread-safe. They allocate only in
// their constructors.
#pragma once
#include <array>
#include <memory>
#include <vector>

#include "base/address.h"
#include "base/bytes.h"
#include "io/network_state.h"

namespace ginnel::io {

// Maximum size of a UDP_GRO packet.
inline constexpr std::size_t kUdpBytesMax = 65536;
// UDP_MAX_SEGMENTS before Linux 6.9.
inline constexpr std::size_t kSegmentsMax = 64;

// A datagram, or several coalesced by GRO. All segments but the last have `segment_size` bytes.
struct Received {
  Endpoint from;
  Address local;                 // destination address; use it as the reply source
  Bytes bytes;                   // inside the batch; valid until its next receive
  std::size_t segment_size = 0;  // 0 for a single datagram
  std::uint8_t ecn = 0;          // RFC 3168 codepoint; Linux only

  void for_each_datagram(auto&& visit) const {
    const std::size_t step = segment_size == 0 ? bytes.size() : segment_size;
    for (std::size_t offset = 0; offset < bytes.size(); offset += step) {
      visit(bytes.subspan(offset, std::min(step, bytes.size() - offset)));
    }
  }
};

// The arguments of the platform's batched system calls. Null if it has none.
struct NativeBatch;
using NativeBatchPtr = std::unique_ptr<NativeBatch, void (*)(NativeBatch*)>;
NativeBatchPtr make_native_batch(std::size_t messages);

class ReceiveBatch {
 public:
  // Slots smaller than kUdpBytesMax drop coalesced packets, so use them only with `gro = false`.
  explicit ReceiveBatch(std::size_t slots, std::size_t slot_bytes = kUdpBytesMax);
  ReceiveBatch(const ReceiveBatch&) = delete;

  // All slots. Their contents do not matter once the received datagrams have been handled.
  Bytes memory() { return {memory_.get(), slots_ * slot_bytes_}; }

 private:
  friend class UdpSocket;
  Bytes slot(std::size_t i) { return {memory_.get() + i * slot_bytes_, slot_bytes_}; }

  std::size_t slots_;
  std::size_t slot_bytes_;
  std::unique_ptr<std::byte[]> memory_;  // uninitialized, so unused pages are not committed
  NativeBatchPtr native_;
  std::vector<Received> received_;
};

// A message to send. `bytes` must remain valid until it has been sent.
struct Outgoing {
  Endpoint to{};
  Address source{};              // chosen by the kernel if unspecified
  ConstBytes bytes{};            // at most kSegmentsMax segments
  std::size_t segment_size = 0;  // 0 for a single datagram
  std::uint8_t ttl = 0;          // 0 for the default
  std::uint8_t ecn = 0;          // RFC 3168 codepoint; Linux only
  InterfaceIndex interface{};    // chosen by the kernel if 0
};

enum class SendError : std::uint8_t {
  kTooBig,      // EMSGSIZE; dropped
  kSourceGone,  // resent from a source address chosen by the kernel
  kNoRoute,     // no route or wrong address family; dropped
  kDenied,      // blocked by a local firewall; dropped
  kOther,       // any other reason, such as no memory; dropped
};
struct SendFailure {
  Endpoint to;
  Address source;
  std::size_t datagram_bytes = 0;  // size of the datagram that failed
  SendError reason = SendError::kOther;
  int error_number = 0;
};

class SendBatch {
 public:
  explicit SendBatch(std::size_t messages_max);
  SendBatch(const SendBatch&) = delete;

  // Returns false if the batch is full.
  bool add(const Outgoing& message);
  bool empty() const { return first_ == messages_.size(); }
  bool full() const { return messages_.size() == messages_max_; }
  // The messages that were not sent because of `would_block`.
  std::span<const Outgoing> pending() const { return std::span(messages_).subspan(first_); }
  // Removes everything, sent or not.
  void clear();

 private:
  friend class UdpSocket;
  std::size_t messages_max_;
  std::vector<Outgoing> messages_;
  std::vector<SendFailure> failures_;  // from the last send; at most one per message
  std::size_t first_ = 0;              // first unsent message
  std::size_t offset_ = 0;             // bytes of messages_[first_] already sent
  NativeBatchPtr native_;
};

}  // namespace ginnel::io

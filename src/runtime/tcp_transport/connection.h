// Frames and queues TCP records on an established connection. Non-blocking; not thread-safe.
#pragma once
#include "proto/tcp_fallback/send_queue.h"
#include "proto/tcp_fallback/stream.h"
#include "runtime/tcp_transport/maybe_tls_stream.h"

namespace ginnel::tcp_transport {

class Connection {
 public:
  // Buffer size for read(): a partial TCP record plus a full one.
  static constexpr std::size_t kReadBytes = 2 * (tcp_fallback::kRecordBytesMax + 1);

  explicit Connection(MaybeTlsStream stream);

  tcp_fallback::SendQueue& queue() { return queue_; }
  // Writes until the queue is empty or the socket is full.
  void write(Instant now);
  // Reads into `buffer` (kReadBytes) and returns the complete TCP records.
  Bytes read(Bytes buffer);

  bool is_full() const { return !out_.empty(); }
  bool is_broken() const { return is_broken_; }
  io::TcpStream& tcp() { return stream_.tcp(); }

 private:
  void refill_output(Instant now);

  MaybeTlsStream stream_;
  tcp_fallback::SendQueue queue_;
  ByteVector out_;           // TCP records committed for sending
  std::size_t written_ = 0;  // offset into out_
  ByteVector partial_;       // incomplete incoming TCP record
  bool is_broken_ = false;
};

}  // namespace ginnel::tcp_transport

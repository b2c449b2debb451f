// An open connection: records out of a queue, and records in. Never waits; one thread at a time.
#pragma once
#include "proto/transport/send_queue.h"
#include "proto/transport/stream.h"
#include "runtime/carrier/stream.h"

namespace ginnel::carrier {

class Connection {
 public:
  // What read() needs: the rest of the last read, and as much again.
  static constexpr std::size_t kReadBytes = 2 * (transport::kRecordBytesMax + 1);

  explicit Connection(Stream stream);

  transport::SendQueue& queue() { return queue_; }
  void fill(std::size_t bytes, Instant until);
  // Writes until nothing waits or the socket is full.
  void write(Instant now);
  // Reads into `room`, which has kReadBytes, and returns the part with whole records.
  Bytes read(Bytes room);

  bool is_full() const { return !out_.empty(); }
  bool is_broken() const { return is_broken_; }
  io::TcpStream& tcp() { return stream_.tcp(); }

 private:
  void gather(Instant now);
  void gather_filler(Instant now);

  Stream stream_;
  transport::SendQueue queue_;
  ByteVector out_;           // records that cannot be dropped any more
  std::size_t written_ = 0;  // of them
  ByteVector partial_;       // the beginning of a record that arrives
  std::size_t filler_ = 0;   // bytes that are still to be sent
  Instant filler_until_;
  std::string congestion_control_;  // the host's, while filler is sent with another one
  bool is_broken_ = false;
};

}  // namespace ginnel::carrier

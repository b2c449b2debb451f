// A member's TCP connections. Executes Swim's StreamOpen, StreamWrite and StreamClose events, and
// carries the data of TcpDatagrams.
//
// Writes are buffered. A closed stream lingers until it is flushed, or for at most kLingerTime.
// Loop thread only.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "io/event_loop.h"
#include "io/tcp.h"
#include "proto/swim/events.h"

namespace ginnel::gossip {

class StreamTable {
 public:
  struct Handlers {
    std::function<void(swim::StreamId, ConstBytes)> on_data;
    // Called once for a stream, unless close(), abort() or release() was called before.
    std::function<void(swim::StreamId, swim::StreamEnd)> on_closed;
  };

  static constexpr Nanoseconds kLingerTime = 10s;
  // Total write buffer. A stream that would exceed it is aborted.
  static constexpr std::size_t kPendingBytesMax = std::size_t{256} << 20;

  StreamTable(io::EventLoop& loop, Handlers handlers);
  ~StreamTable();
  StreamTable(const StreamTable&) = delete;
  StreamTable& operator=(const StreamTable&) = delete;

  // Returns false if dialing fails immediately.
  bool open(swim::StreamId id, const Endpoint& to);
  // Returns false, closing the stream, if the event loop cannot watch it.
  bool add(swim::StreamId id, io::TcpStream stream, bool dialed);
  void write(swim::StreamId id, ConstBytes bytes);
  void close(swim::StreamId id);
  // Closes the stream at once, discarding unsent data.
  void abort(swim::StreamId id);
  // These two require a stream that is in the table.
  io::TcpStream release(swim::StreamId id);
  std::size_t unsent_bytes(swim::StreamId id) const { return connections_.at(id).unsent_bytes(); }
  std::size_t size() const { return connections_.size(); }

 private:
  struct Connection {
    io::TcpStream stream;
    bool dialed;
    ByteVector pending;
    std::size_t sent = 0;  // bytes of `pending` that were sent
    bool closing = false;  // the agent has closed it
    bool write_shut_down = false;
    bool read_ended = false;  // the other side has finished sending

    std::size_t unsent_bytes() const { return pending.size() - sent; }
  };
  void handle(swim::StreamId id, io::Ready ready);
  bool flush(Connection& connection);
  void read(swim::StreamId id);
  void finish(swim::StreamId id);
  void handle_end(swim::StreamId id, swim::StreamEnd end);
  void set_interest(const Connection& connection);
  void expire();

  io::EventLoop& loop_;
  Handlers handlers_;
  std::map<swim::StreamId, Connection> connections_;
  std::size_t pending_bytes_ = 0;            // unsent, across all streams
  DeadlineQueue<swim::StreamId> lingering_;  // closed streams
  io::Alarm alarm_;
  ByteVector buffer_;
};

}  // namespace ginnel::gossip

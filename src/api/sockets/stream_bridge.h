// Splices a socket and a Stream on an event loop. The loop's thread only; it need not be one of the
// node's. The application's handlers are not involved, so they cannot stall a connection.
#pragma once
#include <ginnel/stream.h>

#include "api/client/stream_table.h"
#include "bridge/splice.h"
#include "io/event_loop.h"

namespace ginnel::api {

class StreamConnection final : public bridge::Connection {
 public:
  StreamConnection(io::EventLoop& loop, Stream stream);
  ~StreamConnection() override;

  IoResult read(Bytes out) override;
  IoResult write(ConstBytes bytes) override;
  void shutdown_write() override { (void)stream_.finish(); }
  bool is_connecting() const override { return false; }
  int error() const override { return status().error ? ECONNRESET : 0; }
  bool has_complete_input() const override { return status().has_fin; }
  std::size_t unacknowledged() const override { return stream_.unacknowledged(); }

  // Whether read() has reported an orderly end.
  bool has_read_all() const { return has_read_all_; }
  // The number of streams that the program has.
  std::size_t stream_count() const { return handle_.table->size(); }
  Id peer() const { return stream_.peer(); }
  PeerIdentity identity() const { return handle_.table->identity(*handle_.state); }
  std::string address() const { return handle_.table->address(*handle_.state); }
  StreamTable::Status status() const { return handle_.table->status(*handle_.state); }

 private:
  Stream stream_;
  const StreamHandle& handle_ = *stream_.impl_;
  bool has_read_all_ = false;
  // Whether a wakeup is in the loop's queue. That task holds a weak pointer.
  const std::shared_ptr<std::atomic<bool>> is_woken_ = std::make_shared<std::atomic<bool>>();
};

class StreamBridge {
 public:
  // Gets the stream's error if it failed before the socket did. May destroy the bridge.
  using OnClosed = std::function<void(const std::optional<Error>& stream_error)>;

  // `early_data` has already been read from `socket`.
  StreamBridge(io::EventLoop& loop, std::unique_ptr<bridge::Connection> socket,
               std::unique_ptr<StreamConnection> stream, OnClosed on_closed,
               ConstBytes early_data = {});
  ~StreamBridge() { loop_.remove(alarm_); }
  StreamBridge(const StreamBridge&) = delete;

  const StreamConnection& stream() const { return stream_; }
  // Whether all that was written to the socket has reached the stream, or never will.
  bool is_flushed() const { return has_ended_ || stream_error_ || splice_.is_upload_idle(); }

 private:
  void advance();
  void handle_alarm();

  io::EventLoop& loop_;
  bridge::Connection& socket_;  // both are owned by splice_
  StreamConnection& stream_;
  bridge::Splice splice_;
  const OnClosed on_closed_;
  const io::Alarm alarm_ = loop_.add_alarm([this] { handle_alarm(); });
  std::optional<Error> stream_error_;
  bool has_ended_ = false;
};

}  // namespace ginnel::api

// Runs a member over an application-supplied Transport. Its callbacks may come from any thread, and
// are queued for the event loop.
#pragma once
#include <ginnel/memberlist.h>

#include <deque>
#include <mutex>

#include "gossip/member_driver.h"

namespace ginnel::gossip {

class TransportDriver final : public MemberDriver, private Transport::Receiver {
 public:
  // Excess datagrams are dropped. Stream data is always queued, since the agent bounds it.
  static constexpr std::size_t kInboxMax = 16'384;

  /// Errors of open(): kUsage if the transport's address is not of the form ADDR:PORT.
  explicit TransportDriver(std::shared_ptr<Transport> transport);
  ~TransportDriver() override { stop(); }

  void stop() override;

 private:
  using Stream = Transport::Stream;

  Result<Endpoint, Error> open_transport(Endpoint advertised) override;
  Result<void, Error> start_transport() override;
  void poll_transport() override;
  Bytes slot() override { return buffer_; }
  void commit(const Transmit& transmit) override;
  bool open_stream(swim::StreamId id, const Endpoint& to) override;
  void write_stream(swim::StreamId id, const ByteVector& bytes) override;
  void close_stream(swim::StreamId id) override;

  void on_datagram(std::string from, Data bytes) override;
  void on_accepted(Stream stream, std::string from) override;
  void on_data(Stream stream, Data bytes) override;
  void on_closed(Stream stream, bool failed) override;

  void post(std::function<void()> task, bool droppable);
  void unmap_stream(Stream stream);

  std::shared_ptr<Transport> transport_;
  ByteVector buffer_;
  bool started_ = false;
  std::map<swim::StreamId, Stream> stream_by_id_;
  std::map<Stream, swim::StreamId> id_by_stream_;
  std::mutex mutex_;  // guards inbox_
  std::deque<std::function<void()>> inbox_;
};

}  // namespace ginnel::gossip

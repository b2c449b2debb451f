// A MemberDriver that uses the host's sockets: UDP and TCP, or TCP only.
#pragma once
#include "gossip/datagram_transport.h"
#include "gossip/member_driver.h"
#include "gossip/stream_table.h"
#include "io/udp_socket.h"

namespace ginnel::gossip {

class MemberEngine final : public MemberDriver {
 public:
  /// An unspecified advertised address or port defaults to the bound one.
  /// Errors of open(): kPortBusy, kPermission, kConfigValue.
  MemberEngine(const Endpoint& bind, TransportKind transport, std::size_t receive_buffer_bytes = 0)
      : bind_(bind), transport_(transport), receive_buffer_bytes_(receive_buffer_bytes) {}

  void stop() override;

  // Between open() and stop().
  Endpoint local() const { return tcp_->local(); }
  const DatagramTransport& datagrams() const { return *datagrams_; }
  std::size_t stream_count() const { return streams_->size(); }

 private:
  Result<Endpoint, Error> open_transport(Endpoint advertised) override;
  Bytes slot() override { return datagrams_->slot(); }
  void commit(const Transmit& transmit) override { datagrams_->commit(transmit); }
  void flush_datagrams() override { datagrams_->flush(); }
  bool open_stream(swim::StreamId id, const Endpoint& to) override {
    return streams_->open(id, to);
  }
  void write_stream(swim::StreamId id, const ByteVector& bytes) override {
    streams_->write(id, bytes);
  }
  void close_stream(swim::StreamId id) override { streams_->close(id); }

  Result<std::unique_ptr<io::UdpSocket>, Error> open_sockets();
  Result<void, Error> open_datagram_transport(std::unique_ptr<io::UdpSocket> udp,
                                              std::uint16_t advertised_port);
  void open_streams();
  void accept();
  void accept(io::TcpStream stream, ConstBytes first);
  void pause_accepting();

  Endpoint bind_;
  TransportKind transport_;
  std::size_t receive_buffer_bytes_;  // 0 selects the default
  std::unique_ptr<io::TcpListener> tcp_;
  std::unique_ptr<DatagramTransport> datagrams_;
  std::unique_ptr<StreamTable> streams_;
  io::Alarm accept_retry_;
};

}  // namespace ginnel::gossip

#include "gossip/member_engine.h"

#include <ginnel/remedy.h>

#include "base/problem_ids.h"
#include "gossip/tcp_datagrams.h"
#include "gossip/udp_datagrams.h"
#include "io/clock.h"
#include "io/free_port.h"

namespace ginnel::gossip {
namespace {

// memberlist uses 2 MiB too ("udpRecvBufSize").
constexpr int kSocketBufferBytes = 2 << 20;
// Limits accepts per event loop iteration, so that timers still run during a flood.
constexpr int kAcceptsPerTurn = 64;
// Backoff when file descriptors are exhausted, since the listener stays readable and the loop would
// spin. memberlist waits 5 ms to 1 s.
constexpr Nanoseconds kAcceptPause = 100ms;

// Replaces the usual hint, which names a key of ginnel.toml, because a member has no configuration
// file.
Error with_bind_hint(Error error) {
  if (error.code == Errc::kPortBusy) {
    error.set_remedy(Remedy::kChangeBindPort);
  }
  if (error.code == Errc::kConfigValue) error.set_remedy(hints::kBindLocalAddress);
  return error;
}

}  // namespace

// Opens the listener, and a UDP socket on the same port. Returns null if only TCP is used.
Result<std::unique_ptr<io::UdpSocket>, Error> MemberEngine::open_sockets() {
  const auto open_port =
      [this](std::uint16_t port) -> Result<std::unique_ptr<io::UdpSocket>, Error> {
    std::unique_ptr<io::UdpSocket> udp;
    Endpoint bind{bind_.address, port};
    if (transport_ == TransportKind::kUdp) {
      auto opened = io::UdpSocket::open({.bind = bind,
                                         .buffer_bytes = kSocketBufferBytes,
                                         .gro = false,
                                         .fragment = true,
                                         .receive_buffer_bytes = receive_buffer_bytes_});
      if (!opened) return Fail(with_bind_hint(opened.error()));
      udp = *std::move(opened);
      bind.port = udp->local().port;
    }
    auto tcp = io::TcpListener::open(bind);
    if (!tcp) return Fail(with_bind_hint(tcp.error()));
    tcp_ = *std::move(tcp);
    return udp;
  };
  return bind_.port == 0 ? io::with_free_port(open_port) : open_port(bind_.port);
}

Result<Endpoint, Error> MemberEngine::open_transport(Endpoint advertised) {
  auto udp = open_sockets();
  if (!udp) return Fail(udp.error());
  if (advertised.address.is_unspecified()) advertised.address = local().address;
  if (advertised.port == 0) advertised.port = local().port;
  open_streams();
  accept_retry_ = loop().add_alarm([this] { loop().set_interest(tcp_->fd(), {.read = true}); });
  if (auto result = open_datagram_transport(*std::move(udp), advertised.port); !result)
    return Fail(result.error());
  const auto watched = loop().watch(tcp_->fd(), {.read = true}, [this](io::Ready) { accept(); });
  if (!watched) return Fail(watched.error());
  return advertised;
}

void MemberEngine::stop() {
  if (tcp_) loop().unwatch(tcp_->fd());
  tcp_.reset();
  datagrams_.reset();
  streams_.reset();
}

void MemberEngine::open_streams() {
  streams_ = std::make_unique<StreamTable>(
      loop(), StreamTable::Handlers{[this](swim::StreamId id, ConstBytes bytes) {
                                      agent().handle_stream_data(io::now(), id, bytes);
                                      pump();
                                    },
                                    [this](swim::StreamId id, swim::StreamEnd end) {
                                      agent().handle_stream_closed(io::now(), id, end);
                                      pump();
                                    }});
}

Result<void, Error> MemberEngine::open_datagram_transport(std::unique_ptr<io::UdpSocket> udp,
                                                          std::uint16_t advertised_port) {
  DatagramTransport::Handlers handlers{
      .on_datagram =
          [this](const Endpoint& from, Bytes datagram) {
            agent().handle_datagram(io::now(), kSocket, from, datagram);
            pump();
          },
      .on_stream = [this](io::TcpStream stream,
                          ConstBytes first) { accept(std::move(stream), first); }};
  if (!udp) {
    datagrams_ = std::make_unique<TcpDatagrams>(loop(), advertised_port, std::move(handlers));
    return {};
  }
  auto over_udp = std::make_unique<UdpDatagrams>(loop(), std::move(udp), std::move(handlers));
  auto watched = over_udp->watch();
  datagrams_ = std::move(over_udp);
  return watched;
}

void MemberEngine::accept() {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    auto stream = tcp_->accept();
    if (!stream && stream.error() == io::TcpListener::AcceptError::kExhausted)
      return pause_accepting();
    if (!stream) return;
    datagrams_->accepted(*std::move(stream));
  }
}

// Accepts a memberlist stream. `first` has the bytes that were already read from it.
void MemberEngine::accept(io::TcpStream stream, ConstBytes first) {
  const auto id = agent().accept_stream(io::now(), stream.peer());
  if (!id) return;
  streams_->add(*id, std::move(stream), /*dialed=*/false);
  if (first.empty()) return;
  agent().handle_stream_data(io::now(), *id, first);
  pump();
}

void MemberEngine::pause_accepting() {
  loop().set_interest(tcp_->fd(), {});
  loop().set(accept_retry_, io::now() + kAcceptPause);
}

}  // namespace ginnel::gossip

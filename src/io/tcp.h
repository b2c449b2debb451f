// Non-blocking TCP sockets for use with an event loop. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <optional>

#include "base/address.h"
#include "base/bytes.h"
#include "base/instant.h"
#include "io/egress.h"
#include "io/fd.h"

namespace ginnel::io {

class TcpStream {
 public:
  enum class Status : std::uint8_t {
    kOk,  // `size` bytes were transferred
    kWouldBlock,
    kEof,
    kFailed,  // see errno
  };
  struct IoResult {
    Status status = Status::kFailed;
    std::size_t size = 0;  // bytes, > 0 when kOk
  };

  // Starts connecting; the socket becomes writable on completion. Returns nullopt and sets errno on
  // immediate failure.
  static std::optional<TcpStream> dial(const Endpoint& to);
  // Like dial(), but bypasses the tunnel. `from` may be a listener's endpoint; see
  // enable_reuse_port().
  static std::optional<TcpStream> dial_underlay(const Endpoint& to,
                                                const std::optional<Endpoint>& from,
                                                const Egress& egress = {});
  // Like dial(), but only through the network interface `device`. Linux only.
  static std::optional<TcpStream> dial_via(const Endpoint& to, const std::string& device);
  TcpStream(Fd fd, const Endpoint& peer) : fd_(std::move(fd)), peer_(peer) {}

  IoResult read(Bytes out);
  IoResult peek(Bytes out);  // does not consume
  IoResult write(ConstBytes bytes);
  // Sets TCP_NOTSENT_LOWAT, where it exists, or the send buffer of a Unix socket.
  void limit_unsent(std::size_t bytes);
  // Selects the congestion control BBR. Returns false, and changes nothing, if the kernel refuses.
  bool use_bbr();
  // The connection fails if data stays unacknowledged this long.
  void set_user_timeout(Nanoseconds timeout);
  // Probes an idle connection, which fails after `timeout` of silence. Returns false unless this is
  // a TCP socket. Linux only.
  bool enable_keepalive(Nanoseconds timeout);
  // For how long the other end has ignored repeated probes or retransmissions. Linux only.
  Nanoseconds unanswered_for() const;
  // Fixes the size of the receive buffer. Linux only.
  void limit_received(std::size_t bytes);
  // Meaningful once a dialed stream has become writable.
  bool is_connected() const { return take_error() == 0; }
  // Makes close send RST and discard unsent data.
  void reset_on_close(bool enable = true);
  // Returns and clears SO_ERROR.
  int take_error() const;
  // Bytes written but not yet acknowledged. FIN counts as one. Linux only.
  std::size_t unacknowledged() const;
  struct Progress {
    std::uint64_t bytes_acked = 0;
    Nanoseconds min_rtt{};
  };
  Progress progress() const;
  // Sends FIN after any buffered data.
  void shutdown_write();

  int fd() const { return fd_.get(); }
  Endpoint local() const;
  const Endpoint& peer() const { return peer_; }
  Fd release() { return std::move(fd_); }

 private:
  Fd fd_;
  Endpoint peer_;
};

class TcpListener {
 public:
  // "[::]" is dual-stack and "0.0.0.0" is IPv4 only. Port 0 selects an ephemeral port.
  // Errors: kPortBusy, kPermission, kConfigValue (not a local address), kInternal.
  static Result<std::unique_ptr<TcpListener>, Error> open(const Endpoint& bind);
  // Like open(), for an address of the network interface `device`, which need not have it yet.
  // Linux 5.7 and later refuse the connections that arrive on other interfaces. The result is
  // null if the kernel lacks the address family. Linux only.
  static Result<std::unique_ptr<TcpListener>, Error> open_on(const Endpoint& bind,
                                                             InterfaceIndex device);
  // Adopts a non-blocking socket, which may also be a Unix socket.
  TcpListener(Fd fd, const Endpoint& local) : fd_(std::move(fd)), local_(local) {}

  enum class AcceptError : std::uint8_t {
    kWouldBlock,
    kExhausted,  // out of descriptors or memory; retry later
  };
  Result<TcpStream, AcceptError> accept();
  // Lets the same user dial from this port. On Windows, such dials still fail.
  void enable_reuse_port();
  // Frees the port for another listener. The descriptor stays valid and reports a hangup, so
  // another thread may still be polling it or calling accept(). Linux only.
  void shutdown();
  int fd() const { return fd_.get(); }
  const Endpoint& local() const { return local_; }

 private:
  static Result<std::unique_ptr<TcpListener>, Error> listen_on(Fd fd, const Endpoint& bind);

  Fd fd_;
  Endpoint local_;
};

}  // namespace ginnel::io

/// @file
/// Ordinary sockets to and from peers, for servers and clients that know nothing about Ginnel.
///
/// @code
///   auto web = node.listen(80).value();
///   const int connection = ::accept(web.socket.fd(), nullptr, nullptr);
///   if (auto caller = node.whois(connection)) std::puts(caller->name.c_str());
///   const std::size_t size = ginnel::receive(connection, buffer).value();
///
///   auto socket = other.dial("web", 80, 10s).get().value();
/// @endcode
///
/// Each connection travels on a Stream, so it survives path changes and roaming. Access rules treat
/// it as `tcp/PORT`, and ports are shared with `ginnel serve` and `ginnel forward`. The node's I/O
/// thread moves the data, so with Loop::kExternal, the thread that polls must not block on a
/// socket.
///
/// A truncated connection ends with ECONNRESET on a socket from Node::dial(). The others are Unix
/// sockets, which cannot be reset: they reach the end of file, and writes fail. A server therefore
/// reads with ginnel::receive(), and a client of Node::forward() needs a protocol with framing.
/// A connection is also reset after an hour without data once one direction has ended.
///
/// The remote address of an accepted socket is a path that ends in `/ADDRESS-NUMBER`, with the
/// caller's overlay IPv4 address and a serial number. `ADDRESS-` is omitted if it is unknown.
///
/// Node::close() refuses new connections and delivers what was written to the sockets. It waits for
/// both sides to end each accepted connection, even an idle one, but no longer than the linger
/// time. It does not wake a thread in accept(); shutdown() of the listening socket does.
/// Node::flush() does not cover the sockets. A forked child may use the sockets and
/// ginnel::whois(), but not the node.
///
/// The number of connections is limited by the node's memory and by the process's RLIMIT_NOFILE,
/// which the library never changes. Further ones are refused at once.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>
#include <ginnel/subscription.h>

#include <chrono>
#include <map>
#include <span>
#include <string>
#include <utility>

namespace ginnel {

class Node;

/// Owns the descriptor of a socket, which is initially blocking and close-on-exec.
class GINNEL_EXPORT Socket {
 public:
  /// Takes ownership of `fd`, unless it is negative.
  explicit Socket(int fd = -1, const Id& peer = {}) : fd_(fd), peer_(peer) {}
  /// Move constructor.
  Socket(Socket&& other) noexcept : fd_(other.release()), peer_(other.peer_) {}
  /// Closes this socket and takes over `other`.
  Socket& operator=(Socket&& other) noexcept {
    Socket previous(std::exchange(fd_, other.release()));
    peer_ = other.peer_;
    return *this;
  }
  ~Socket();

  /// Returns the descriptor, or -1.
  int fd() const { return fd_; }
  /// Returns the node that Node::dial() has reached. Nil for other sockets.
  const Id& peer() const { return peer_; }
  /// Passes the descriptor to the caller, who must close it.
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
  Id peer_;
};

/// A Unix socket in a directory that only this user can enter.
struct SocketPath {
  std::string path;  ///< The socket's file.
  /// Canceling it stops new connections and removes the file. Open connections continue.
  Subscription subscription;
};

/// The result of Node::listen().
struct ListeningSocket : SocketPath {
  /// Listens at `path`. A server that insists on creating its own socket may close this one and
  /// replace the file. Callers are refused while nothing listens there.
  Socket socket;
};

/// The options of Node::forward().
struct ForwardOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(10);  ///< For dialing each connection.
};

/// Who a peer is, according to its certificate and the network's admins.
struct PeerIdentity {
  Id id;                                    ///< The peer's Id.
  std::string name;                         ///< Empty unless the access rules accept it as such.
  std::map<std::string, std::string> tags;  ///< ACL tags, which the peer cannot set itself.
  std::string owner;                        ///< Empty if the node has none.

  /// Compares all fields.
  friend bool operator==(const PeerIdentity&, const PeerIdentity&) = default;
};

/// Like Node::whois(), but needs no node, so it also works in the workers of a server that forks.
/// It asks the node's process, which must belong to the same user, and waits for up to 5 s.
/// Thread-safe, but with Loop::kExternal, the thread that polls must use Node::whois().
///
/// Errors: kUnknownPeer (the connection is not from a peer, or was truncated), kUnreachable (the
/// node did not answer, or there is no descriptor to ask it), kUsage (on Windows).
GINNEL_EXPORT Result<PeerIdentity, Error> whois(int accepted_socket);

/// Reads from an accepted socket like recv(), but returns 0 only if the peer has finished sending.
/// At the end of the data it calls whois(), or that of `node` if there is one.
///
/// Errors: kUnreachable (the connection was cut, or has failed), kWouldBlock (a non-blocking socket
/// has no data), kUsage (`buffer` is empty, or on Windows).
GINNEL_EXPORT Result<std::size_t, Error> receive(int accepted_socket, std::span<std::byte> buffer,
                                                 Node* node = nullptr);

}  // namespace ginnel

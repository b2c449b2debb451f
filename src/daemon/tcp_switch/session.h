// The life of one connection through the TCP switch: the proxy handshake, dialing, and copying
// data. Each constructor starts at one of these stages. Not thread-safe.
#pragma once
#include "bridge/splice.h"
#include "daemon/tcp_switch/dialer.h"

namespace ginnel::tcp_switch {

/// Formats the response that tells a client the outcome of dialing.
using ResponseFormat = std::function<std::string(const Result<void, Error>&)>;

class Session {
 public:
  static constexpr Nanoseconds kHandshakeTimeout = 10s;

  /// Serves a client of the proxy.
  Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client);
  /// Serves a client whose request has already been read.
  Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client, Target target,
          ResponseFormat format, bridge::Splice::Framing framing = bridge::Splice::Framing::kNone);
  /// Joins two connections.
  Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client,
          std::unique_ptr<Connection> server);
  Session(const Session&) = delete;

  /// Call initially, when woken and at next_timeout(). Returns false when the session has ended.
  bool advance(Instant now);
  std::optional<Instant> next_timeout() const;
  bool has_invalid_request() const { return handshake_.has_failed(); }

 private:
  bool advance_handshake(Instant now);
  bool advance_dialer(Instant now);
  bool respond(const std::string& response);

  Overlay& overlay_;
  const Waker waker_;
  std::unique_ptr<Connection> client_;  // moves into splice_
  ProxyHandshake handshake_;
  std::optional<Instant> handshake_deadline_;
  ResponseFormat format_;  // null for a client of the proxy
  bridge::Splice::Framing framing_ = bridge::Splice::Framing::kNone;
  std::optional<Dialer> dialer_;
  std::optional<bridge::Splice> splice_;
};

}  // namespace ginnel::tcp_switch

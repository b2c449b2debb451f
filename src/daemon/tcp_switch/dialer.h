// Connects to a host in the overlay or behind a route. Not thread-safe.
//
//  1. Look the name up in the network's own names.
//  2. If that yields resolvers instead of addresses, query them in turn, through the tunnel.
//  3. Try the addresses in turn, each over a Ginnel stream if possible, and otherwise with packets.
#pragma once
#include <cerrno>

#include "daemon/tcp_switch/connection.h"
#include "daemon/tcp_switch/dns_lookup.h"
#include "daemon/tcp_switch/proxy_handshake.h"

namespace ginnel::tcp_switch {

/// What the node knows about a name. Both lists are empty for an unknown name.
struct NameInfo {
  std::vector<Address> addresses{};
  std::vector<Endpoint> resolvers{};
  std::optional<Error> error{};  ///< Set if the name cannot be looked up.
};

/// The error of a stream whose destination can only be reached with packets.
inline constexpr int kNoStream = EPROTONOSUPPORT;

/// The services that a Dialer needs.
class Overlay {
 public:
  /// Calls `done` later, on the caller's thread.
  virtual void look_up(const std::string& name, std::function<void(NameInfo)> done) = 0;
  virtual DialResult dial(const Endpoint& to) = 0;
  /// Like dial(), but may use a stream, which can later fail with kNoStream.
  virtual DialResult dial_preferring_stream(const Endpoint& to) = 0;
  /// Connects to this node as if the peer at `source` had sent packets through the tunnel.
  virtual DialResult dial_as(const Address& source, const Endpoint& to) = 0;

 protected:
  ~Overlay() = default;
};

class Dialer {
 public:
  /// The time allowed for each resolver and each address.
  static constexpr Nanoseconds kAttemptTimeout = 10s;
  /// Further addresses of a name are ignored.
  static constexpr std::size_t kAddressesMax = 4;
  using Outcome = Result<std::unique_ptr<Connection>, Error>;

  Dialer(Overlay& overlay, Target target, Waker waker);

  /// Call when woken and at next_timeout(), until it returns the outcome. Errors: kUnknownPeer,
  /// kUnreachable, kRefused, kDenied, kTimeout.
  std::optional<Outcome> advance(Instant now);
  std::optional<Instant> next_timeout() const { return deadline_; }

 private:
  bool resolve(Instant now, NameInfo& name);
  int attempt(Instant now, const Endpoint& to);
  std::optional<Address> source_for(const Address& to) const;
  int adopt(DialResult dialed);
  Error connect_error(int reason) const;

  Overlay& overlay_;
  const Target target_;
  const Waker waker_;
  // The candidates that remain. Shared with the lookup, which may outlive this object.
  std::shared_ptr<std::optional<NameInfo>> name_ = std::make_shared<std::optional<NameInfo>>();
  std::unique_ptr<Connection> connection_;  // of the current attempt
  std::optional<DnsLookup> lookup_;
  std::optional<Instant> deadline_;
  std::optional<Error> error_;  // of the first failed attempt
};

}  // namespace ginnel::tcp_switch

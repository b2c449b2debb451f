// Relays one query unchanged to a list of resolvers, trying each in turn. A new socket per attempt
// randomizes the source port (RFC 5452). Destruction cancels the query.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <map>

#include "daemon/dns/dns_socket.h"

namespace ginnel::daemon {

// Remembers which resolvers were recently unreachable, so that later queries try them last.
class ResolverHealth {
 public:
  static constexpr Nanoseconds kHoldDown = 60s;

  void record_failure(Instant now, const Endpoint& resolver);
  std::vector<Endpoint> best_first(Instant now, std::vector<Endpoint> resolvers) const;

 private:
  std::map<Endpoint, Instant> retry_at_;  // expired entries are removed when one is added
};

class UpstreamQuery {
 public:
  // Shared by all attempts. Stub resolvers give up after five seconds.
  static constexpr Nanoseconds kTimeout = 4s;

  // Receives the response, which is empty if all resolvers failed. It is never called from the
  // constructor, and may destroy this object.
  using Done = std::function<void(ConstBytes)>;

  UpstreamQuery(io::EventLoop& loop, ResolverHealth& health, std::vector<Endpoint> resolvers,
                dns::Transport transport, ConstBytes request, Done done);
  ~UpstreamQuery();
  UpstreamQuery(const UpstreamQuery&) = delete;

 private:
  void handle_no_response();
  void try_next();
  void handle_ready();
  void finish(ConstBytes response);
  void close_socket();

  io::EventLoop& loop_;
  ResolverHealth& health_;
  std::vector<Endpoint> resolvers_;
  std::size_t attempts_ = 0;
  dns::Transport transport_;
  ByteVector request_;
  Done done_;
  Instant deadline_;
  io::Alarm alarm_;
  std::optional<DnsSocket> socket_;
};

}  // namespace ginnel::daemon

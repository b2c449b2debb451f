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
  // Has another node send the query to a resolver, and calls `done` as described above. Releasing
  // the result cancels that. Returns null if this host is to send the query itself.
  using Relay = std::function<std::shared_ptr<void>(const Endpoint& resolver, dns::Transport,
                                                    ConstBytes request, Done done)>;

  UpstreamQuery(io::EventLoop& loop, ResolverHealth& health, std::vector<Endpoint> resolvers,
                dns::Transport transport, ConstBytes request, Done done, Relay relay = {});
  ~UpstreamQuery();
  UpstreamQuery(const UpstreamQuery&) = delete;

 private:
  void handle_no_response();
  void try_next();
  void handle_ready();
  bool is_response(ConstBytes message) const;
  void handle_response(ConstBytes response);
  void finish(ConstBytes response);
  void end_attempt();

  io::EventLoop& loop_;
  ResolverHealth& health_;
  std::vector<Endpoint> resolvers_;
  std::size_t attempts_ = 0;
  dns::Transport transport_;
  ByteVector request_;
  Done done_;
  Relay relay_;
  Instant deadline_;
  io::Alarm alarm_;
  // The current attempt has one of these.
  std::optional<DnsSocket> socket_;
  std::shared_ptr<void> relayed_;
};

}  // namespace ginnel::daemon

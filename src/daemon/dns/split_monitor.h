// Checks that the resolvers of split domains respond. Queries are rare unless one has failed, so
// that the session with their router can become idle.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include "daemon/dns/upstream_query.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::daemon {

// Stands for all names outside the split domains (RFC 2606).
inline constexpr const char* kInternetDomain = "example.org";

struct ResolverProblem {
  Error error;
  std::optional<Address> resolver;  // the first of a split domain; unset for the host's own
};

class SplitMonitor {
 public:
  using Domains = wire::DnsSettings::ByName<std::vector<Endpoint>>;

  explicit SplitMonitor(io::EventLoop& loop) : loop_(loop) {}
  SplitMonitor(const SplitMonitor&) = delete;

  // Call every few seconds, with the resolvers that this node may query.
  void check(const Domains& domains);
  // Moves the next check forward, because a client's query got no response.
  void suspect(const std::string& domain) {
    if (states_.contains(domain)) states_[domain].next_check = {};
  }
  // Set if none of a domain's resolvers responded to consecutive checks.
  std::optional<ResolverProblem> failure() const;

 private:
  struct State {
    std::vector<Endpoint> resolvers;
    Instant next_check;
    int failures = 0;
    std::unique_ptr<UpstreamQuery> query;
  };

  io::EventLoop& loop_;
  ResolverHealth health_;
  std::map<std::string, State> states_;
};

}  // namespace ginnel::daemon

// Asks a resolver for the addresses of a name over TCP (RFC 7766): first for A records, and for
// AAAA records if there are none. Not thread-safe.
#pragma once
#include "daemon/dns/dns_framer.h"
#include "daemon/tcp_switch/connection.h"

namespace ginnel::tcp_switch {

class DnsLookup {
 public:
  enum class State : std::uint8_t { kPending, kAnswered, kFailed };

  explicit DnsLookup(std::string name) : name_(std::move(name)) {}

  /// Call whenever `resolver` wakes, while the result is kPending.
  State advance(Connection& resolver);
  /// After kAnswered. Empty if the name has no address.
  const std::vector<Address>& addresses() const { return addresses_; }

 private:
  State exchange(Connection& resolver);

  const std::string name_;
  bool wants_ipv6_ = false;
  bool has_sent_ = false;
  dns::Framer framer_{dns::Transport::kTcp};
  std::vector<Address> addresses_;
};

}  // namespace ginnel::tcp_switch

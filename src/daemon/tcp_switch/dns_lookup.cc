#include "daemon/tcp_switch/dns_lookup.h"

namespace ginnel::tcp_switch {

DnsLookup::State DnsLookup::advance(Connection& resolver) {
  const State state = exchange(resolver);
  if (state != State::kAnswered || !addresses_.empty() || wants_ipv6_) return state;
  wants_ipv6_ = true;
  has_sent_ = false;
  return exchange(resolver);
}

DnsLookup::State DnsLookup::exchange(Connection& resolver) {
  if (!std::exchange(has_sent_, true)) {
    const auto query =
        dns::write_address_query(name_, wants_ipv6_ ? dns::Family::kIpv6 : dns::Family::kIpv4);
    if (!query) return State::kAnswered;  // an invalid name has no addresses
    framer_.queue(*query);
  }
  const auto response = framer_.poll(resolver, dns::kMessageBytesMax);
  if (!response)
    return response.error() == dns::Framer::Pending::kIncomplete ? State::kPending : State::kFailed;
  auto found = dns::parse_addresses(*response);
  if (!found) return State::kFailed;
  addresses_ = *std::move(found);
  return State::kAnswered;
}

}  // namespace ginnel::tcp_switch

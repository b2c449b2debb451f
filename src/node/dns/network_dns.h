// The network's DNS settings. The node only replicates them and emits DnsChanged; the daemon serves
// them.
#pragma once
#include "node/acl/network_record.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::node {

class NetworkDns : Component {
 public:
  NetworkDns(const NodeContext& context, const LocalIdentity& own, const HubServer& hub);
  void start(ConstBytes stored) { record_.start(stored); }

  // Errors: kSharedSecret, kNotAHub, kDenied (no network key), kConfigValue.
  Result<void, Error> set(Instant now, wire::DnsSettings next);
  const wire::DnsSettings& settings() const { return record_.current().settings; }

  void handle_session_up(Instant now, const Session& session);
  void handle_settings(Instant now, const Session& session, ConstBytes body);
  void handle_timeout(Instant now) { record_.distribute(now); }
  std::optional<Instant> next_timeout() const { return record_.next_timeout(); }

 private:
  void apply(Instant now);

  NetworkRecord<wire::SignedDnsSettings, wire::parse_dns_settings> record_;
};

}  // namespace ginnel::node

#include "node/dns/network_dns.h"

namespace ginnel::node {

NetworkDns::NetworkDns(const NodeContext& context, const LocalIdentity& own, const HubServer& hub)
    : Component(context),
      record_(context, own, hub, {"dns", "the DNS settings", "configure each host's resolver"}) {}

Result<void, Error> NetworkDns::set(Instant now, wire::DnsSettings next) {
  if (auto allowed = record_.check_can_sign(now); !allowed) return allowed;
  if (const std::string problem = next.problem(); !problem.empty()) {
    return Fail(Error{Errc::kConfigValue, "the DNS settings were not changed: " + problem,
                      "ginnel dns set --help"});
  }
  record_.sign(now, {.settings = std::move(next)});
  apply(now);
  return {};
}

void NetworkDns::handle_session_up(Instant now, const Session& session) {
  record_.handle_session_up(session);
  record_.distribute(now);
}

void NetworkDns::handle_settings(Instant now, const Session& session, ConstBytes body) {
  if (record_.handle_message(now, session, body)) apply(now);
}

void NetworkDns::apply(Instant now) {
  out_.notice(Notice::Level::kInfo, "", "DNS settings updated");
  emit(DnsChanged{});
  record_.distribute(now);
}

}  // namespace ginnel::node

#include "daemon/api/name_lookup.h"

#include "node/node.h"

namespace ginnel::daemon {

doc::NameLookup NameLookup::Answer::document() const {
  doc::NameLookup out;
  out.name = name;
  out.alias_of = alias_of;
  for (const Endpoint& resolver : resolvers) out.resolvers.push_back(resolver.address.text());
  for (const Address& address : addresses) out.addresses.push_back(address.text());
  return out;
}

std::optional<NameLookup::Answer> NameLookup::find(const std::string& text) const {
  const wire::DnsSettings& settings = engine_.node().dns();
  if (settings == wire::DnsSettings() || Address::parse(text)) return std::nullopt;
  const NameTable& names = dns_.names();
  Answer out{names.full_name(wire::canonical_dns_name(text))};
  const auto response = names.lookup(out.name);
  if (!response) {
    out.resolvers = names.split_resolvers(out.name);
    return out.resolvers.empty() ? std::nullopt : std::optional(out);
  }
  if (!names.is_from_settings(out.name)) return std::nullopt;
  out.alias_of = response->alias_of;
  out.addresses = response->addresses;
  return out;
}

std::vector<std::string> NameLookup::members_behind(const std::string& text) const {
  const auto answer = find(text);
  if (!answer) return {};
  if (const auto member = dns_.names().missing_member(answer->name)) return {*member};
  return answer->document().addresses;
}

void NameLookup::resolve(const std::string& text, const Done& done) {
  const auto answer = find(text);
  if (!answer || answer->resolvers.empty()) return done(answer);
  query(*answer, dns::Family::kIpv4, done);
}

void NameLookup::query(const Answer& answer, dns::Family family, const Done& done) {
  const auto finish = [=, this](const std::optional<std::vector<Address>>& addresses) {
    if (addresses && addresses->empty() && family == dns::Family::kIpv4)
      return query(answer, dns::Family::kIpv6, done);
    Answer out = answer;
    out.addresses = addresses.value_or(std::vector<Address>());
    out.is_unanswered = !addresses;
    done(out);
  };
  std::vector<Endpoint> resolvers = answer.resolvers;
  std::erase_if(resolvers, [&](const Endpoint& resolver) {
    return !dns_.may_forward(engine_.node().self().addresses.front(), resolver);
  });
  const auto request = dns::write_address_query(answer.name, family);
  if (!request || resolvers.empty() || queries_.size() >= kQueriesMax) return finish(std::nullopt);
  const auto slot = queries_.emplace(queries_.end());
  const auto on_response = [=, this](ConstBytes response) {
    const auto addresses = dns::parse_addresses(response);
    queries_.erase(slot);
    finish(addresses);
  };
  *slot = std::make_unique<UpstreamQuery>(engine_.loop(), health_, std::move(resolvers),
                                          dns::Transport::kTcp, *request, on_response);
}

}  // namespace ginnel::daemon

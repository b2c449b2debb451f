#include "daemon/api/wg_choices.h"

#include <set>

#include "base/join_text.h"
#include "base/printable.h"
#include "base/route_rule.h"

namespace ginnel::daemon {
namespace {

using records::WgChoices;

Result<std::vector<Address>, Error> parse_fallback_resolvers(const doc::WgExportRequest& request) {
  std::vector<Address> out;
  if (request.fallback_dns == std::vector<std::string>{"none"}) return out;
  for (const std::string& text : request.fallback_dns) {
    const auto address = Address::parse(text);
    if (!address || address->is_unspecified() || address->is_loopback() ||
        address->is_link_local() || address->is_multicast_or_broadcast()) {
      return Fail(export_usage_error(
          request, "--fallback-dns " + text + " is not the address of a DNS server",
          "example: --fallback-dns 192.0.2.53"));
    }
    if (std::ranges::count(out, *address) == 0) out.push_back(*address);
  }
  if (out.size() <= WgChoices::kFallbackResolversMax) return out;
  return Fail(export_usage_error(request, "a client has at most two fallback resolvers", ""));
}

// The device's own resolver is usually on its LAN, which stays outside even a full tunnel.
Result<void, Error> check_exit_dns(const doc::WgExportRequest& request,
                                   const doc::WgExport& settings) {
  const bool wants_fallback = !request.fallback_dns.empty() && request.fallback_dns[0] != "none";
  if (request.no_dns || wants_fallback) {
    return Fail(export_usage_error(
        request, "a client that uses an exit node must send all DNS queries to its gateway",
        request.no_dns ? "omit --no-dns" : "omit --fallback-dns"));
  }
  if (!settings.dns.empty()) return {};
  return Fail(export_usage_error(
      request,
      "the client's DNS queries would bypass the exit node: " + printable(settings.warning),
      "see `ginnel status` on the gateway"));
}

Result<void, Error> check_outside_tunnel(const doc::WgExportRequest& request,
                                         const records::WgProfile& profile) {
  for (const Address& resolver : profile.choices.fallback_resolvers) {
    if (!any_covers(profile.allowed_ips, Prefix::host(resolver))) continue;
    return Fail(export_usage_error(request,
                                   "the fallback resolver " + resolver.text() +
                                       " is reached through the gateway, and would " +
                                       "fail with it",
                                   "give --fallback-dns a server outside the network, or none"));
  }
  return {};
}

// wg-quick keeps the tunnel's own packets out of the tunnel only for a default route.
void note_routing_loop(const std::vector<Prefix>& allowed_ips, doc::WgExport& settings) {
  const auto gateway = Endpoint::parse(settings.node.endpoint);
  if (!gateway || std::ranges::any_of(allowed_ips, is_exit)) return;
  if (!any_covers(allowed_ips, Prefix::host(gateway->address))) return;
  settings.notes.push_back(
      "the allowed IPs contain the gateway's address, so with wg-quick on "
      "Linux, add a route to " +
      gateway->address.text() + " outside the tunnel");
}

// A client tries its servers in order. The entries after them are search domains.
void add_fallback_resolvers(const std::vector<Address>& resolvers, std::vector<std::string>& dns) {
  auto at = std::ranges::find_if(dns, [](const std::string& x) { return !Address::parse(x); });
  for (const Address& resolver : resolvers) at = std::next(dns.insert(at, resolver.text()));
}

}  // namespace

Error export_usage_error(const doc::WgExportRequest& request, const std::string& reason,
                         std::string hint) {
  return {Errc::kUsage, "wg export " + request.name + ": " + reason, std::move(hint)};
}

Result<WgChoices, Error> merge_choices(const doc::WgExportRequest& request, WgChoices previous) {
  if ((request.exit && request.no_exit) || (request.no_dns && !request.fallback_dns.empty()))
    return Fail(export_usage_error(request, "the options contradict each other", ""));
  WgChoices out = std::move(previous);
  if (request.exit || request.no_exit) out.uses_exit = request.exit;
  if (!request.endpoint.empty()) out.endpoint = request.endpoint == "auto" ? "" : request.endpoint;
  if (request.no_dns || !request.fallback_dns.empty()) {
    const auto resolvers = parse_fallback_resolvers(request);
    if (!resolvers) return Fail(resolvers.error());
    out.uses_dns = !request.no_dns;
    out.fallback_resolvers = *resolvers;
  }
  return out;
}

Result<records::WgProfile, Error> apply_choices(const doc::WgExportRequest& request,
                                                const WgChoices& choices, doc::WgExport& settings) {
  records::WgProfile out;
  out.choices = choices;
  for (const std::string& text : settings.allowed_ips) {
    const auto range = Prefix::parse(text);
    if (!range) return Fail(export_usage_error(request, "the gateway sent an invalid range", ""));
    out.allowed_ips.push_back(*range);
  }

  if (std::ranges::any_of(out.allowed_ips, is_exit)) {
    if (request.no_exit) {
      return Fail(export_usage_error(request, "the policy assigns an exit node to this client",
                                     "omit --no-exit, or change the policy's [[route]]"));
    }
    // The earlier DNS choices are not applied, but return if the client stops using the exit node.
    if (auto checked = check_exit_dns(request, settings); !checked) return Fail(checked.error());
  } else if (!choices.uses_dns) {
    settings.dns.clear();
    settings.warning.clear();  // it is about the gateway's resolver
  } else if (!settings.dns.empty()) {
    if (auto checked = check_outside_tunnel(request, out); !checked) return Fail(checked.error());
    add_fallback_resolvers(choices.fallback_resolvers, settings.dns);
    if (choices.fallback_resolvers.empty() && request.fallback_dns.empty()) {
      settings.notes.emplace_back(
          "while its gateway is down, or once it is revoked, this client resolves no names at all; "
          "--fallback-dns IP or --no-dns avoids that");
    }
  }
  note_routing_loop(out.allowed_ips, settings);
  out.has_dns = !settings.dns.empty();
  // Too many ranges would make the record invalid, and the choices would be lost with it.
  if (out.allowed_ips.size() > records::WgProfile::kRangesMax) out.allowed_ips.clear();
  return out;
}

std::string describe_changes(const records::WgProfile& before, const records::WgProfile& after) {
  const auto endpoint_of = [](const records::WgProfile& x) {
    return x.choices.endpoint.empty() ? x.settings->endpoint : x.choices.endpoint;
  };
  const auto ranges_of = [](const records::WgProfile& x) {
    return std::set(x.allowed_ips.begin(), x.allowed_ips.end());
  };
  // The lines that a profile without settings does not record count as unchanged.
  const bool is_complete = before.settings.has_value();
  const records::WgGatewaySettings& old = is_complete ? *before.settings : *after.settings;
  const bool has_other_resolvers =
      old.dns != after.settings->dns ||
      before.choices.fallback_resolvers != after.choices.fallback_resolvers;
  const bool has_other_tunnel = std::ranges::any_of(before.allowed_ips, is_exit) !=
                                std::ranges::any_of(after.allowed_ips, is_exit);
  std::vector<std::string> lines;
  if (before.has_dns != after.has_dns || (after.has_dns && has_other_resolvers) ||
      (has_other_tunnel && !after.choices.fallback_resolvers.empty()))
    lines.emplace_back("DNS");
  if (old.mtu != after.settings->mtu) lines.emplace_back("MTU");
  if (old.key != after.settings->key) lines.emplace_back("PublicKey");
  if (is_complete && endpoint_of(before) != endpoint_of(after)) lines.emplace_back("Endpoint");
  if (ranges_of(before) != ranges_of(after)) lines.emplace_back("AllowedIPs");
  if (is_complete && lines.empty()) return "nothing has changed since the last export";
  const std::string change = lines.empty() ? "" : "change " + join_text(lines, ", ");
  if (is_complete) return "on the client, " + change;
  return "on the client, " + change + (lines.empty() ? "" : ", and ") +
         "compare the lines that are not on record: MTU, PublicKey, Endpoint";
}

}  // namespace ginnel::daemon

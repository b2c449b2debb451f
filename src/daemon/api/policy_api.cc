#include "daemon/api/policy_api.h"

#include "base/peer_spec.h"
#include "base/problems.h"
#include "base/rfc3339.h"
#include "config/policy_file.h"
#include "config/rules.h"
#include "daemon/api/traffic_report.h"
#include "daemon/api/wg_client_api.h"
#include "daemon/dns/name_publisher.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/doc/json_util.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;

std::vector<std::string> dns_name_warnings(const NameTable::Sources& sources) {
  const wire::DnsSettings& settings = sources.settings;
  const auto is_defined = [&](const std::string& name) {
    return settings.records.contains(name) || settings.aliases.contains(name);
  };
  std::vector<std::string> out;
  for (const auto& [name, member] : sources.members) {
    if (is_defined(name)) out.push_back(name + " hides the member of the same name");
  }
  for (const std::string& name : sources.underlay_names) {
    if (is_defined(wire::canonical_dns_name(name)))
      out.push_back(name + " is ignored, because this node needs that name to connect");
  }
  for (const auto& [name, target] : settings.aliases) {
    if (!wire::is_tag_target(target) && !is_defined(target) && !sources.members.contains(target))
      out.push_back(name + " points to " + target + ", which is not a known member or record");
  }
  return out;
}

void add_dns_warnings(const NameTable::Sources& sources, const NamePublisher* publisher,
                      std::vector<std::string>& warnings) {
  for (const std::string& text : dns_name_warnings(sources)) warnings.push_back(text);
  if (!publisher || !publisher->uses_hosts_file()) return;
  // With split domains, the daemon answers the host's queries.
  if (sources.settings.has_wildcards() && sources.settings.split.empty())
    warnings.emplace_back("wildcards need systemd-resolved, so they do not resolve on this host");
}

// Also accepts the selectors that stand for a single destination.
Result<acl::Principal, Error> find_destination(node::Node& node, const std::string& text,
                                               const acl::Service& service) {
  if (text == "internet") return acl::Principal::internet_host();
  if (text != "*") return node.access().find_principal(text);
  if (service.is_network_wide()) return acl::Principal{};
  return Fail(Error{Errc::kUsage, "policy test: TO can be * only for keys and locks",
                    "specify a node, an address or internet"});
}

Error ended_error(const std::string& name, Wall end) {
  return {Errc::kUnknownPeer, name + "'s access ended at " + rfc3339(end),
          "an admin can extend it: ginnel nodes set " + name + " --until DATE"};
}

// Such a client keeps its name and its addresses, because an admin can restore it.
std::optional<Error> suspended_client(const node::Node& node, const PeerSpec& spec) {
  const node::WgClientList& clients = node.clients();
  if (spec.address ? !clients.holds(*spec.address) : !clients.holder_of_name(spec.name))
    return std::nullopt;
  for (const records::WgClientState& client : records::wg_clients(node.authority())) {
    const bool is_meant = spec.address ? std::ranges::count(client.addresses, *spec.address) > 0
                                       : client.name == spec.name;
    if (!is_meant || clients.holder_of_name(client.name) != client.id) continue;
    if (const Wall end = records::end_of(client.tenure);
        end <= node.status().clock().validation_time(io::now()))
      return ended_error(client.name, end);
    if (!client.is_orphaned) break;
    return Error{Errc::kUnknownPeer,
                 client.name + " is a WireGuard client whose gateway is no longer a member",
                 "an admin can move it: ginnel wg export " + client.name + " --replace --via NODE"};
  }
  return std::nullopt;
}

}  // namespace

PolicyApi::PolicyApi(runtime::Engine& engine, admin::AdminApi& admin, const OverlayDns& overlay_dns,
                     const HostView& host)
    : engine_(engine),
      admin_(admin),
      overlay_dns_(overlay_dns),
      host_(host),
      node_(engine.node()),
      names_(engine, overlay_dns) {}

void PolicyApi::show(const local_api::Responder& responder) {
  doc::Policy policy = admin::show_policy(node_);
  add_dns_state(policy);
  policy.stale_exports = stale_exports();
  responder.ok(doc::encode(policy));
}

std::vector<doc::StaleExport> PolicyApi::stale_exports() const {
  const acl::NetworkPolicy& policy = node_.access().network().policy();
  const node::OwnExport own = own_export(engine_, overlay_dns_, host_);
  return admin::list_stale_exports(node_, policy, policy, &own);
}

void PolicyApi::diff(const doc::PolicyFileRequest& request, const local_api::Responder& responder) {
  auto result = admin::diff_policy(node_, request);
  if (!result) return responder.fail(result.error());
  // Warn about the DNS settings in the request, which are not in effect yet.
  if (const auto proposed = config::load_policy(request.toml.value_or(""))) {
    NameTable::Sources sources = overlay_dns_.sources();
    sources.settings = proposed->dns;
    add_dns_warnings(sources, host_.name_publisher(), result->warnings);
  }
  responder.ok(doc::encode(*result));
}

void PolicyApi::apply(const nlohmann::json& body, const local_api::Responder& responder) {
  admin_.sign<admin::apply_policy>(body, respond_with_dns_state(responder));
}

void PolicyApi::confirm(const nlohmann::json& body, const local_api::Responder& responder) {
  admin_.sign<admin::confirm_policy>(body, respond_with_dns_state(responder));
}

void PolicyApi::rollback(const nlohmann::json& body, const local_api::Responder& responder) {
  admin_.sign<admin::rollback_policy>(body, respond_with_dns_state(responder));
}

admin::AdminApi::Done PolicyApi::respond_with_dns_state(
    const local_api::Responder& responder) const {
  return [this, responder](const admin::Response& response) {
    auto change = doc::decode_response<doc::PolicyChange>(response);
    if (!change) return responder.fail(change.error());
    add_dns_state(change->policy);
    responder.ok(doc::encode(*change));
  };
}

std::vector<doc::Denial> PolicyApi::recent_denials(std::string_view peer) const {
  std::vector<doc::Denial> out;
  for (const node::DenialLog::Entry& entry : node_.access().denials().entries()) {
    if (entry.peer != peer) continue;
    out.push_back({entry.text, io::wall() + (entry.last - io::now())});
  }
  return out;
}

// Such a node has left the directory, but keeps its pins and its lease.
std::optional<Error> PolicyApi::ended_access(std::string_view peer) const {
  const PeerSpec spec =
      PeerSpec::parse(peer, engine_.startup_state().identity.enrollment.network_name);
  const auto check = [&](const std::string& name,
                         const records::Provenance& from) -> std::optional<Error> {
    const Wall end = records::end_of(node_.authority().tenure_of(from));
    if (node_.status().clock().validation_time(io::now()) < end) return std::nullopt;
    return ended_error(name, end);
  };
  if (auto suspended = suspended_client(node_, spec)) return suspended;
  const node::Pins& pins = node_.pins();
  const auto holder = spec.address ? pins.holder_of(*spec.address) : pins.holder_of_name(spec.name);
  if (const auto* pin = pins.find(spec.id.value_or(holder.value_or(Id()))))
    return check(pin->name, pin->provenance);
  for (const records::Member& member : node_.registry().members()) {
    if (member.verdict != records::Verdict::kValid) continue;
    if (member.id == spec.id || member.name == spec.name ||
        member.membership.grant().ipv4 == spec.address || member.membership.ipv6() == spec.address)
      return check(member.name, member.membership.provenance());
  }
  return std::nullopt;
}

// Adds how the DNS settings apply on this host.
void PolicyApi::add_dns_state(doc::Policy& policy) const {
  const NameTable::Sources sources = overlay_dns_.sources();
  const NamePublisher* publisher = host_.name_publisher();
  if (publisher)
    policy.published_in = publisher->uses_hosts_file() ? kHostsPath : "systemd-resolved";
  add_dns_warnings(sources, publisher, policy.warnings);
  for (const auto& [problem, resolver] : overlay_dns_.split_problems())
    policy.warnings.push_back(problem.text + "; " + command_hint(problem));
}

void PolicyApi::test(const doc::PolicyTestRequest& request, const local_api::Responder& responder) {
  const auto service = acl::Service::parse(request.what);
  if (!service || !service->is_concrete()) {
    return responder.fail(
        {Errc::kUsage, "policy test: WHAT must be one of " + std::string(config::kServiceSyntax),
         "ginnel policy test --help"});
  }
  const auto respond = [=, this](const std::optional<NameLookup::Answer>& name) {
    const auto verdict = find_verdict(request, name, *service);
    if (!verdict) return responder.fail(verdict.error());
    responder.ok(doc::encode(*verdict));
  };
  // Messages and streams are addressed to members, without DNS.
  if (service->kind != acl::Service::Kind::kIp || request.to == "internet")
    return respond(std::nullopt);
  names_.resolve(request.to, respond);
}

// Nobody resolves the source's name, so a member takes precedence over a DNS record.
Result<acl::Principal, Error> PolicyApi::find_source(const std::string& text) const {
  const auto member = node_.access().find_principal(text);
  const auto name = member ? std::nullopt : names_.find(text);
  if (!name || name->addresses.empty()) return member;
  return node_.access().find_principal(name->addresses.front().text());
}

Result<doc::PolicyVerdict, Error> PolicyApi::find_verdict(
    const doc::PolicyTestRequest& request, const std::optional<NameLookup::Answer>& name,
    const acl::Service& service) const {
  const auto from = find_source(request.from);
  if (!from) return Fail(ended_access(request.from).value_or(from.error()));
  Result<doc::PolicyVerdict, Error> out = doc::PolicyVerdict();
  if (name) {
    out = test_traffic(node_, *from, *name, service);
  } else if (const auto to = find_destination(node_, request.to, service)) {
    out = test_traffic(node_, *from, *to, service);
  } else {
    return Fail(ended_access(request.to).value_or(to.error()));
  }
  for (const std::string& end : {request.to, request.from}) {
    const auto ended = ended_access(end);
    if (!out || !ended) continue;
    out->reachable = out->allowed = false;
    out->reason = ended->text;
  }
  return out;
}

}  // namespace ginnel::daemon

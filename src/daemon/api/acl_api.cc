#include "daemon/api/acl_api.h"

#include <functional>

#include "base/rfc3339.h"
#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/config/rules.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;

template <class Term>
json rule_terms_json(const std::vector<Term>& terms) {
  json out = json::array();
  for (const Term& term : terms) out.push_back(std::invoke(&Term::text, term));
  return out;
}

json rules_json(const acl::Rules& rules) {
  json out = json::array();
  for (const acl::Rule& rule : rules) {
    out.push_back({{"from", rule_terms_json(rule.from)},
                   {"to", rule_terms_json(rule.to)},
                   {"what", rule_terms_json(rule.what)}});
  }
  return out;
}

// Selectors that match no node are usually typos.
std::set<std::string> unmatched_selectors(const acl::Rules& rules,
                                          const std::vector<acl::Principal>& principals) {
  std::set<std::string> out;
  const auto check_selector = [&](const acl::PrincipalSelector& selector) {
    const auto matches = [&](const acl::Principal& principal) {
      return selector.matches(principal);
    };
    const bool is_range = selector.kind == acl::PrincipalSelector::Kind::kRange ||
                          selector.kind == acl::PrincipalSelector::Kind::kInternet;
    if (!is_range && std::ranges::none_of(principals, matches)) out.insert(selector.text);
  };
  for (const acl::Rule& rule : rules) {
    std::ranges::for_each(rule.from, check_selector);
    std::ranges::for_each(rule.to, check_selector);
  }
  return out;
}

// Also accepts the selectors that stand for a single destination.
Result<acl::Principal, Error> find_destination(node::Node& node, const std::string& text,
                                               const acl::Service& service) {
  // The sample address (RFC 5737) lets a rule for 0.0.0.0/0 match too.
  if (text == "internet")
    return acl::Principal{
        .name = text, .addresses = {Address::v4(192, 0, 2, 1)}, .is_internet = true};
  if (text != "*") return node.access().find_principal(text);
  if (service.is_network_wide()) return acl::Principal{};
  return Fail(Error{Errc::kUsage, "acl test: TO can be * only for keys and locks",
                    "specify a node, an address or internet"});
}

}  // namespace

AclApi::AclApi(Daemon& daemon) : daemon_(daemon), node_(daemon.node()) {}

bool AclApi::handle_request(const local_api::Request& request, const json& body,
                            const local_api::Responder& responder) {
  const std::string call = request.method + " " + request.target;
  const auto respond = admin::respond_to(responder);
  if (call == "GET /v1/acl") return respond(show()), true;
  if (call == "POST /v1/acl/test") return respond(test(body)), true;
  const auto respond_with_rules = [=, this](const ApiResult& done) {
    respond(done ? ApiResult(show()) : done);
  };
  return call.starts_with("POST /v1/acl/") &&
         daemon_.admin().handle_request(call, body, respond_with_rules);
}

json AclApi::recent_denials(std::string_view peer) const {
  json out = json::array();
  for (const node::DenialLog::Entry& entry : node_.access().denials().entries()) {
    if (entry.peer != peer) continue;
    out.push_back({{"text", entry.text}, {"at", rfc3339(io::wall() + (entry.last - io::now()))}});
  }
  return out;
}

json AclApi::show() const {
  const node::NetworkRules& network = node_.access().network();
  const acl::Policy policy = node_.access().policy();
  const auto end = network.rollback_at();
  return {
      {"v", 1},
      {"network", rules_json(policy.network)},
      {"signed",
       network.latest() ? json(rfc3339(records::to_wall(network.latest()->time))) : json()},
      {"trial_left", end ? json(std::chrono::duration<double>(*end - io::now()).count()) : json()},
      {"own", rules_json(policy.local)},
      {"warnings", warnings()}};
}

json AclApi::warnings() const {
  json out = json::array();
  if (const auto closed = node_.replication().incompleteness()) out.push_back(closed->text);
  const acl::Policy policy = node_.access().policy();
  const std::vector<acl::Principal> principals = node_.access().principals();
  std::set<std::string> terms = unmatched_selectors(policy.network, principals);
  terms.merge(unmatched_selectors(policy.local, principals));
  for (const std::string& term : terms) out.push_back(term + " does not match any known node");
  return out;
}

AclApi::ApiResult AclApi::test(const json& body) const {
  const auto service = acl::Service::parse(string_at(body, "what"));
  if (!service || !service->is_concrete()) {
    return Fail(Error{Errc::kUsage,
                      "acl test: WHAT must be one of " + std::string(config::kServiceSyntax),
                      "ginnel acl test --help"});
  }
  const auto from = node_.access().find_principal(string_at(body, "from"));
  const auto to = find_destination(node_, string_at(body, "to"), *service);
  if (!from || !to) return Fail(from ? to.error() : from.error());
  acl::Policy policy = node_.access().policy();
  // Local rules do not apply to traffic between two other nodes.
  const auto is_other = [&](const Id& id) { return !id.is_nil() && id != node_.self().id; };
  if (is_other(from->id) && is_other(to->id)) policy.local.clear();
  const auto matching_rule = [&](const acl::Rules& rules) {
    const auto number = acl::find_allowing_rule(rules, *from, *to, *service);
    return number ? json(*number) : json();
  };
  const auto denied_by = policy.denied_by(*from, *to, *service);
  return json{
      {"v", 1},
      {"allowed", !denied_by},
      {"network_rule", matching_rule(policy.network)},
      {"own_rule", matching_rule(policy.local)},
      {"reason", denied_by ? json(policy.explain(*denied_by, *from, *to, *service)) : json()}};
}

}  // namespace ginnel::daemon

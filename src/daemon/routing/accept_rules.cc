#include "daemon/routing/accept_rules.h"

#include <spdlog/spdlog.h>

#include "io/file.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

using store::kAssignedExitFile;

// The rule matches no router, so that it only keeps traffic from leaking.
std::vector<AcceptRule> remembered_rules(const std::filesystem::path& state_directory) {
  std::error_code ignored;
  if (!std::filesystem::exists(state_directory / kAssignedExitFile, ignored)) return {};
  return {{kAllIpv4, "(unknown)"}};
}

bool has_exit_rule(const std::vector<AcceptRule>& rules) {
  return std::ranges::any_of(rules, &AcceptRule::is_for_exit);
}

}  // namespace

std::vector<AcceptRule> accept_rules(const config::Config::Routes& routes,
                                     const std::vector<AcceptRule>& assigned) {
  std::vector<Prefix> advertised;
  for (const AdvertisedRoute& own : routes.advertise) advertised.push_back(own.range);
  return merge_accept_rules(routes.accept, without_advertised(assigned, advertised), routes.refuse);
}

std::vector<AcceptRule> accept_rules(const runtime::Engine& engine) {
  const node::NetworkRules& network = engine.node().access().network();
  return accept_rules(engine.config().routes,
                      network.is_known()
                          ? network.assigned_routes()
                          : remembered_rules(engine.startup_state().store.directory()));
}

std::set<Prefix> named_subnets(const std::vector<AcceptRule>& rules) {
  std::set<Prefix> out;
  for (const AcceptRule& rule : rules) {
    if (rule.range && !rule.is_for_exit() && rule.applies_to(*rule.range)) out.insert(*rule.range);
  }
  return out;
}

bool is_advertised(const node::Node& node, const AcceptRule& rule) {
  return std::ranges::any_of(node.routes().entries(), [&](const node::RouteEntry& entry) {
    return rule.applies_to(entry.range) && node.routes().selects(rule, entry.router);
  });
}

std::string revoked_name(const node::Node& node, const std::string& selector) {
  const auto id = Id::parse(selector);
  if (!id || node.resolve(selector)) return "";  // a replaced node lives on in its successor
  const records::RecordPtr revocation = node.authority().current<records::Revocation>(*id);
  return revocation ? revocation->as<records::Revocation>().name : "";
}

bool uses_exit(const runtime::Engine& engine) { return has_exit_rule(accept_rules(engine)); }

void remember_assigned_exit(runtime::Engine& engine, const std::function<void()>& on_changed) {
  const node::NetworkRules& network = engine.node().access().network();
  if (!network.is_known()) return;
  const std::filesystem::path directory = engine.startup_state().store.directory();
  const bool is_assigned = has_exit_rule(network.assigned_routes());
  if (is_assigned == has_exit_rule(remembered_rules(directory))) return;
  // A restart during a trial brings the exit node back.
  if (!is_assigned && network.rollback_at()) return;
  const auto write = [is_assigned, file = directory / kAssignedExitFile]() -> Result<void, Error> {
    if (is_assigned) return io::write_file(file, {});
    if (io::remove_file(file) == 0) return {};
    return Fail(Error{Errc::kFile, "remove " + file.string(), ""});
  };
  engine.disk().run(write, [&engine, is_assigned, on_changed](const Result<void, Error>& written) {
    if (written) {
      on_changed();
      remember_assigned_exit(engine, on_changed);  // the policy may have changed meanwhile
    } else if (is_assigned) {
      spdlog::warn("internet traffic will bypass the exit node during the next boot: {}",
                   written.error().text);
    }
  });
}

bool will_use_exit(const config::Config& config, const std::filesystem::path& state_directory) {
  return has_exit_rule(accept_rules(config.routes, remembered_rules(state_directory)));
}

}  // namespace ginnel::daemon

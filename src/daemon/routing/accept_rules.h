// Which routes this host uses, according to its ginnel.toml and the network's policy together.
#pragma once
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// The rules of `routes`, and those of the policy that it does not override, refuse or advertise.
std::vector<AcceptRule> accept_rules(const config::Config::Routes& routes,
                                     const std::vector<AcceptRule>& assigned);
std::vector<AcceptRule> accept_rules(const runtime::Engine& engine);
// The subnets that the rules accept as a whole.
std::set<Prefix> named_subnets(const std::vector<AcceptRule>& rules);
// Whether a router that the rule selects advertises a route within its range.
bool is_advertised(const node::Node& node, const AcceptRule& rule);
// The name that a node had, if `selector` is the Id of a revoked one. Otherwise empty.
std::string revoked_name(const node::Node& node, const std::string& selector);
bool uses_exit(const runtime::Engine& engine);
inline bool uses_kill_switch(const runtime::Engine& engine) {
  return engine.config().routes.kill_switch && uses_exit(engine);
}

// Notes in the state directory whether the policy assigns an exit node, since the host has to be
// protected without the records. Calls `on_changed` once a change of the note is on disk.
void remember_assigned_exit(runtime::Engine& engine, const std::function<void()>& on_changed);
// Like uses_exit(), before the daemon has started.
bool will_use_exit(const config::Config& config, const std::filesystem::path& state_directory);

}  // namespace ginnel::daemon

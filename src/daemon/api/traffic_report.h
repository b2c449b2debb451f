// The parts of `policy test` and `why` that describe names, routes and rules.
#pragma once
#include "daemon/api/name_lookup.h"
#include "local_api/doc/paths.h"
#include "node/reachability.h"

namespace ginnel::daemon {

doc::PolicyVerdict test_traffic(const node::Node& node, const acl::Principal& from,
                                const acl::Principal& to, const acl::Service& service);
// Tests each of the name's addresses, and reports the first that is reachable, or else the first.
// Fails with kUnreachable if `from` could resolve the name, but this node cannot.
Result<doc::PolicyVerdict, Error> test_traffic(const node::Node& node, const acl::Principal& from,
                                               const NameLookup::Answer& to,
                                               const acl::Service& service);

// Returns nullopt if there are no rules.
std::optional<doc::Access> describe_access(const node::Node& node, const acl::Principal& to);
doc::WhyClient describe_client(const node::Node& node, const acl::Principal& principal,
                               const node::WgClientList::Client& client);

}  // namespace ginnel::daemon

// The documents of /v1/policy. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/codec.h"

namespace ginnel::doc {

struct PolicyRule {
  std::vector<std::string> from;
  std::vector<std::string> to;
  std::vector<std::string> what;
  GINNEL_FIELDS(from, to, what)
};

// What a WireGuard client must change in its file. A setting that needs no change is empty.
struct StaleExport {
  std::string name;
  std::vector<std::string> missing;
  std::vector<std::string> obsolete;
  std::string endpoint{};
  std::string public_key{};  // the gateway's
  std::vector<std::string> dns{};
  std::optional<std::size_t> mtu{};
  bool unverified = false;  // it is not certain that `endpoint` and `public_key` must change
  GINNEL_FIELDS(name, missing, obsolete, (endpoint, omit_empty), (public_key, omit_empty),
                (dns, omit_empty), (mtu, omit_null), (unverified, omit_empty))
};

// How a name from the policy's DNS settings resolves.
struct NameLookup {
  std::string name;
  std::string alias_of;
  std::vector<std::string> resolvers;  // for a name in a split domain
  std::vector<std::string> addresses;
  GINNEL_FIELDS(name, (alias_of, or_null), resolvers, addresses)
};

struct Policy {
  std::string toml;
  std::string id;
  std::string signed_at;
  std::optional<Nanoseconds> trial_left;
  std::vector<PolicyRule> network;
  std::vector<PolicyRule> own;
  std::vector<std::string> warnings;
  std::string published_in;
  std::vector<StaleExport> stale_exports;
  GINNEL_FIELDS(toml, (id, or_null), (signed_at, or_null, "signed"), trial_left, network, own,
                warnings, (published_in, or_null), (stale_exports, omit_empty))
};

struct PolicyFileRequest {
  std::string file = "-";  // for error messages
  std::optional<std::string> toml;
  std::optional<Nanoseconds> trial;
  GINNEL_FIELDS(file, toml, trial)
};

struct PolicyIdRequest {
  std::string id;
  std::optional<Nanoseconds> trial;
  GINNEL_FIELDS(id, trial)
};

struct NameApproval {
  std::string id;
  std::string name;
  GINNEL_FIELDS(id, name)
};

struct PolicyDiff {
  bool changed = false;
  std::string diff;
  std::vector<NameApproval> approved;
  std::vector<std::string> warnings;
  std::vector<StaleExport> stale_exports;
  GINNEL_FIELDS(changed, diff, approved, warnings, (stale_exports, omit_empty))
};

struct PolicyChange {
  Policy policy;
  bool changed = false;
  std::string diff;
  std::optional<std::vector<NameApproval>> approved;  // only by `apply`
  GINNEL_FIELDS((policy, flatten), changed, diff, (approved, omit_null))
};

struct PolicyTestRequest {
  std::string from;
  std::string to;
  std::string what;
  GINNEL_FIELDS(from, to, what)
};

struct PolicyVerdict {
  struct Route {
    std::string gateway;
    std::string range;
    std::vector<std::string> via;
    std::string problem;
    std::string hint;
    GINNEL_FIELDS((gateway, or_null), (range, or_null), via, (problem, or_null), (hint, or_null))
  };

  bool reachable = false;  // the name resolves, there is a route, and the rules allow it
  bool allowed = false;    // by the rules alone
  std::optional<std::size_t> network_rule;
  std::optional<std::size_t> own_rule;
  std::optional<std::string> reason;  // of a denial, or of an exemption from the rules
  std::optional<NameLookup> name;
  std::string name_problem;
  Route route;
  GINNEL_FIELDS(reachable, allowed, network_rule, own_rule, reason, (name, omit_null),
                (name_problem, or_null), route)
};

}  // namespace ginnel::doc

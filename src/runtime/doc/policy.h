// The documents of /v1/policy. See docs/reference/local-api.md.
#pragma once
#include "runtime/doc/codec.h"

namespace ginnel::doc {

struct PolicyRule {
  std::vector<std::string> from;
  std::vector<std::string> to;
  std::vector<std::string> what;
  GINNEL_FIELDS(from, to, what)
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
  GINNEL_FIELDS(toml, or_null(id), or_null(named("signed", signed_at)), trial_left, network, own,
                warnings, or_null(published_in))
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
  GINNEL_FIELDS(changed, diff, approved, warnings)
};

struct PolicyChange {
  Policy policy;
  bool changed = false;
  std::string diff;
  std::optional<std::vector<NameApproval>> approved;  // only by `apply`
  GINNEL_FIELDS(flatten(policy), changed, diff, omit_null(approved))
};

struct PolicyTestRequest {
  std::string from;
  std::string to;
  std::string what;
  GINNEL_FIELDS(from, to, what)
};

struct PolicyVerdict {
  bool allowed = false;
  std::optional<std::size_t> network_rule;
  std::optional<std::size_t> own_rule;
  std::optional<std::string> reason;
  GINNEL_FIELDS(allowed, network_rule, own_rule, reason)
};

}  // namespace ginnel::doc

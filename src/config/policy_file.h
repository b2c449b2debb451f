// Reads and writes policy files. See docs/reference/policy.md for the format.
#pragma once
#include "proto/acl/network_policy.h"

#include <ginnel/error.h>

namespace ginnel::config {

// Parses and validates a file, and runs its tests. With `lookup`, they must also hold for the
// actual members. `path` is for messages. Errors: kConfigSyntax, kConfigKey, kConfigValue.
Result<acl::NetworkPolicy, Error> load_policy(std::string_view text, std::string_view path = "-",
                                              const acl::MemberLookup& lookup = {});

// Begins the line with the id of the policy that a file was edited from. State from 0.4: its files
// begin with "# policy ID", and must still apply, so this prefix differs.
inline constexpr std::string_view kPolicyIdPrefix = "# policy-id: ";
// The id in the first such line.
std::optional<std::string> policy_file_id(std::string_view text);
// The id of the policy of a network that has never had one.
inline constexpr std::string_view kNoPolicyId = "none";

// Returns a file that load_policy() turns into the same policy.
std::string policy_toml(const acl::NetworkPolicy& policy);

}  // namespace ginnel::config

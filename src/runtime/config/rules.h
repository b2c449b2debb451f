// Parses [[allow]] sections, in ginnel.toml and for `ginnel acl set`.
#pragma once
#include "proto/acl/policy.h"
#include "runtime/config/toml_file.h"

namespace ginnel::config {

// For error messages.
inline constexpr std::string_view kServiceSyntax =
    "tcp/PORT, udp/PORT, icmp, ip/NUMBER, channel/NAME, files, metadata/KEY or lock/NAME";

// Parses the top-level `allow` field, appending to `problems`.
acl::Rules read_rules(const Field& allow, acl::RuleSource source, std::vector<Problem>& problems);
// Parses a file that contains only rules.
Result<acl::Rules, std::vector<Problem>> load_rules(std::string_view text);

}  // namespace ginnel::config

// Parses the file of `ginnel dns set`.
#pragma once
#include "proto/wire/dns_settings.h"
#include "runtime/config/problem.h"

namespace ginnel::daemon {

// Checks only the syntax; see DnsSettings::problem() for the rest.
Result<wire::DnsSettings, std::vector<config::Problem>> load_dns_settings(std::string_view toml);

}  // namespace ginnel::daemon

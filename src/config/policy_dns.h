// Parses the [dns] tables of a policy file.
#pragma once
#include "config/toml_file.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::config {

// Checks only the syntax; see DnsSettings::problem() for the rest.
wire::DnsSettings read_dns_settings(const Field& dns, std::vector<Problem>& problems);

}  // namespace ginnel::config

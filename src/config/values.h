// Strict parsers for configuration and command-line values. Each returns nullopt on malformed
// input.
#pragma once
#include <optional>
#include <string_view>

#include "base/instant.h"
#include "config/config.h"

namespace ginnel::config {

// "250ms", "10s", "1.5h", "7d", "1h30m", up to 100 years. A number without a unit is not accepted.
std::optional<Nanoseconds> parse_duration(std::string_view text);
// Like parse_duration, but a number without a unit means seconds, as in `--timeout 15`.
std::optional<Nanoseconds> parse_seconds(std::string_view text);
// The inverse of parse_duration: "2s", "1h30m", "250ms".
std::string format_duration(Nanoseconds duration);

// "HOST:PORT" or "KEY@HOST:PORT". HOST is a name, an IPv4 address, or an IPv6 address in brackets.
std::optional<HubAddress> parse_hub_address(std::string_view text);
std::string format_hub_address(const HubAddress& hub);
// Separates the addresses with commas, as `ginnel config set` expects.
std::string format_hub_addresses(const std::vector<HubAddress>& hubs);
// "HOST:PORT", where HOST is not 0.0.0.0 or [::].
std::optional<HubAddress> parse_public_address(std::string_view text);
// Accepts DNS names of up to 253 characters and IPv4 addresses.
bool is_host_name(std::string_view text);
// Accepts 1 to 63 characters from a-z, 0-9 and "-", with no leading or trailing hyphen.
bool is_node_name(std::string_view text);
// Lowercases the first label and replaces invalid characters with hyphens. Returns an empty string
// if nothing remains.
std::string node_name_from_host(std::string_view host);

// "ADDR:PORT", or a bare port for all addresses, optionally prefixed with "udp://".
std::optional<Endpoint> parse_listen(std::string_view text);

// Parses a tc-style rate such as "200mbit" into bits per second; "unlimited" is 0.
std::optional<std::uint64_t> parse_rate(std::string_view text);
// The inverse of parse_rate, for a multiple of 1 kbit/s.
std::string format_rate(std::uint64_t bits_per_second);
// Parses an integer percentage, "0%" to "100%", into a ratio.
std::optional<double> parse_percent(std::string_view text);
std::string format_percent(double ratio);

}  // namespace ginnel::config

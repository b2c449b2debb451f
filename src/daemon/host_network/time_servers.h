// Finds the DNS names that systemd-timesyncd, chrony, ntpd or OpenNTPD resolve to set the clock.
#pragma once
#include <set>
#include <string>

namespace ginnel::daemon {

// Each name becomes a firewall rule. Further ones are ignored.
inline constexpr std::size_t kTimeServersMax = 32;

// Accepts the concatenated configuration files of any of these programs.
std::set<std::string> parse_time_servers(const std::string& text);
// Reads the host's files, and adds the NTP pool, which programs without a file use. Blocks.
std::set<std::string> read_time_servers();

}  // namespace ginnel::daemon

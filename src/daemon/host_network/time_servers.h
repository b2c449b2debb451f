// Finds the DNS names that systemd-timesyncd, chrony, ntpd or OpenNTPD resolve to set the clock.
#pragma once
#include <set>
#include <string>

#include "base/instant.h"

namespace ginnel::daemon {

// Each name becomes a firewall rule. Further ones are ignored.
inline constexpr std::size_t kTimeServersMax = 32;

// Accepts the concatenated configuration files of any of these programs.
std::set<std::string> parse_time_servers(const std::string& text);
// Reads the host's files, and adds the NTP pool, which programs without a file use. Blocks.
std::set<std::string> read_time_servers();

// Repeats read_time_servers() at growing intervals of up to a minute, since the operator may set up
// a time daemon only after seeing the warning about the clock.
class TimeServerCache {
 public:
  std::set<std::string> names(Instant now);

 private:
  std::set<std::string> names_;
  Instant expires_;
  Nanoseconds lifetime_ = 1s;
};

}  // namespace ginnel::daemon

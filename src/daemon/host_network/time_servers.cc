#include "daemon/host_network/time_servers.h"

#include <glob.h>

#include <algorithm>
#include <sstream>

#include "base/host_port.h"
#include "io/file.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kTimeConfigFiles =
    "{/{etc,run,usr/lib}/systemd/timesyncd.conf{,.d/*.conf},"
    "/etc/{,chrony/}chrony.conf,/etc/chrony/{conf,sources}.d/*.{conf,sources},"
    "/etc/{,ntpsec/}ntp.conf,/etc/{,openntpd/}ntpd.conf}";

}  // namespace

std::set<std::string> parse_time_servers(const std::string& text) {
  std::set<std::string> out;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::ranges::replace(line, '=', ' ');
    std::istringstream words(line);
    std::string key;
    words >> key;
    // timesyncd.conf lists the compiled-in servers in a comment.
    const bool is_list = key == "NTP" || key == "FallbackNTP" || key == "#FallbackNTP";
    if (!is_list && key != "server" && key != "servers" && key != "pool") continue;
    for (std::string word; out.size() < kTimeServersMax && words >> word;) {
      if (word.starts_with('-')) continue;  // as in `server -4 NAME`
      const auto server = HostPort::parse(word);
      if (server && !server->address()) out.insert(server->host);
      if (!is_list) break;
    }
  }
  return out;
}

std::set<std::string> read_time_servers() {
  std::string text = "pool pool.ntp.org\n";
  glob_t found{};
  ::glob(kTimeConfigFiles, GLOB_BRACE, nullptr, &found);
  for (const char* path : std::span(found.gl_pathv, found.gl_pathc)) {
    if (const auto bytes = io::read_file(path, {.bytes_max = 64 << 10}))
      text.append(as_string_view(*bytes)).append("\n");
  }
  ::globfree(&found);
  return parse_time_servers(text);
}

}  // namespace ginnel::daemon

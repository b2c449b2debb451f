// Host properties examined by checks.h. Collecting them reads /proc and briefly creates a TUN
// device.
#pragma once
#include <ginnel/error.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "runtime/engine/host_network.h"

namespace ginnel::diagnostics {

struct ReversePathFilter {
  std::string interface;  // "all" is a lower bound for every interface
  int value = 0;          // 0 off, 1 strict (RFC 3704 section 2.2), 2 loose
};

struct HostFacts {
  bool net_admin = false;                  // CAP_NET_ADMIN is effective
  std::optional<Error> tun_error;          // from creating a test device
  std::optional<std::int64_t> rmem_max;    // bytes
  std::vector<ReversePathFilter> filters;  // "all" and interfaces that are up
  std::string hosts_error;                 // empty if /etc/hosts is writable
  std::optional<runtime::HostNetwork> network;
  // Uplinks whose IPv4 source address the kernel routes through another interface.
  std::vector<std::string> asymmetric_uplinks{};
  bool allows_bbr = true;  // for this process's TCP sockets
};

struct HostFactsOptions {
  bool try_tun = true;  // create a test device
};
HostFacts read_host_facts(const HostFactsOptions& options);

// Reads an integer from a file under /proc/sys.
std::optional<std::int64_t> read_sysctl(const std::string& path);

inline constexpr const char* kRmemMaxFile = "/proc/sys/net/core/rmem_max";
inline constexpr const char* kWmemMaxFile = "/proc/sys/net/core/wmem_max";
inline constexpr const char* kIpv4ConfDirectory = "/proc/sys/net/ipv4/conf/";

}  // namespace ginnel::diagnostics

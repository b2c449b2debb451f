#include "cli/diagnostics/host_facts.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <fstream>

#include "io/as_invoker.h"
#include "io/fd.h"
#include "io/linux/netlink.h"
#include "io/linux/privileges.h"
#include "io/linux/tun.h"
#include "io/system_error.h"
#include "io/tcp.h"
#include "runtime/engine/uplinks.h"

namespace ginnel::diagnostics {
namespace {

// Before Linux 6.9 the file is hidden in network namespaces. Fall back to requesting a huge
// SO_RCVBUF, which the kernel clamps to the limit and then doubles (socket(7)).
std::optional<std::int64_t> read_rmem_max() {
  if (const auto value = read_sysctl(kRmemMaxFile)) return value;
  const io::Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  int bytes = 1 << 30;
  socklen_t size = sizeof bytes;
  if (!fd || ::setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes) != 0 ||
      ::getsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &bytes, &size) != 0) {
    return std::nullopt;
  }
  return bytes / 2;
}

void add_filter(HostFacts& facts, const std::string& interface) {
  const auto value = read_sysctl(kIpv4ConfDirectory + interface + "/rp_filter");
  if (value) facts.filters.push_back({interface, static_cast<int>(*value)});
}

void read_filters(HostFacts& facts) {
  add_filter(facts, "all");
  if (!facts.network) return;
  for (const io::Interface& interface : facts.network->interfaces) {
    if (interface.up && !interface.loopback) add_filter(facts, interface.name);
  }
}

std::vector<std::string> find_asymmetric_uplinks(const runtime::HostNetwork& network) {
  const auto uplinks = runtime::find_uplinks(network, {{}, Address::v4(0), io::kUnderlayMark});
  const auto netlink = io::Netlink::open();
  if (!uplinks || !netlink) return {};
  std::vector<std::string> out;
  for (const path::Uplink& uplink : uplinks->usable) {
    const auto link = std::ranges::find(network.interfaces, uplink.name, &io::Interface::name);
    const auto route = (*netlink)->look_up({runtime::kDefaultRouteProbe, uplink.addresses.front()});
    if (route && route->index != link->index) out.push_back(uplink.name);
  }
  return out;
}

// Opens the file as HostsFile does, but without creating it.
std::string hosts_error() {
  const io::AsInvoker invoker;
  const io::Fd fd(::open("/etc/hosts", O_RDWR | O_CLOEXEC));
  return fd ? "" : io::errno_text(errno);
}

}  // namespace

std::optional<std::int64_t> read_sysctl(const std::string& path) {
  std::ifstream in(path);
  std::int64_t value = 0;
  return in >> value ? std::optional(value) : std::nullopt;
}

HostFacts read_host_facts(const HostFactsOptions& options) {
  HostFacts out;
  out.net_admin = io::has_capability(CAP_NET_ADMIN);
  if (options.try_tun) {
    const auto tun = io::Tun::open({});
    if (!tun) out.tun_error = tun.error();
  }
  out.rmem_max = read_rmem_max();
  out.allows_bbr =
      io::TcpStream(io::Fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)), {}).use_bbr();
  if (auto network = runtime::read_host_network()) out.network = *std::move(network);
  read_filters(out);
  if (out.network) out.asymmetric_uplinks = find_asymmetric_uplinks(*out.network);
  out.hosts_error = hosts_error();
  return out;
}

}  // namespace ginnel::diagnostics

#include "tools/demo/link_lab.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>

#include "tools/demo/netns.h"
#include "tools/link_emulator/link_server.h"

namespace ginnel::demo {
namespace {

constexpr std::uint8_t kPrefixBits = 120;  // an IPv4 /24
constexpr int kNice = -5;                  // prioritize the emulator over the daemons
constexpr std::chrono::seconds kCleanupTimeout{10};
constexpr std::string_view kRouterAddress = "169.254.0.1";

std::string router_of(const LinkLab::Site& site) { return site.host + "-router"; }

}  // namespace

Result<LinkLab, Error> LinkLab::build(std::string_view link, const Deadline& deadline) {
  const std::array ends{
      End{"alice", "wan", {.address = Address::v4(203, 0, 113, 20), .length = kPrefixBits}},
      End{"hub", "wan", {.address = *Address::parse(kLinkLabHubAddress), .length = kPrefixBits}}};
  LinkLab lab;
  for (const End& end : ends) {
    if (auto result = lab.add_namespace(end.host, deadline); !result) return Fail(result.error());
  }
  if (auto result = lab.connect(ends, link); !result) return Fail(result.error());
  return lab;
}

Result<LinkLab, Error> LinkLab::build_mesh(const std::vector<Route>& routes,
                                           const Deadline& deadline) {
  LinkLab lab;
  for (const Route& route : routes) {
    if (auto result = lab.add_route(route, deadline); !result) return Fail(result.error());
  }
  return lab;
}

Result<void, Error> LinkLab::ip(const std::string& host, const std::string& commands,
                                const Deadline& deadline) const {
  const auto result = run_quietly(
      {.args = {"ip", "-batch", "-"}, .netns = netns(host), .input = commands + "\n"}, deadline);
  if (!result) return Fail(result.error());
  return {};
}

Result<void, Error> LinkLab::add_namespace(const std::string& host, const Deadline& deadline) {
  hosts_.push_back(host);
  const auto added = run_quietly({.args = {"ip", "netns", "add", netns(host)}}, deadline);
  if (!added) return Fail(added.error());
  return ip(host, "link set lo up", deadline);
}

// The links end at routers, because a daemon would take a second TUN device for another VPN.
Result<void, Error> LinkLab::add_site(const Site& site, const Deadline& deadline) {
  if (std::ranges::count(hosts_, site.host) > 0) return {};
  const std::string router = router_of(site), gateway(kRouterAddress);
  const auto configure = [](const std::string& local, const std::string& peer) {
    return "address add " + local + " dev eth0\nlink set eth0 up\nroute add " + peer + " dev eth0";
  };
  auto result = add_namespace(site.host, deadline);
  if (result) result = add_namespace(router, deadline);
  if (result)
    result =
        ip(router, "link add eth0 type veth peer name eth0 netns " + netns(site.host), deadline);
  if (result) result = ip(router, configure(gateway, site.address), deadline);
  if (result) result = ip(site.host, configure(site.address, gateway), deadline);
  if (result) result = ip(site.host, "route add default via " + gateway, deadline);
  if (!result) return result;
  const auto forwarding = run_quietly(
      {.args = {"sysctl", "-w", "net.ipv4.ip_forward=1"}, .netns = netns(router)}, deadline);
  if (!forwarding) return Fail(forwarding.error());
  return {};
}

Result<void, Error> LinkLab::add_route(const Route& route, const Deadline& deadline) {
  const auto& [a, b, link] = route;
  const io::InterfaceAddress address{.address = *Address::parse(kRouterAddress)};
  auto result = add_site(a, deadline);
  if (result) result = add_site(b, deadline);
  if (result)
    result =
        connect({End{router_of(a), b.host, address}, End{router_of(b), a.host, address}}, link);
  if (result) result = ip(router_of(a), "route add " + b.address + " dev " + b.host, deadline);
  if (result) result = ip(router_of(b), "route add " + a.address + " dev " + a.host, deadline);
  return result;
}

Result<void, Error> LinkLab::connect(const std::array<End, 2>& ends, std::string_view link) {
  emulator::TunBridge::Ends devices;
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const auto netns_guard = ScopedNetns::enter(netns(ends[i].host));
    if (!netns_guard) return Fail(netns_guard.error());
    auto device = emulator::open_tun(ends[i].address, ends[i].device);
    if (!device) return Fail(device.error());
    devices[i] = *std::move(device);
  }
  // The child has copies of the devices' descriptors. Ours are closed here.
  auto started = Process::start({.body = [&] {
    ::setpriority(PRIO_PROCESS, 0, kNice);
    emulator::LinkServer server(std::move(devices), {.input_fd = -1});
    if (server.execute(link)) server.run();
  }});
  if (!started) return Fail(started.error());
  links_.push_back(*std::move(started));
  return {};
}

LinkLab::~LinkLab() {
  const Deadline deadline{std::chrono::steady_clock::now() + kCleanupTimeout, -1};
  for (const std::string& host : hosts_) {
    const std::string name = netns(host);
    if (::access(("/run/netns/" + name).c_str(), F_OK) != 0) continue;
    // Best-effort cleanup.
    [[maybe_unused]] const auto result =
        run_quietly({.args = {"ip", "netns", "del", name}}, deadline);
  }
}

}  // namespace ginnel::demo

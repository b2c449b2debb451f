#include "tools/demo/nat_lab.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <initializer_list>
#include <vector>

#include "io/system_error.h"
#include "tools/demo/netns.h"

namespace ginnel::demo {
namespace {

constexpr std::array<std::string_view, 7> kNamespaces = {"internet", "hub", "router-a", "alice",
                                                         "router-b", "bob", "router-c"};
constexpr std::string_view kInternet = "203.0.113.1";  // gateway address on every veth
constexpr std::chrono::seconds kTeardownTimeout{10};

// The hub, or a router with a peer behind it.
struct Site {
  std::string_view edge;  // the namespace with the public address
  std::string_view address;
  std::string_view veth;    // interface name on the internet side
  std::string_view peer;    // empty for the hub
  std::string_view subnet;  // "192.168.20"
  bool address_restricted = false;
  std::string_view device = "eth0";  // of the peer
  std::string_view metric = "100";   // of its default route
};

constexpr std::array<Site, 3> kSites = {
    {{"hub", kHubAddress, "to-hub", "", ""},
     {"router-a", kAliceRouter, "to-a", "alice", "192.168.20"},
     {"router-b", kBobRouter, "to-b", "bob", "192.168.30", true}}};

constexpr Site kBackup = {"router-c",   "198.51.100.40", "to-c", "alice",
                          "192.168.40", false,           "eth1", "200"};

std::string join(std::initializer_list<std::string_view> parts) {
  std::string out;
  for (const auto part : parts) out += part;
  return out;
}

// Batches commands, since process startup dominates the cost of `ip`.
Result<void, Error> ip_batch(const std::string& netns, const std::string& lines,
                             const Deadline& deadline) {
  const auto result =
      run_quietly({.args = {"ip", "-batch", "-"}, .netns = netns, .input = lines}, deadline);
  if (!result) return Fail(result.error());
  return {};
}

std::string internet_lines(const Site& site) {
  return join({"link set lo up\nlink set ", site.veth, " up\naddress add ", kInternet, "/32 dev ",
               site.veth, "\nroute add ", site.address, "/32 dev ", site.veth, "\n"});
}

std::string edge_lines(const Site& site) {
  std::string out = join({"link set lo up\naddress add ", site.address, "/32 dev wan\n",
                          "link set wan up\nroute add ", kInternet, "/32 dev wan scope link\n",
                          "route add default via ", kInternet, " dev wan onlink\n"});
  if (!site.peer.empty())
    out += join({"address add ", site.subnet, ".1/24 dev lan\nlink set lan up\n"});
  return out;
}

std::string peer_lines(const Site& site) {
  return join({"link set lo up\naddress add ", site.subnet, ".2/24 dev ", site.device,
               "\nlink set ", site.device, " up\n", "route add default via ", site.subnet,
               ".1 metric ", site.metric, "\n"});
}

Result<void, Error> enable_forwarding(const std::string& netns) {
  const auto netns_guard = ScopedNetns::enter(netns);
  if (!netns_guard) return Fail(netns_guard.error());
  const char* path = "/proc/sys/net/ipv4/ip_forward";
  const io::Fd file(::open(path, O_WRONLY | O_CLOEXEC));
  if (!file || ::write(file.get(), "1", 1) != 1)
    return Fail(io::system_error(errno, Errc::kFile, path));
  return {};
}

Result<void, Error> connect_site(const NatLab& lab, const Site& site, const Deadline& deadline) {
  const std::string internet = lab.netns("internet"), edge = lab.netns(site.edge);
  std::string links = join(
      {"link add ", site.veth, " netns ", internet, " type veth peer name wan netns ", edge, "\n"});
  if (!site.peer.empty()) {
    links += join({"link add lan netns ", edge, " type veth peer name ", site.device, " netns ",
                   lab.netns(site.peer), "\n"});
  }
  auto result = ip_batch("", links, deadline);
  if (result) result = ip_batch(internet, internet_lines(site), deadline);
  if (result) result = ip_batch(edge, edge_lines(site), deadline);
  if (site.peer.empty()) return result;
  if (result) result = ip_batch(lab.netns(site.peer), peer_lines(site), deadline);
  if (result) result = enable_forwarding(edge);
  if (!result) return result;
  const std::string rules = nat_rules({join({site.subnet, ".0/24"}), site.address_restricted});
  const auto loaded =
      run_quietly({.args = {"nft", "-f", "-"}, .netns = edge, .input = rules}, deadline);
  if (!loaded) return Fail(loaded.error());
  return {};
}

}  // namespace

std::string nat_rules(const Nat& nat) {
  std::string learn;
  // Admit any source port of a previously contacted address. Replies from the contacted port itself
  // are already matched by conntrack.
  if (nat.address_restricted) {
    learn = join({R"(
  map inside { type inet_service : ipv4_addr; flags dynamic,timeout; timeout 60s; size 65535; }
  set asked { type inet_service . ipv4_addr; flags dynamic,timeout; timeout 60s; size 65535; }
  chain learn {
    type filter hook prerouting priority mangle;
    iifname "lan" ip saddr )",
                  nat.lan, R"( meta l4proto udp update @inside { udp sport : ip saddr }
    iifname "lan" ip saddr )",
                  nat.lan, R"( meta l4proto udp update @asked { udp sport . ip daddr }
  }
  chain prerouting {
    type nat hook prerouting priority dstnat;
    iifname "wan" meta l4proto udp udp dport . ip saddr @asked dnat ip to udp dport map @inside
  })"});
  }
  // The `input` chain must drop: otherwise an early inbound packet claims the conntrack tuple and
  // the internal host is mapped to another port.
  return join({"table inet nat {", learn, R"(
  chain input {
    type filter hook input priority filter; policy drop;
    iifname != "wan" accept
    ct state established,related accept
  }
  chain forward {
    type filter hook forward priority filter; policy drop;
    ct state established,related accept
    ct status dnat accept
    iifname "lan" oifname "wan" accept
  }
  chain postrouting {
    type nat hook postrouting priority srcnat;
    oifname "wan" masquerade
  }
}
)"});
}

Result<NatLab, Error> NatLab::build(const Deadline& deadline) {
  NatLab lab("gd" + std::to_string(::getpid()) + "-");
  std::string lines;
  for (const auto suffix : kNamespaces) lines += join({"netns add ", lab.netns(suffix), "\n"});
  auto result = ip_batch("", lines, deadline);
  if (result) result = enable_forwarding(lab.netns("internet"));
  for (const Site& site : kSites) {
    if (result) result = connect_site(lab, site, deadline);
  }
  if (!result) return Fail(result.error());
  return lab;
}

Result<void, Error> NatLab::add_backup_uplink(const Deadline& deadline) const {
  // A namespace inherits the host's setting, and strict filtering would drop the replies.
  const auto loose = run_quietly(
      {.args = {"sysctl", "-w", "net.ipv4.conf.all.rp_filter=2"}, .netns = netns("alice")},
      deadline);
  if (!loose) return Fail(loose.error());
  return connect_site(*this, kBackup, deadline);
}

NatLab::~NatLab() {
  if (prefix_.empty()) return;
  std::string lines;
  for (const auto suffix : kNamespaces) {
    const std::string name = prefix_ + std::string(suffix);
    if (::access(("/run/netns/" + name).c_str(), F_OK) == 0) lines += "netns del " + name + "\n";
  }
  const auto end = std::chrono::steady_clock::now() + kTeardownTimeout;
  // Best-effort cleanup.
  if (!lines.empty()) [[maybe_unused]]
    const auto result =
        run_quietly({.args = {"ip", "-force", "-batch", "-"}, .input = lines}, {end, -1});
}

}  // namespace ginnel::demo

#include "daemon/host_network/firewall.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <sstream>

#include "base/internet.h"
#include "io/underlay.h"

namespace ginnel::daemon {
namespace {

// Chain priorities, relative to those of netfilter and of the usual firewalls.
constexpr int kBeforeConntrack = -310;
constexpr int kAfterMangle = -140;
constexpr int kAfterDnat = -90;
constexpr int kFilter = 0;
constexpr int kSnat = 100;
constexpr int kFirst = -1000;
constexpr int kLast = 1000;

// A bit of the connection mark: the connection did not originate in the tunnel.
constexpr std::uint32_t kOutsideBit = 0x0800'0000;
// Another bit: this host has accepted the TCP connection.
constexpr std::uint32_t kAcceptedBit = 0x0400'0000;

// Replaces the underlay mark on a frame while it crosses a bridge.
constexpr std::uint32_t kBridgedMark = 0x68;

constexpr const char* kToPort = "meta l4proto { tcp, udp } th dport";

// The users of time daemons, resolvers and DHCP clients: system accounts, and systemd's dynamic
// ones.
constexpr const char* kSystemUser = "meta skuid { 0-999, 61184-65519 }";
// A client-mode NTP packet (RFC 5905 section 7.3), and NTS key establishment (RFC 8915).
constexpr std::array kTimeRequests = {"udp dport 123 udp length >= 56 @th,64,8 & 7 == 3",
                                      "tcp dport 4460"};

const char* ip_keyword(const Address& address) { return address.is_v4() ? "ip" : "ip6"; }

std::string has_mark(std::uint32_t mark) {
  return fmt::format("meta mark & {} == {}", io::kUnderlayMarkMask, mark);
}

std::string set_mark(std::uint32_t mark) {
  return fmt::format("meta mark set meta mark & {} | {}", ~io::kUnderlayMarkMask, mark);
}

std::string is_underlay_packet() { return has_mark(io::kUnderlayMark); }
std::string bypass_tunnel() { return set_mark(io::kUnderlayMark); }

// Lists the ranges of one family as a set. Old versions of nft reject overlapping elements.
std::string set_of(const Ranges& ranges, bool is_v4) {
  std::string out;
  const Prefix* last = nullptr;
  for (const Prefix& range : ranges) {
    if (range.address.is_v4() != is_v4 || (last && covers(*last, range))) continue;
    out += (last ? ", " : "{ ") + range.text();
    last = &range;
  }
  return last ? out + " }" : out;
}

std::string set_outside() { return fmt::format("ct mark set ct mark | {}", kOutsideBit); }

// Matches a destination in an advertised range. A default route covers only public addresses, which
// excludes the router's LAN and cloud metadata services.
std::string to_route(const Prefix& range) {
  if (range == kAllIpv4)
    return "ip daddr != " + set_of(Ranges(kNonPublicIpv4.begin(), kNonPublicIpv4.end()), true);
  return fmt::format("{} daddr {}", ip_keyword(range.address),
                     (range == kAllIpv6 ? kPublicIpv6 : range).text());
}

// Matches a UDP query for `name`, ignoring case (RFC 1035 section 4.1.2).
std::string query_for(const std::string& name) {
  constexpr std::size_t kQuestionOffset = 8 + 12;  // the UDP and DNS headers
  constexpr std::size_t kRegisterBytes = 16;
  constexpr std::byte kCaseBit{0x20};
  ByteVector question, mask;
  std::istringstream labels(name);
  for (std::string label; std::getline(labels, label, '.');) {
    question.push_back(static_cast<std::byte>(label.size()));
    mask.push_back({});
    for (const char c : label) question.push_back(static_cast<std::byte>(c) | kCaseBit);
    mask.resize(question.size(), kCaseBit);
  }
  question.push_back({});
  mask.push_back({});
  std::string out = "udp dport 53";
  for (std::size_t at = 0; at < question.size(); at += kRegisterBytes) {
    const std::size_t size = std::min(kRegisterBytes, question.size() - at);
    out += fmt::format(" @th,{},{} | 0x{} == 0x{}", 8 * (kQuestionOffset + at), 8 * size,
                       to_hex(ConstBytes(mask).subspan(at, size)),
                       to_hex(ConstBytes(question).subspan(at, size)));
  }
  return out;
}

// Interfaces are matched by name: nft rejects a saved ruleset with the index of a missing one.
class TableWriter {
 public:
  explicit TableWriter(const Firewall& firewall)
      : firewall_(firewall),
        scope_(firewall.scope),
        host_(firewall.host),
        tun_(name_of(scope_.device)) {}

  void ingress();
  enum class Table : std::uint8_t { kMain, kKillSwitch };
  void egress(Table table);
  void own_sources();
  void mark_bridged();
  void dns_port();
  void router();
  void forwarding_guard();
  void counters();
  void reply_marks();
  void recovery();
  void exit_dns();
  void split_dns(const std::vector<Address>& resolvers);
  void share_exit();
  void count_downlinks();
  void count_unmasqueraded();
  void count_asymmetric();
  std::string finish() const { return text_.empty() ? "" : declarations_ + text_ + "}\n"; }

 private:
  void from_tunnel();
  void for_internet(const std::set<io::InterfaceIndex>& sources, const std::string& action);
  void check_reverse_path();
  void track_allowed_flows(int priority);
  void from_guest();
  void egress_with_exit(Table table);
  void only_while_connected();
  void only_accepted_tcp();
  void stop_earlier_flows();
  void recovery_queries(const std::string& action);
  void accept_bridged() { rule("{} accept", has_mark(kBridgedMark)); }
  void count(const std::string& side, int priority);
  void redirect_dns(const char* egress_interface);

  // nft has no escapes for these characters, so an interface with such a name matches no rule.
  std::string name_of(io::InterfaceIndex index) const {
    const auto found = host_.names.find(index);
    const bool is_valid =
        found != host_.names.end() && found->second.find_first_of("\"*\\") == std::string::npos;
    return '"' + (is_valid ? found->second : "/") + '"';
  }
  std::string names_of(const std::set<io::InterfaceIndex>& interfaces) const {
    std::set<std::string> names;
    for (const auto index : interfaces) names.insert(name_of(index));
    return fmt::format("{{ {} }}", fmt::join(names, ", "));
  }
  // Matches the uplinks, including those that appear while the daemon is stopped.
  std::string outside_interfaces() const {
    return host_.internal.empty() ? "" : "oifname != " + names_of(host_.internal);
  }
  void chain(const std::string& name) {
    text_ += (text_.empty() ? "chain " : "}\nchain ") + name + " {\n";
  }
  void chain(const std::string& name, const char* type, const char* hook, int priority) {
    chain(name);
    rule("type {} hook {} priority {}", type, hook, priority);
  }
  template <class... Args>
  void rule(fmt::format_string<Args...> format, Args&&... args) {
    text_ += fmt::format(format, std::forward<Args>(args)...) + "\n";
  }
  // Adds one rule for each family that occurs in `ranges`.
  void match(const std::string& before, const char* field, const Ranges& ranges,
             const std::string& after) {
    for (const bool v4 : {true, false}) {
      const std::string set = set_of(ranges, v4);
      if (!set.empty()) rule("{} {} {} {} {}", before, v4 ? "ip" : "ip6", field, set, after);
    }
  }
  void from(const Ranges& ranges, const std::string& rest) { match("", "saddr", ranges, rest); }
  void to(const Ranges& ranges, const std::string& rest) { match("", "daddr", ranges, rest); }
  // Matches the hosts of the LANs that overlap the overlay, but no member's address.
  void match_overlay_lans(const char* interface, const char* field, const char* verdict) {
    for (const auto& [range, own] : host_.overlay_lans) {
      rule("{0} {1} ip {2} {3} ip {2} != {4} {5}", interface, name_of(own.index), field,
           range.text(), set_of(scope_.members, true), verdict);
    }
  }
  std::string counter(const std::string& name) {
    const std::string declaration = "counter " + name + " {}\n";
    if (!declarations_.contains(declaration)) declarations_ += declaration;
    return "counter name " + name;
  }
  std::string drop(const std::string& reason) { return counter("drop_" + reason) + " drop"; }

  const Firewall& firewall_;
  const TunnelScope& scope_;
  const HostLayout& host_;
  std::string tun_;
  std::string declarations_, text_;
};

// Runs before NAT, so it sees the addresses that the access rules saw. A packet for our own address
// may then be translated to anything, such as a container.
void TableWriter::from_tunnel() {
  chain("from_tunnel");
  to(firewall_.own, "accept");
  to(scope_.overlay, drop("not_advertised"));
  to(scope_.advertised, "accept");
  for (const AdvertisedRoute& route : firewall_.advertised) {
    if (!is_exit(route.range)) continue;
    to(host_.public_lans, "fib daddr type != local " + drop("not_advertised"));
    rule("{} accept", to_route(route.range));
  }
  rule("{}", drop("not_advertised"));
}

// Stops a neighbor from posing as a container or as a host in an advertised subnet. The temporary
// mark skips our tables, because on some kernels `fib` does not follow IPv6 throw routes.
void TableWriter::check_reverse_path() {
  rule("meta mark set meta mark ^ {} fib saddr . mark . iif oif missing {}", io::kUnderlayMark,
       drop("spoofed_source"));
  rule("meta mark set meta mark ^ {}", io::kUnderlayMark);
}

void TableWriter::from_guest() {
  if (host_.trusted.empty()) return;
  chain("from_guest");
  check_reverse_path();
  // On an interface with a default route, every source passes that check.
  from(host_.subnet_exceptions, "accept");
  from(scope_.subnets, drop("spoofed_source"));
}

void TableWriter::ingress() {
  from_tunnel();
  from_guest();
  chain("to_tunnel");
  if (!host_.trusted.empty())
    match("iifname " + names_of(host_.trusted), "daddr", firewall_.own, "goto from_guest");
  to(firewall_.own, drop("lan_to_overlay"));
  accept_bridged();
  rule("fib daddr oifname != {} accept", tun_);
  check_reverse_path();

  chain("inbound", "filter", "prerouting", kBeforeConntrack);
  rule("iifname {} goto from_tunnel", tun_);
  match_overlay_lans("iifname", "saddr", "goto to_tunnel");
  // A host may run several nodes of one network.
  from(scope_.overlay, "iif != lo iifname != \"ginnel*\" " + drop("spoofed_source"));
  if (scope_.uses_exit) return rule("iif != lo goto to_tunnel");
  to(scope_.overlay, "iif != lo goto to_tunnel");
  to(scope_.subnets, "iif != lo goto to_tunnel");
}

// Drops whatever the routing rules should have sent into the tunnel.
void TableWriter::egress(Table table) {
  if (scope_.uses_exit) only_accepted_tcp();
  if (table == Table::kKillSwitch) recovery_queries("accept");
  chain("to_overlay");
  match_overlay_lans("oifname", "daddr", "return");
  rule("{}", drop("overlay_leak"));

  chain("outbound", "filter", "postrouting", kFilter);
  rule("oifname {} accept", tun_);
  to(scope_.overlay, "oif != lo oifname != \"ginnel*\" jump to_overlay");
  if (scope_.subnets.empty() && scope_.accepted.empty() && !scope_.uses_exit) return;
  accept_bridged();
  if (table == Table::kKillSwitch && scope_.uses_exit) {
    // reply_marks() also marks a routed guest's replies, which must pass stop_earlier_flows().
    for (const char* others :
         {"meta l4proto { icmp, icmpv6 }", "ct status snat,dnat", "fib saddr type local"})
      rule("{} {} accept", is_underlay_packet(), others);
  } else {
    rule("{} accept", is_underlay_packet());
  }
  rule("oif lo accept");
  rule("icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept");
  rule("udp sport . udp dport {{ 68 . 67, 546 . 547 }} {} accept", kSystemUser);  // DHCP
  if (!firewall_.advertised.empty()) rule("iifname {} accept", tun_);
  to(scope_.local, "accept");
  if (table == Table::kKillSwitch) {
    // A node whose certificate has expired must find its hub to enroll again.
    for (const std::string& name : firewall_.recovery.names)
      rule("{} jump recovery_queries", query_for(name));
  }
  if (scope_.uses_exit) {
    rule("{} {} {{ 53, 853 }} {}", outside_interfaces(), kToPort, drop("dns_leak"));
  }
  match_overlay_lans("oifname", "daddr", "accept");
  only_while_connected();
  to(host_.subnet_exceptions, "accept");
  to(scope_.subnets, drop("subnet_leak"));
  if (table == Table::kKillSwitch && firewall_.recovery.needs_time) {
    for (const char* request : kTimeRequests)
      rule("{} {} {} accept", request, kSystemUser, counter(kTimeCounter));
  }
  if (scope_.uses_exit) egress_with_exit(table);
}

// A LAN overrides an accepted subnet, but the host can leave that LAN while no daemon updates the
// rules. The next hop then is another LAN's gateway, or the link is a modem's.
void TableWriter::only_while_connected() {
  for (const Prefix& lan : host_.assigned_subnets) {
    Ranges shared;
    for (const Prefix& range : scope_.accepted) {
      if (intersects(range, lan)) shared.insert(covers(range, lan) ? lan : range);
    }
    std::erase_if(shared,
                  [&](const Prefix& range) { return is_covered(range, scope_.advertised); });
    const auto link = std::ranges::find(host_.names, host_.local.at(lan),
                                        &decltype(host_.names)::value_type::second);
    if (shared.empty() || link == host_.names.end()) continue;
    for (const std::string& interface :
         {"oifname " + name_of(link->first), std::string("meta oiftype ether")})
      to(shared,
         fmt::format("{} rt {} nexthop {} accept", interface, ip_keyword(lan.address), lan.text()));
    to(shared, outside_interfaces() + " " + drop("subnet_leak"));
  }
}

// Any user may ask a private resolver, as NetworkManager's dnsmasq does. A query to any server
// would reveal the host's address, and can carry further data.
void TableWriter::recovery_queries(const std::string& action) {
  chain("recovery_queries");
  rule("{} {}", kSystemUser, action);
  rule("meta skuid {} {}", firewall_.recovery.user, action);
  to(Ranges(kNonPublicIpv4.begin(), kNonPublicIpv4.end()), action);
  rule("ip6 daddr {{ fc00::/7, fe80::/10 }} {}", action);
}

// Stops outgoing connections that predate the exit node; see Firewall::tcp_servers.
void TableWriter::only_accepted_tcp() {
  chain("accepted_tcp");
  rule("ct direction reply tcp flags & (syn | ack) == syn | ack ct mark set ct mark | {}",
       kAcceptedBit);
  rule("ct mark & {} != 0 accept", kAcceptedBit);
  rule("ct direction reply tcp flags & rst == rst accept");
  if (const auto& ports = firewall_.tcp_servers; !ports.empty())
    rule("tcp flags & (syn | ack) == ack tcp sport {{ {} }} fib saddr type local accept",
         fmt::join(ports, ", "));
  rule("{}", drop("exit_leak"));
}

// Other protocols have no handshake that shows which side has started a flow.
void TableWriter::stop_earlier_flows() {
  for (const auto& [first, last] : firewall_.udp_servers)
    rule("udp sport >= {} udp sport <= {} ct direction reply accept", first, last);
  rule("meta l4proto != {{ icmp, icmpv6 }} {}", drop("exit_leak"));
}

void TableWriter::egress_with_exit(Table table) {
  to(host_.exit_exceptions, "accept");
  rule("ip daddr 224.0.0.0/3 accept");
  rule("ip6 daddr ff00::/8 accept");
  from(firewall_.own, drop("exit_leak"));
  if (scope_.native_ipv6) {
    // egress() blocks DNS only on the uplinks, but IPv6 may also leave through another tunnel.
    rule("{} {} {{ 53, 853 }} {}", to_route(kAllIpv6), kToPort, drop("dns_leak"));
    // The range excludes the well-known NAT64 prefix, through which IPv4 would bypass too.
    rule("{} accept", to_route(kAllIpv6));
  }
  // NAT shows that a connection has been tracked from its start.
  rule("ct direction reply ct status snat,dnat accept");
  rule("meta l4proto tcp goto accepted_tcp");
  if (table == Table::kKillSwitch) stop_earlier_flows();
  rule("ct direction reply accept");
  rule("{}", drop("exit_leak"));
}

// Without the device, open connections and stacked tunnels would follow the default route. So would
// replies to a subnet that the node has accepted, until its route is installed.
void TableWriter::own_sources() {
  std::set<io::InterfaceIndex> allowed = host_.internal;
  allowed.insert(host_.trusted.begin(), host_.trusted.end());
  allowed.insert(scope_.device);
  chain("from_own");
  to(scope_.overlay, "oif != lo oifname != \"ginnel*\" " + drop("overlay_leak"));
  rule("oifname != {} {}", names_of(allowed), drop("overlay_leak"));
  chain("own_sources", "filter", "postrouting", kLast);
  match(fmt::format("oifname != {}", tun_), "saddr", firewall_.own, "goto from_own");
}

// br_netfilter hides the packet type from the inet tables. A frame that reaches this host after
// all, through NAT or another bridge, loses the mark.
void TableWriter::mark_bridged() {
  chain("mark_bridged", "filter", "prerouting", kBeforeConntrack);
  rule("meta pkttype != host {}", set_mark(kBridgedMark));
  rule("meta pkttype host {} {}", has_mark(kBridgedMark), set_mark(0));
  chain("unmark_local", "filter", "input", kBeforeConntrack);
  rule("{} {}", has_mark(kBridgedMark), set_mark(0));
}

// Rewrites the port statelessly, so that a hub does not have to track the packets that it relays.
void TableWriter::dns_port() {
  const auto rewrite = [&](const char* interface, char own_side, char client_side, unsigned before,
                           unsigned after) {
    for (const Prefix& own : firewall_.own) {
      const char* ip = ip_keyword(own.address);
      const std::string clients = set_of(firewall_.wg_clients, own.address.is_v4());
      const auto add = [&](const std::string& condition) {
        for (const char* protocol : {"udp", "tcp"}) {
          rule("{0} {1}port {2} {3} {1}addr {4} {5} {6} {0} {1}port set {7}", protocol, own_side,
               before, ip, own.text(), interface, condition, after);
        }
      };
      if (!clients.empty()) add(fmt::format("{} {} {}addr {}", tun_, ip, client_side, clients));
      if (firewall_.guest_resolvers.contains(own)) add(names_of(host_.trusted));
    }
  };
  std::set<io::InterfaceIndex> served = host_.trusted;
  if (!firewall_.wg_clients.empty()) served.insert(scope_.device);
  chain("dns_queries", "filter", "prerouting", kBeforeConntrack + 1);
  rule("iifname != {} accept", names_of(served));
  rewrite("iifname", 'd', 's', kDnsPort, kOverlayDnsPort);
  chain("dns_responses", "filter", "postrouting", kLast);
  rule("oifname != {} accept", names_of(served));
  rewrite("oifname", 's', 'd', kOverlayDnsPort, kDnsPort);
}

void TableWriter::router() {
  chain("transit", "filter", "forward", kFirst - 1);
  for (const char* side : {"iifname", "oifname"})
    rule("{} {} tcp flags syn tcp option maxseg size set rt mtu", side, tun_);
  rule("ct status dnat accept");
  // Otherwise a member could reach another router using this node's address.
  rule("iifname {0} oifname {0} {1}", tun_, drop("hairpin"));

  chain("source_nat", "nat", "postrouting", kSnat);
  rule("iifname != {} accept", tun_);
  match("ct original", "daddr", firewall_.own, "accept");
  for (const AdvertisedRoute& route : firewall_.advertised)
    rule("ct original {} {}", to_route(route.range), route.masquerade ? "masquerade" : "accept");

  // The users of an exit node accept any source address from it.
  chain("sources", "filter", "postrouting", kLast);
  rule("oifname != {} accept", tun_);
  rule("ct direction reply accept");
  rule("ct status snat accept");
  from(scope_.advertised, "accept");
  rule("fib saddr type != local {}", drop("spoofed_source"));
}

void TableWriter::forwarding_guard() {
  const auto& [ipv4, ipv6] = firewall_.guarded;
  if (ipv4.empty() && ipv6.empty()) return;
  chain("forwarding_guard", "filter", "forward", kFilter);
  rule("ct state established,related accept");
  rule("ct status dnat accept");
  // Every Ginnel network on this host filters its own traffic.
  rule("iifname \"ginnel*\" accept");
  rule("oifname \"ginnel*\" accept");
  // With br_netfilter, packets between the ports of one bridge also pass through this chain.
  for (const auto index : ipv4)
    rule("meta nfproto ipv4 iifname {0} oifname != {0} {1}", name_of(index), drop("not_forwarded"));
  for (const auto index : ipv6)
    rule("meta nfproto ipv6 iifname {0} oifname != {0} {1}", name_of(index), drop("not_forwarded"));
}

// Remembers new connections after the host's firewall, and recognizes similar ones before it.
void TableWriter::track_allowed_flows(int priority) {
  for (const bool v4 : {true, false}) {
    for (const bool has_port : {true, false}) {
      const char* ip = v4 ? "ip" : "ip6";
      const std::string set = fmt::format("allowed_{}_{}", ip, has_port ? "ports" : "hosts");
      const std::string key =
          fmt::format("{0} saddr . {0} daddr . meta l4proto{1}", ip, has_port ? " . th dport" : "");
      const std::string is_new = fmt::format(
          "iifname {} ct state new meta l4proto {}{{ tcp, udp }}", tun_, has_port ? "" : "!= ");
      if (priority != kLast) {
        rule("{} {} @{} jump repeats", is_new, key, set);
        continue;
      }
      declarations_ += fmt::format(
          "set {0} {{ type {1} . {1} . inet_proto{2}; flags dynamic,timeout; timeout 1d; size "
          "16384; }}\n",
          set, v4 ? "ipv4_addr" : "ipv6_addr", has_port ? " . inet_service" : "");
      rule("{} update @{} {{ {} }}", is_new, set, key);
    }
  }
}

void TableWriter::count(const std::string& side, int priority) {
  const auto per_route = [&](const std::string& name, const std::string& suffix,
                             const char* verdict) {
    chain(name + suffix);
    for (std::size_t i = 0; i < firewall_.advertised.size(); ++i) {
      rule("ct original {} {} {}", to_route(firewall_.advertised[i].range),
           counter(name + std::to_string(i) + suffix), verdict);
    }
  };
  per_route("route", side, "accept");
  per_route("replies", side, "accept");
  if (priority == kLast) per_route("probe", "", "drop");
  if (priority != kLast) per_route("repeats", "", "return");
  chain("count" + side, "filter", "forward", priority);
  // Any reply that passes shows that replies work. An ICMP error may come from elsewhere.
  const std::string replies =
      fmt::format("oifname {} ct direction reply ct state established goto replies{}", tun_, side);
  if (priority == kLast) rule("{}", replies);
  rule("ct status assured accept");  // only the first packets of a connection are of interest
  rule("iifname {0} udp sport {1} udp dport {1} {2}", tun_, kProbePort,
       priority == kLast ? "goto probe" : "accept");
  track_allowed_flows(priority);
  rule("iifname {} ct state new goto route{}", tun_, side);
  if (priority != kLast) rule("{}", replies);
  if (std::ranges::none_of(firewall_.advertised, is_exit, &AdvertisedRoute::range)) return;
  chain("count_dns" + side, "filter", "input", priority);
  for (const char* version : {"4", "6"}) {
    rule("iifname {} meta nfproto ipv{} {} {} {}", tun_, version, kToPort, kOverlayDnsPort,
         counter("dns" + (version + side)));
  }
}

void TableWriter::counters() {
  count("_before", kFirst);
  count("_after", kLast);
}

// Replies leave the way their connection arrived, even if they come from a container.
void TableWriter::reply_marks() {
  chain("inbound_marks", "filter", "prerouting", kAfterDnat);
  accept_bridged();
  rule("iifname {} accept", tun_);
  rule("ct direction reply ct mark & {} != 0 {}", kOutsideBit, bypass_tunnel());
  if (!scope_.uses_exit) return;
  rule("ct direction original {}", set_outside());
  // Strict reverse path filtering must find the route that the reply will take.
  for (const auto uplink : host_.uplinks)
    rule("iifname {} ct status dnat fib daddr oifname != {{ {}, {} }} {}", name_of(uplink), tun_,
         name_of(uplink), bypass_tunnel());
}

void TableWriter::recovery() {
  const RecoveryTraffic& traffic = firewall_.recovery;
  const std::string bypass = set_outside() + " " + bypass_tunnel();
  recovery_queries(bypass);
  chain("recovery_marks");
  for (const std::string& name : traffic.names) rule("{} jump recovery_queries", query_for(name));
  for (const char* request : kTimeRequests) {
    if (traffic.needs_time)
      rule("{} {} {} {}", request, kSystemUser, counter(kTimeCounter), bypass);
  }

  chain("recovery", "route", "output", kAfterMangle);
  rule("oif lo accept");
  to(traffic.stranded, "goto recovery_marks");
  match(fmt::format("oifname {}", tun_), "daddr", scope_.subnets, "accept");
  if (scope_.uses_exit) {
    // The routing rules know only the addresses that the host had while the daemon was running.
    rule("oifname {} ct direction reply ct mark & {} != 0 {} accept", tun_, kOutsideBit,
         bypass_tunnel());
    rule("goto recovery_marks");
  }

  // The source address was selected for the tunnel.
  chain("recovery_source", "nat", "postrouting", kSnat);
  from(firewall_.own, fmt::format("oifname != {} ct mark & {} != 0 {} masquerade", tun_,
                                  kOutsideBit, is_underlay_packet()));
}

// Queries for public servers that are routed into the tunnel need no redirection.
void TableWriter::redirect_dns(const char* egress_interface) {
  const auto redirect = [&](const std::string& condition, bool includes_ipv4 = true) {
    for (const Address& resolver : firewall_.exit_resolvers) {
      if (resolver.is_v4() && !includes_ipv4) continue;
      rule("{} 53 {} dnat {} to {}", kToPort, condition, ip_keyword(resolver),
           Endpoint{resolver, kOverlayDnsPort}.text());
    }
  };
  rule("{} accept", is_underlay_packet());
  rule("fib daddr type local accept");
  to(scope_.local, "accept");
  for (const auto uplink : host_.uplinks)
    redirect(fmt::format("{} {}", egress_interface, name_of(uplink)));
  // These are throw routes; see check_reverse_path().
  if (const std::string set = set_of(host_.uplink_subnets, false); !set.empty())
    redirect("ip6 daddr " + set, false);
  to(scope_.overlay, "accept");
  to(scope_.subnets, "accept");
  for (const Prefix& all : {kAllIpv4, kAllIpv6}) rule("{} accept", to_route(all));
  redirect(fmt::format("{} {}", egress_interface, tun_));
}

void TableWriter::exit_dns() {
  chain("host_dns", "nat", "output", kAfterDnat);
  redirect_dns("oifname");
  for (const auto uplink : host_.uplinks)
    rule("oifname {} tcp dport 853 {}", name_of(uplink), counter(kLanTlsCounter));
  chain("container_dns", "nat", "prerouting", kAfterDnat);
  accept_bridged();
  rule("iifname {} accept", tun_);
  redirect_dns("fib daddr oifname");

  // The source address was selected for the route that the query would have taken.
  chain("dns_source", "nat", "postrouting", kSnat);
  for (const Prefix& own : firewall_.own) {
    rule("oifname {} {} {} fib saddr type local snat {} to {}", tun_, kToPort, kOverlayDnsPort,
         ip_keyword(own.address), own.address.text());
  }
}

void TableWriter::split_dns(const std::vector<Address>& resolvers) {
  chain("redirect_query");
  for (const Address& own : firewall_.dns_addresses) {
    rule("{} 53 dnat {} to {}", kToPort, ip_keyword(own), Endpoint{own, kOverlayDnsPort}.text());
  }
  // Precedes exit_dns(), which then applies to the queries that the daemon forwards.
  chain("host_dns", "nat", "output", kAfterDnat - 1);
  rule("{} accept", is_underlay_packet());
  rule("{} accept", has_mark(kForwardedQueryMark));
  // Leaves everything but standard queries with the RD bit (RFC 1035 section 4.1.1).
  rule("udp dport 53 @th,80,8 & 0xf9 != 1 accept");
  for (const std::string& name : firewall_.recovery.names) rule("{} accept", query_for(name));
  // A socket that is bound to an interface cannot be redirected. Those of a resolver on this host
  // may be, so its clients are redirected instead.
  if (std::ranges::any_of(resolvers, &Address::is_loopback)) {
    Ranges servers;
    for (const Address& resolver : resolvers) servers.insert(Prefix::host(resolver));
    to(servers, "goto redirect_query");
  } else {
    rule("oif lo accept");
    // Those for a link-local server are bound too, so the C library is made to try its next one.
    rule("{} 53 ip6 daddr fe80::/10 {}", kToPort, resolvers.empty() ? "accept" : "drop");
    for (const Ranges& tunneled : {scope_.overlay, scope_.subnets})
      match("oifname " + tun_, "daddr", tunneled, "accept");
    rule("goto redirect_query");
  }

  // The server takes only this node's addresses for those of its own host.
  chain("dns_source", "nat", "postrouting", kSnat - 1);
  for (const Address& own : firewall_.dns_addresses) {
    rule("oif lo {0} daddr {1} {2} {3} ct status dnat snat {0} to {1}", ip_keyword(own), own.text(),
         kToPort, kOverlayDnsPort);
  }
}

// Matches what the exit node would carry for the hosts on these interfaces; see also exit_dns().
void TableWriter::for_internet(const std::set<io::InterfaceIndex>& sources,
                               const std::string& action) {
  rule("iifname != {} accept", names_of(sources));
  rule("oifname != {} accept", tun_);
  to(scope_.subnets, "accept");
  for (const Prefix& all : {kAllIpv4, kAllIpv6}) rule("{} {}", to_route(all), action);
  rule("ct status dnat {} {} {}", kToPort, kOverlayDnsPort, action);
}

// The exit node accepts only this node's addresses, and the host's own NAT rules usually name its
// uplink. Only the internet is shared, since other destinations would take the hosts for this node.
// An interface must be trusted, because a DHCP server can make any address look like a router's.
void TableWriter::share_exit() {
  if (host_.trusted.empty()) return;
  chain("lan_source", "nat", "postrouting", kSnat);
  for_internet(host_.trusted, "masquerade");
}

void TableWriter::count_downlinks() {
  if (host_.downlinks.empty()) return;
  for (const auto& [side, priority] : {std::pair("_before", kFirst), std::pair("_after", kLast)}) {
    chain(std::string("count_lan") + side, "filter", "forward", priority);
    for_internet(host_.downlinks, "ct state new " + counter(std::string(kLanToExitCounter) + side));
  }
  // Replies show that the host's own NAT, or a route that the exit node accepts, makes it work.
  for (const auto index : host_.downlinks) {
    if (host_.trusted.contains(index)) continue;
    const std::string name = kUnsharedCounter + std::to_string(index.value());
    chain("count_" + name, "filter", "forward", kLast);
    rule("ct status assured accept");
    for (const Prefix& all : {kAllIpv4, kAllIpv6})
      rule("iifname {} oifname {} ct direction reply ct original {} {}", tun_, name_of(index),
           to_route(all), counter(name + "_after"));
    for_internet({index}, "ct state new " + counter(name + "_before"));
  }
}

// Replies to these sources would enter the tunnel from an address that the peer rejects.
void TableWriter::count_unmasqueraded() {
  chain("from_router");
  from(firewall_.routed_lans, "accept");
  from(host_.subnet_exceptions, "accept");
  match_overlay_lans("iifname", "saddr", "accept");
  for (const Ranges& remote : {scope_.overlay, scope_.subnets})
    from(remote, counter(kUnmasqueradedCounter));
  chain("routed_lans", "filter", "prerouting", kBeforeConntrack - 1);
  to(firewall_.routed_lans,
     "iif != lo iifname != \"ginnel*\" fib daddr type local goto from_router");
}

// The replies would enter the tunnel as well. UDP does not count, since it may be the tunnel's own.
void TableWriter::count_asymmetric() {
  chain("from_subnets", "filter", "prerouting", kBeforeConntrack - 1);
  rule("iifname \"ginnel*\" accept");
  from(host_.subnet_exceptions, "accept");
  from(scope_.subnets, "tcp flags & (syn | ack) == syn iif != lo fib daddr type local " +
                           counter(kAsymmetricCounter));
}

}  // namespace

std::string Firewall::main_table() const {
  TableWriter table(*this);
  table.ingress();
  table.egress(TableWriter::Table::kMain);
  table.own_sources();
  if (!wg_clients.empty() || !guest_resolvers.empty()) table.dns_port();
  if (!advertised.empty()) {
    table.router();
    table.forwarding_guard();
    table.counters();
  }
  if (scope.uses_exit || !recovery.stranded.empty()) {
    table.reply_marks();
    table.recovery();
  }
  if (scope.uses_exit) {
    table.exit_dns();
    table.share_exit();
    table.count_downlinks();
  }
  if (!routed_lans.empty()) table.count_unmasqueraded();
  if (!scope.subnets.empty()) table.count_asymmetric();
  return table.finish();
}

std::string Firewall::forwarding_table() const {
  TableWriter table(*this);
  table.forwarding_guard();
  return table.finish();
}

std::string Firewall::dns_table(const std::vector<Address>& resolvers) const {
  TableWriter table(*this);
  table.split_dns(resolvers);
  return table.finish();
}

std::string Firewall::bridge_table() const {
  TableWriter table(*this);
  if (scope.uses_exit || !scope.subnets.empty() || !scope.accepted.empty()) table.mark_bridged();
  return table.finish();
}

std::vector<Opening> Firewall::openings(const std::string& device) const {
  std::vector<Opening> out;
  // A server of the host may have the same port on another address.
  const auto input = [&](const char* protocol, const Endpoint& to) {
    out.push_back({to.address.is_v4(), false,
                   fmt::format("-i {} -d {} -p {} --dport {}", device, to.address.text(), protocol,
                               to.port)});
  };
  if (!wg_clients.empty() || std::ranges::any_of(advertised, is_exit, &AdvertisedRoute::range)) {
    for (const Address& address : dns_addresses) {
      for (const char* protocol : {"udp", "tcp"}) input(protocol, {address, kOverlayDnsPort});
    }
  }
  for (const Endpoint& endpoint : served_ports) input("tcp", endpoint);

  std::set<bool> routed_families;
  for (const AdvertisedRoute& route : advertised) {
    const Prefix& range = route.range;
    const auto forward = [&](const std::string& match) {
      out.push_back({range.address.is_v4(), true, match});
    };
    if (routed_families.insert(range.address.is_v4()).second)
      forward("-o " + device + " -m conntrack --ctstate RELATED,ESTABLISHED");
    // A port that the host publishes with NAT, such as a container's, is one of its own servers.
    forward(fmt::format("-i {} -d {} -m conntrack ! --ctstate DNAT", device, range.text()));
    if (is_exit(range)) continue;
    forward(fmt::format("-o {} -s {}", device, range.text()));
    // A range in which the host has no address may stand for another one, as with NETMAP.
    const auto is_inside = [&](const Address& address) {
      return covers(range, Prefix::host(address));
    };
    if (std::ranges::any_of(host.addresses, is_inside) ||
        std::ranges::any_of(own, is_inside, &Prefix::address))
      continue;
    // iptables lists this match without "/32", and then cannot find the rule to delete it.
    const bool is_host = range == Prefix::host(range.address);
    forward(fmt::format("-i {} -m conntrack --ctstate DNAT --ctorigdst {}", device,
                        is_host ? range.address.text() : range.text()));
  }
  return out;
}

std::string Firewall::kill_switch_table() const {
  TableWriter table(*this);
  table.egress(TableWriter::Table::kKillSwitch);
  return table.finish();
}

}  // namespace ginnel::daemon

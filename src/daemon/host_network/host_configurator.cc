#include "daemon/host_network/host_configurator.h"

#include "daemon/host_network/device_tables.h"
#include "io/linux/port_owner.h"

namespace ginnel::daemon {
namespace {

constexpr int kStrictFilter = 1, kLooseFilter = 2;

std::string rp_filter_key(const std::string& interface) {
  return "ipv4/conf/" + interface + "/rp_filter";
}

bool has_strict_filter(const std::string& interface) {
  return std::max(read_net_sysctl(rp_filter_key(interface)),
                  read_net_sysctl(rp_filter_key("all"))) == kStrictFilter;
}

}  // namespace

HostConfigurator::HostConfigurator(const std::filesystem::path& state_directory,
                                   const std::string& device)
    : journal_(state_directory),
      main_(main_table_of(device)),
      forwarding_(journal_.forwarding_table()),
      bridge_(bridge_table_of(device)) {
  for (const std::string& name : nft_table_names()) {
    if (name.starts_with(device + "_") && name != main_.name() && name != bridge_.name())
      leftovers_.emplace_back(name);
  }
  for (const std::string& key : journal_.recorded_keys()) {
    if (key.ends_with("/rp_filter"))
      loosened_.insert(std::filesystem::path(key).parent_path().filename());
  }
}

HostConfigurator::Outcome HostConfigurator::apply(Firewall& firewall,
                                                  std::span<const io::Interface> interfaces,
                                                  HostRoutes::Options options) {
  Outcome out;
  for (const NftTable* table : {&main_, &forwarding_, &bridge_}) {
    if (table->is_damaged()) out.drift = "the nftables table " + table->name() + " was changed";
  }
  if (!firewall.scope.uses_exit) {
    tcp_servers_.reset();
  } else {
    if (!tcp_servers_) tcp_servers_ = io::exposed_tcp_ports();
    firewall.tcp_servers = *tcp_servers_;
  }
  firewall.guarded = router_.prepare(firewall, interfaces);
  routes_.plan(firewall.scope, firewall.host, options);
  if (!routes_.is_empty() || !firewall.advertised.empty()) journal_.begin();

  if (const auto loaded = load_tables(firewall, interfaces); !loaded) {
    out.firewall = loaded.error();
  } else if (const auto enabled = router_.enable(firewall, interfaces); !enabled) {
    out.forwarding = enabled.error();
  }
  loosen_reverse_paths(firewall.host);
  use_marks_for_reverse_paths(firewall);
  // A route through a device without addresses selects a host address as the source, with which the
  // packet then bypasses the tunnel. Only the firewall would stop it.
  if (out.firewall && !options.has_addresses) return out;
  if (const auto done = routes_.apply(); !done) out.routes = done.error();
  if (!std::exchange(has_applied_, true)) routes_.remove_others(firewall.scope.device);
  if (!routes_.drift().empty()) out.drift = routes_.drift();
  return out;
}

Result<void, Error> HostConfigurator::load_tables(const Firewall& firewall,
                                                  std::span<const io::Interface> interfaces) {
  // With br_netfilter, which Docker may load, bridged frames pass through the inet tables. This
  // table is best effort, since the kernel may lack its family. Without it, more is blocked.
  const bool filters_bridged = std::ranges::count(interfaces, "bridge", &io::Interface::kind) > 0 &&
                               read_net_sysctl("bridge/bridge-nf-call-iptables");
  (void)bridge_.load(filters_bridged ? firewall.bridge_table() : "");
  if (auto done = main_.load(firewall.main_table()); !done) return done;
  for (NftTable& table : std::exchange(leftovers_, {})) (void)table.load("");
  return forwarding_.load(firewall.forwarding_table());
}

// Only a strict rp_filter needs this, and it breaks programs that deliver marked packets locally,
// such as transparent proxies. Best effort, because a container cannot change it.
void HostConfigurator::use_marks_for_reverse_paths(const Firewall& firewall) {
  const bool sets_marks = firewall.scope.uses_exit || !firewall.recovery.stranded.empty();
  for (const auto& [index, name] : firewall.host.names) {
    const std::string key = "ipv4/conf/" + name + "/src_valid_mark";
    if (sets_marks && firewall.host.uplinks.contains(index) && has_strict_filter(name)) {
      (void)journal_.set(key, 1);
    } else {
      journal_.undo(key);
    }
  }
}

// A strict filter drops ARP requests from a gateway whose address is routed into the tunnel, which
// takes the host offline. ARP packets cannot be marked.
void HostConfigurator::loosen_reverse_paths(const HostLayout& host) {
  const std::set<std::string> before = std::exchange(loosened_, {});
  for (const auto& [range, interface] : host.pinned_lans) {
    if (!range.address.is_v4()) continue;
    if (has_strict_filter(interface)
            ? journal_.set(rp_filter_key(interface), kLooseFilter).has_value()
            : before.contains(interface))
      loosened_.insert(interface);
  }
  for (const std::string& interface : before) {
    if (!loosened_.contains(interface)) journal_.undo(rp_filter_key(interface));
  }
}

}  // namespace ginnel::daemon

#include "daemon/host_network/host_configurator.h"

#include "base/reader.h"
#include "io/linux/port_owner.h"

namespace ginnel::daemon {
namespace {

// Avoids running nft all the time on a host that does not support it.
constexpr Nanoseconds kNftRetryInterval = 10s;

std::uint32_t routing_table_for(std::uint32_t hash) {
  return io::kFirstOverlayTable + hash % (io::kOverlayTables / 2) * 2;
}

EarlierPorts find_earlier_ports(const std::string& kill_switch_table) {
  EarlierPorts out{io::exposed_tcp_ports(), io::udp_client_ports()};
  std::set<std::uint16_t> known;
  for (const ByteVector& key : read_set(kill_switch_table, kUdpClientsSet))
    known.insert(Reader(key).u16be());
  // A socket that was opened behind the block has no flow that bypasses it.
  if (read_counters(kill_switch_table).contains(kExitLeakCounter))
    std::erase_if(out.udp_clients, [&](std::uint16_t port) { return !known.contains(port); });
  return out;
}

}  // namespace

HostConfigurator::HostConfigurator(const std::filesystem::path& state_directory,
                                   const Address& overlay_ipv6, std::string guard_table)
    : journal_(state_directory, routing_table_for(Reader(overlay_ipv6.wire().last(4)).u32be())),
      guard_(std::move(guard_table)) {}

HostConfigurator::Outcome HostConfigurator::apply(Instant now, Firewall& firewall,
                                                  std::span<const io::Interface> interfaces,
                                                  HostRoutes::Options options) {
  Outcome out;
  if (main_.is_damaged() || fallback_.is_damaged() || forwarding_.is_damaged() ||
      kill_switch_.is_damaged())
    out.drift = "an nftables table was removed";
  firewall.guarded = router_.prepare(firewall, interfaces);
  routes_.plan(firewall.scope, firewall.host, options);
  if (!routes_.is_empty() || !firewall.advertised.empty()) journal_.begin();
  journal_.set_kill_switch(options.kill_switch);

  const auto main_table = load_main_table(now, firewall.main_table());
  // The main table blocks new flows, so none can start after this snapshot.
  if (!options.kill_switch || !firewall.scope.uses_exit) {
    earlier_ports_.reset();
  } else if (!earlier_ports_) {
    earlier_ports_ = find_earlier_ports(kill_switch_.name());
  }
  firewall.earlier_ports = earlier_ports_.value_or(EarlierPorts());
  for (const auto& loaded :
       {main_table, forwarding_.load(firewall.forwarding_table()),
        kill_switch_.load(options.kill_switch ? firewall.kill_switch_table() : "")}) {
    if (!loaded) out.firewall = loaded.error();
  }
  if (!out.firewall && !guard_.name().empty()) {
    if (const auto done = guard_.load(firewall.guard_table()); !done) out.firewall = done.error();
  }
  if (!out.firewall) {
    out.flush_protection = flush_protection_failure();
    if (const auto done = router_.enable(firewall, interfaces); !done)
      out.forwarding = done.error();
  }
  if (firewall.scope.uses_exit || !firewall.recovery.stranded.empty())
    use_marks_for_reverse_paths(firewall.host, interfaces);
  loosen_reverse_paths(firewall.host);
  if (const auto drift = routes_.apply(); !drift) {
    out.routes = drift.error();
  } else if (!drift->empty()) {
    out.drift = *drift;
  }
  return out;
}

NftCounters HostConfigurator::drops() const {
  NftCounters out = main_.drops();
  for (const PersistentTable* table : {&fallback_, &forwarding_, &kill_switch_, &guard_}) {
    for (const auto& [reason, packets] : table->drops()) out[reason] += packets;
  }
  return out;
}

Result<void, Error> HostConfigurator::load_main_table(Instant now, const std::string& body) {
  if (failure_ && failure_->body == body && now < failure_->retry_at) return Fail(failure_->error);
  failure_.reset();
  auto done = uses_fallback_ ? fallback_.load(body) : main_.load(body);
  if (!done && !uses_fallback_ && !main_.was_loaded()) {
    journal_.begin();
    done = fallback_.load(body);
    uses_fallback_ = static_cast<bool>(done);
  }
  if (!done) failure_ = Failure{body, now + kNftRetryInterval, done.error()};
  return done;
}

// Where no table can be owned, only a user who asked for the kill switch needs to know.
std::optional<Error> HostConfigurator::flush_protection_failure() const {
  const bool lacks_other_copy = forwarding_.lacks_copy() || guard_.lacks_copy();
  if (!kill_switch_.lacks_copy() && (uses_fallback_ || !lacks_other_copy)) return std::nullopt;
  const std::string what =
      kill_switch_.lacks_copy() ? "the kill switch" : "Ginnel's firewall rules";
  return Error{Errc::kPermission,
               "`nft flush ruleset` would remove " + what + " while the daemon is down",
               uses_fallback_ ? "upgrade to Linux 5.12 and nftables 1.0 or later"
                              : "check `systemctl status ginnel-nft.socket` and `nft "
                                "--interactive`, then restart the daemon"};
}

// Best effort: it matters only with strict rp_filter, and a container cannot change it.
void HostConfigurator::use_marks_for_reverse_paths(const HostLayout& host,
                                                   std::span<const io::Interface> interfaces) {
  for (const io::Interface& link : interfaces) {
    if (host.uplinks.contains(link.index))
      (void)journal_.set("ipv4/conf/" + link.name + "/src_valid_mark", 1);
  }
}

// A strict filter drops ARP requests from a gateway whose address is routed into the tunnel, which
// takes the host offline. ARP packets cannot be marked.
void HostConfigurator::loosen_reverse_paths(const HostLayout& host) {
  constexpr int kStrict = 1, kLoose = 2;
  const auto key_of = [](const std::string& name) { return "ipv4/conf/" + name + "/rp_filter"; };
  const std::set<std::string> before = std::exchange(loosened_, {});
  for (const auto& [range, interface] : host.pinned_lans) {
    if (!range.address.is_v4()) continue;
    const std::string key = key_of(interface);
    const auto mode = std::max(read_net_sysctl(key), read_net_sysctl("ipv4/conf/all/rp_filter"));
    if (mode == kStrict ? journal_.set(key, kLoose).has_value() : before.contains(interface))
      loosened_.insert(interface);
  }
  for (const std::string& interface : before) {
    if (!loosened_.contains(interface)) journal_.undo(key_of(interface));
  }
}

Result<void, Error> engage_kill_switch(const std::filesystem::path& state_directory,
                                       const NetworkView& network, Firewall firewall) {
  HostJournal::undo_leftovers(state_directory, KillSwitch::kKeep);
  // The node's identity may be unreadable. Once it runs, it takes over this table.
  std::error_code ignored;
  const std::size_t hash = hash_value(std::filesystem::absolute(state_directory, ignored));
  HostJournal journal(state_directory, routing_table_for(static_cast<std::uint32_t>(hash)));
  PersistentTable table(journal.kill_switch_table());
  // The daemon's table also covers the accepted subnets. One from early boot lacks the LAN.
  const bool is_from_daemon =
      std::ranges::count(network.routes, journal.routing_table() + 1, &io::Route::table) > 0;
  if (is_from_daemon && HostJournal::is_blocking(state_directory) && table.has_rules()) return {};
  firewall.scope.device = io::InterfaceIndex(1);  // loopback stands in for the tunnel
  firewall.scope.uses_exit = true;
  firewall.earlier_ports = find_earlier_ports(table.name());
  firewall.host = HostLayout::analyze(network, firewall.scope);
  // The journal comes second, so that a failure leaves an earlier one as it is.
  if (auto done = table.load(firewall.kill_switch_table()); !done) return done;
  journal.set_kill_switch(true);
  journal.begin();
  return {};
}

bool kill_switch_allows_time(const std::filesystem::path& state_directory) {
  if (!HostJournal::is_blocking(state_directory)) return false;
  const HostJournal journal(state_directory, io::kFirstOverlayTable);  // adopts the active table
  return PersistentTable(journal.kill_switch_table()).counters().contains(kTimeCounter);
}

}  // namespace ginnel::daemon

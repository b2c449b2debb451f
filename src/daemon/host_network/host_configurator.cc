#include "daemon/host_network/host_configurator.h"

#include "base/reader.h"
#include "io/file.h"
#include "io/linux/port_owner.h"

namespace ginnel::daemon {
namespace {

// Avoids running nft all the time on a host that does not support it.
constexpr Nanoseconds kNftRetryInterval = 10s;

std::uint32_t routing_table_for(std::uint32_t hash) {
  return io::kFirstOverlayTable + hash % (io::kOverlayTables / 2) * 2;
}

// The file is best effort, because `up --block-only` follows it during boot.
Result<void, Error> load_kill_switch(NftTable& table, const std::filesystem::path& state_directory,
                                     const std::string& body) {
  const std::uint64_t version = table.version();
  const auto done = table.load(body);
  std::error_code ignored;
  if (body.empty()) {
    std::filesystem::remove(state_directory / kKillSwitchFile, ignored);
  } else if (table.version() != version || !exists(state_directory / kKillSwitchFile, ignored)) {
    (void)io::write_file(state_directory / kKillSwitchFile, bytes_of(table.script(body)),
                         {.mode = 0600});
  }
  return done;
}

}  // namespace

HostConfigurator::HostConfigurator(const std::filesystem::path& state_directory,
                                   const Address& overlay_ipv6, const std::string& device,
                                   bool is_persistent)
    : directory_(state_directory),
      journal_(state_directory, routing_table_for(Reader(overlay_ipv6.wire().last(4)).u32be())),
      main_(main_table_name(device)),
      forwarding_(forwarding_table_name(state_directory)),
      kill_switch_(kill_switch_table_name(state_directory)),
      guard_(guard_table_name(device)),
      needs_guard_(is_persistent) {}

HostConfigurator::Outcome HostConfigurator::apply(Instant now, Firewall& firewall,
                                                  std::span<const io::Interface> interfaces,
                                                  HostRoutes::Options options) {
  Outcome out;
  for (const NftTable* table : {&main_, &forwarding_, &kill_switch_, &guard_}) {
    if (table->is_damaged()) out.drift = "the nftables table " + table->name() + " was changed";
  }
  firewall.guarded = router_.prepare(firewall, interfaces);
  routes_.plan(firewall.scope, firewall.host, options);
  if (!routes_.is_empty() || !firewall.advertised.empty()) journal_.begin();
  journal_.set_kill_switch(options.kill_switch);
  // An ephemeral node may have had no directory until the journal created it.
  if (const std::string name = forwarding_table_name(directory_);
      name != forwarding_.name() && !forwarding_.has_rules() && !kill_switch_.has_rules()) {
    forwarding_ = NftTable(name);
    kill_switch_ = NftTable(kill_switch_table_name(directory_));
  }

  const auto main_table = load_main_table(now, firewall.main_table());
  // The main table blocks new flows, so none can start after this snapshot.
  if (!options.kill_switch || !firewall.scope.uses_exit) {
    tcp_servers_.reset();
  } else if (!tcp_servers_) {
    tcp_servers_ = io::exposed_tcp_ports();
  }
  firewall.tcp_servers = tcp_servers_.value_or(std::set<std::uint16_t>());
  for (const auto& loaded :
       {main_table, forwarding_.load(firewall.forwarding_table()),
        load_kill_switch(kill_switch_, directory_,
                         options.kill_switch ? firewall.kill_switch_table() : "")}) {
    if (!loaded) out.firewall = loaded.error();
  }
  if (!out.firewall) {
    if (const auto done = guard_.load(needs_guard_ ? firewall.guard_table() : ""); !done)
      out.firewall = done.error();
  }
  if (!out.firewall) {
    if (const auto done = router_.enable(firewall, interfaces); !done)
      out.forwarding = done.error();
  }
  if (firewall.scope.uses_exit || !firewall.recovery.stranded.empty())
    use_marks_for_reverse_paths(firewall.host, interfaces);
  loosen_reverse_paths(firewall.host);
  // A route through a device without addresses selects a host address as the source, with which the
  // packet then bypasses the tunnel. Only the firewall would stop it.
  if (out.firewall && !options.has_addresses) return out;
  if (const auto drift = routes_.apply(); !drift) {
    out.routes = drift.error();
  } else if (!drift->empty()) {
    out.drift = *drift;
  }
  return out;
}

NftCounters HostConfigurator::drops() const {
  NftCounters out = main_.drops();
  for (const NftTable* table : {&forwarding_, &kill_switch_, &guard_}) {
    for (const auto& [reason, packets] : table->drops()) out[reason] += packets;
  }
  return out;
}

Result<void, Error> HostConfigurator::load_main_table(Instant now, const std::string& body) {
  if (failure_ && failure_->body == body && now < failure_->retry_at) return Fail(failure_->error);
  failure_.reset();
  const auto done = main_.load(body);
  if (!done) failure_ = Failure{body, now + kNftRetryInterval, done.error()};
  return done;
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
                                       const NetworkView& network, Firewall firewall,
                                       bool must_connect) {
  HostJournal::undo_leftovers(state_directory, KillSwitch::kKeep);
  // The node's identity may be unreadable. Once it runs, it takes over this table.
  std::error_code ignored;
  const std::size_t hash = hash_value(std::filesystem::absolute(state_directory, ignored));
  HostJournal journal(state_directory, routing_table_for(static_cast<std::uint32_t>(hash)));
  NftTable table(kill_switch_table_name(state_directory));
  // The daemon's table also covers the accepted subnets. One from early boot lacks the LAN.
  const bool is_from_daemon =
      std::ranges::count(network.routes, journal.routing_table() + 1, &io::Route::table) > 0;
  if (is_from_daemon && HostJournal::is_blocking(state_directory) && table.has_rules()) return {};
  firewall.scope.device = io::InterfaceIndex(1);  // loopback stands in for the tunnel
  firewall.scope.uses_exit = true;
  firewall.tcp_servers = io::exposed_tcp_ports();
  firewall.host = HostLayout::analyze(network, firewall.scope);
  // The route comes first, so that it blocks even if nft fails or hangs.
  HostRoutes routes(journal.routing_table());
  routes.plan_block(firewall.host);
  const auto routed = is_from_daemon ? Result<std::string, Error>("") : routes.apply();
  // Without privileges, the journal must not claim a kill switch.
  const auto record = [&] {
    journal.set_kill_switch(true);
    journal.begin();
  };
  if (routed) record();
  if (auto done = load_kill_switch(table, state_directory, firewall.kill_switch_table()); !done)
    return done;
  record();
  if (!routed) return Fail(routed.error());
  if (must_connect && !is_from_daemon) (void)HostRoutes(journal.routing_table()).apply();
  return {};
}

bool kill_switch_allows_time(const std::filesystem::path& state_directory) {
  return NftTable(kill_switch_table_name(state_directory)).counters().contains(kTimeCounter);
}

}  // namespace ginnel::daemon

// Applies a node's firewall tables, forwarding settings and routes to the kernel, in an order that
// leaks nothing. Destruction reverts everything but a kill switch and the guard table. Not
// thread-safe.
#pragma once
#include "base/instant.h"
#include "daemon/host_network/host_router.h"
#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"

namespace ginnel::daemon {

class HostConfigurator {
 public:
  struct Outcome {
    std::optional<Error> firewall, forwarding, routes;
    std::string drift;  // describes what had to be restored, if anything
  };

  // `overlay_ipv6` identifies the node among those on this host, also across restarts.
  // Only a persistent device needs a guard table.
  HostConfigurator(const std::filesystem::path& state_directory, const Address& overlay_ipv6,
                   const std::string& device, bool is_persistent);
  ~HostConfigurator() { (void)main_.load(""); }

  // Idempotent, and cheap if nothing has changed. Fills in `firewall.guarded` and
  // `firewall.tcp_servers`.
  Outcome apply(Instant now, Firewall& firewall, std::span<const io::Interface> interfaces,
                HostRoutes::Options options);
  const NftTable& main_table() const { return main_; }
  // Asks the kernel whether the kill switch's rules are in place.
  bool has_kill_switch() const { return kill_switch_.has_rules() && !kill_switch_.is_damaged(); }
  // The packets that the tables have dropped, by reason.
  NftCounters drops() const;
  // The interfaces whose strict rp_filter is currently overridden.
  const std::set<std::string>& loosened_interfaces() const { return loosened_; }

 private:
  struct Failure {
    std::string body;
    Instant retry_at;
    Error error;
  };

  Result<void, Error> load_main_table(Instant now, const std::string& body);
  void use_marks_for_reverse_paths(const HostLayout& host,
                                   std::span<const io::Interface> interfaces);
  void loosen_reverse_paths(const HostLayout& host);

  std::filesystem::path directory_;
  HostJournal journal_;
  HostRouter router_{journal_};
  HostRoutes routes_{journal_.routing_table()};
  NftTable main_, forwarding_, kill_switch_, guard_;
  bool needs_guard_;
  std::set<std::string> loosened_;
  std::optional<std::set<std::uint16_t>> tcp_servers_;  // set while the kill switch is on
  std::optional<Failure> failure_;
};

// Blocks internet traffic as if the node had stopped with the kill switch on. The caller must hold
// the directory's lock, and have no HostConfigurator. `firewall` holds the exceptions. The
// unreachable route has none for DNS and NTP, so a node that must connect omits it. Errors: as
// NftTable and io::Netlink.
Result<void, Error> engage_kill_switch(const std::filesystem::path& state_directory,
                                       const NetworkView& network, Firewall firewall,
                                       bool must_connect);
// Whether the kill switch of a stopped node lets NTP through.
bool kill_switch_allows_time(const std::filesystem::path& state_directory);

}  // namespace ginnel::daemon

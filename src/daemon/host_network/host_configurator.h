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
    std::optional<Error> firewall, forwarding, routes, flush_protection;
    std::string drift;  // describes what had to be restored, if anything
  };

  // `overlay_ipv6` identifies the node among those on this host, also across restarts.
  // `guard_table` is empty unless the device is persistent.
  HostConfigurator(const std::filesystem::path& state_directory, const Address& overlay_ipv6,
                   std::string guard_table);

  // Idempotent, and cheap if nothing has changed. Fills in `firewall.guarded` and
  // `firewall.earlier_ports`.
  Outcome apply(Instant now, Firewall& firewall, std::span<const io::Interface> interfaces,
                HostRoutes::Options options);
  std::string main_table_name() const {
    return main_.was_loaded() ? main_.name() : fallback_.name();
  }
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
  std::optional<Error> flush_protection_failure() const;
  void use_marks_for_reverse_paths(const HostLayout& host,
                                   std::span<const io::Interface> interfaces);
  void loosen_reverse_paths(const HostLayout& host);

  HostJournal journal_;
  HostRouter router_{journal_};
  HostRoutes routes_{journal_.routing_table()};
  OwnedTable main_{journal_.main_table()};
  // Replaces main_ where tables cannot be owned.
  PersistentTable fallback_{journal_.main_table(), PersistentTable::Copy::kNone};
  PersistentTable forwarding_{journal_.forwarding_table()};
  PersistentTable kill_switch_{journal_.kill_switch_table()};
  PersistentTable guard_;
  std::set<std::string> loosened_;
  std::optional<EarlierPorts> earlier_ports_;  // set while the kill switch blocks the internet
  bool uses_fallback_ = false;
  std::optional<Failure> failure_;
};

// Blocks internet traffic as if the node had stopped with the kill switch on. The caller must hold
// the directory's lock, and have no HostConfigurator. `firewall` holds the exceptions. Errors: as
// PersistentTable.
Result<void, Error> engage_kill_switch(const std::filesystem::path& state_directory,
                                       const NetworkView& network, Firewall firewall);
// Whether the kill switch of a stopped node lets NTP through.
bool kill_switch_allows_time(const std::filesystem::path& state_directory);

}  // namespace ginnel::daemon

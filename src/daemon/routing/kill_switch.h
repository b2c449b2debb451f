// Blocks the traffic that belongs in the tunnel, without relying on a TUN device. It implements
// routes.kill_switch, and stands in for a device that is missing; see docs/design/host-network.md.
#pragma once
#include <filesystem>

#include "daemon/host_network/firewall.h"
#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"
#include "daemon/host_network/repair_log.h"

namespace ginnel::daemon {

// An nftables table, and unreachable routes. They outlive this object. Changes are idempotent, and
// need the state directory's lock. Errors: as NftTable and io::Netlink. Not thread-safe.
class KillSwitch {
 public:
  explicit KillSwitch(const std::filesystem::path& state_directory);

  // With a TUN device, whose routes include the unreachable one.
  Result<void, Error> load(const Firewall& firewall);
  Result<void, Error> unload();
  // Without one. The routes have no exceptions for DNS and NTP, so a node that must connect omits
  // them, unless nft fails. `is_configured` tells routes.kill_switch from a stand-in.
  enum class Purpose : std::uint8_t { kStayDown, kConnect };
  Result<void, Error> block(Purpose purpose, Firewall firewall, bool is_configured);
  Result<void, Error> lift();

  // These ask the kernel whether all of the rules are in place, whether anything is, and whether
  // that covers the internet.
  bool is_intact() const { return table_.has_rules() && !table_.is_damaged(); }
  bool is_active() const { return table_.has_rules() || routes_.blocking_table(); }
  bool blocks_internet() const { return has_counter(kExitLeakCounter) || routes_.blocking_table(); }
  bool has_counter(const char* name) const { return table_.counters().contains(name); }
  // Whether routes.kill_switch was in effect when the table was last changed, even before a boot.
  bool was_configured() const;
  // Describes a kill switch of another node, or one that was saved from an earlier installation.
  std::optional<Error> find_foreign() const;
  // Set if the latest change to the table has failed.
  const std::optional<Error>& failure() const { return failure_; }
  // What the changes since the previous call have repaired, or the latest has failed to do.
  Repair take_repair();
  NftCounters drops() const { return table_.drops(); }

 private:
  Result<void, Error> load_table(const std::string& body, bool is_configured);

  std::filesystem::path directory_;
  std::uint32_t routing_table_;
  NftTable table_;
  HostRoutes routes_;
  std::optional<std::set<std::uint16_t>> tcp_servers_;  // set by block()
  bool was_damaged_ = false;
  std::optional<Error> failure_;
};

}  // namespace ginnel::daemon

// Implements routes.kill_switch; see docs/design/host-network.md.
#pragma once
#include "config/config_file.h"
#include "daemon/host_network/firewall.h"
#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"
#include "daemon/host_network/repair_log.h"
#include "setup/setup.h"
#include "store/state_paths.h"

namespace ginnel::daemon {

// Appended to the error that leaves the host blocked.
inline constexpr const char* kKillSwitchNote =
    "; the kill switch blocks internet access until `ginnel down --unblock`";

// An attempt to enroll, which needs further exceptions.
struct JoinProgress {
  const setup::JoinOptions* options = nullptr;  // null if the node is not enrolling
  std::optional<Errc> failure{};                // unset before the attempt
};

// A node's kill switch: an nftables table, a copy of it in a file, and unreachable routes.
// They outlive this object. Changes are idempotent, and need the state directory's lock. Errors: as
// NftTable and io::Netlink. Not thread-safe.
class KillSwitch {
 public:
  explicit KillSwitch(const std::filesystem::path& state_directory);

  // With a TUN device, whose routes include the unreachable one.
  Result<void, Error> load(Firewall firewall);
  Result<void, Error> unload();
  // Without one. The routes have no exceptions for DNS and NTP, so a node that must connect omits
  // them, unless nft fails.
  enum class Purpose : std::uint8_t { kStayDown, kConnect };
  Result<void, Error> block(Purpose purpose, const config::Config& config,
                            const config::GetEnvironment& get_environment,
                            const JoinProgress& join = {});
  Result<void, Error> lift();

  // These ask the kernel whether all of the rules are in place, and whether anything is.
  bool is_intact() const { return table_.has_rules() && !table_.is_damaged(); }
  bool is_blocking() const { return table_.has_rules() || routes_.blocking_table(); }
  // Describes a kill switch of another node, or one that was saved from an earlier installation.
  std::optional<Error> find_foreign() const;
  // Set if the latest change to the table has failed.
  const std::optional<Error>& failure() const { return failure_; }
  // What the changes since the previous call have repaired, or the latest has failed to do.
  Repair take_repair();
  NftCounters drops() const { return table_.drops(); }

 private:
  Result<void, Error> load_table(const std::string& body);

  std::filesystem::path directory_;
  std::uint32_t routing_table_;
  NftTable table_;
  HostRoutes routes_;
  std::optional<std::set<std::uint16_t>> tcp_servers_;  // set while the table is loaded
  bool was_damaged_ = false;
  std::optional<Error> failure_;
};

// Blocks, and returns true, if a node that is not running uses the kill switch. If its
// configuration is invalid, it also counts that the kill switch was last on. Lifts one that was
// turned off. Errors: as KillSwitch.
Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const config::GetEnvironment& get_environment,
                                                 const JoinProgress& join = {});
// Like setup::join_node(), but makes an active kill switch let through what enrollment needs.
Result<setup::NodeSummary, Error> join_behind_kill_switch(
    const setup::JoinOptions& options, const config::GetEnvironment& get_environment);

}  // namespace ginnel::daemon

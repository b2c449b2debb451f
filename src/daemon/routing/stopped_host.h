// The host of a node whose daemon is not running. It keeps the device, routes, tables and names
// that the daemon has left. These functions build that state where it is missing, as during boot,
// and take it down on request; see docs/design/host-network.md. All of them block.
#pragma once
#include "config/config_file.h"
#include "daemon/host_network/firewall.h"
#include "daemon/routing/saved_scope.h"
#include "setup/setup.h"
#include "store/state_paths.h"

namespace ginnel::daemon {

// An attempt to enroll, which needs further exceptions.
struct JoinProgress {
  const setup::JoinOptions* options = nullptr;  // null if the node is not enrolling
  std::optional<Errc> failure{};                // unset before the attempt
};

// Keeps what belongs in the tunnel off the other interfaces, as the host's network is now. Returns
// false if there is nothing to protect, or the daemon runs. With an invalid configuration, the
// saved scope applies as it is. Errors: as KillSwitch.
Result<bool, Error> protect_host(const store::StatePaths& paths,
                                 const config::GetEnvironment& get_environment,
                                 const JoinProgress& join = {});
// The same, but leaves alone what a daemon has left, if that suffices.
Result<bool, Error> complete_protection(const store::StatePaths& paths,
                                        const config::GetEnvironment& get_environment,
                                        const JoinProgress& join = {});
// Like setup::join_node(), but makes an active protection let through what enrollment needs.
Result<setup::NodeSummary, Error> join_protected(const setup::JoinOptions& options,
                                                 const config::GetEnvironment& get_environment);

// Gives the host its internet back, and keeps the rest of the protection. Errors: as KillSwitch.
enum class Unblock : std::uint8_t { kUnlessKillSwitch, kAlways };
Result<void, Error> release_exit(const store::StatePaths& paths,
                                 const config::GetEnvironment& get_environment, Unblock unblock);
// Removes all of the node's changes to the host, except for the kill switch. Errors: as
// io::Netlink.
Result<void, Error> remove_tunnel(const std::filesystem::path& state_directory);
// Also lifts the kill switch.
Result<void, Error> clean_up_host(const std::filesystem::path& state_directory);
// Removes the redirection of DNS queries, in case it has outlived a killed daemon.
void remove_dns_redirection(const std::filesystem::path& state_directory);

// Asks the kernel whether the node has a device or a kill switch.
bool is_host_protected(const std::filesystem::path& state_directory);
// Asks the kernel whether the node keeps internet traffic off the uplinks. If so, returns the
// command that ends this. Otherwise, the result is empty.
std::string unblock_command(const std::filesystem::path& state_directory);
// To append to the error that leaves the host blocked. Empty if it is not.
std::string blocked_note(const std::filesystem::path& state_directory);

// The rules for a host on which no node runs. Without `device`, loopback stands in for the tunnel.
// Errors: as io::Netlink.
Result<Firewall, Error> stopped_firewall(const config::Config& config,
                                         const config::GetEnvironment& get_environment,
                                         const SavedScope& saved,
                                         std::optional<io::InterfaceIndex> device = {},
                                         const setup::JoinOptions* join = nullptr);

}  // namespace ginnel::daemon

// Applies routes.kill_switch while there is no RouteManager: during boot and startup, after a
// failed start and without a TUN device.
#pragma once
#include "runtime/config_file.h"
#include "runtime/setup.h"
#include "runtime/store/state_paths.h"

namespace ginnel::daemon {

// Appended to the error that leaves the host blocked.
inline constexpr const char* kKillSwitchNote =
    "; the kill switch blocks internet access until `ginnel down --unblock`";

// An attempt to enroll, or to run without a TUN device, which needs further exceptions.
struct JoinProgress {
  const runtime::JoinOptions* options = nullptr;  // null if the node is not enrolling
  std::optional<Errc> failure{};                  // unset before the attempt
  bool is_running = false;
};

// The caller must hold the directory's lock. Errors: kInternal, kPermission.
Result<void, Error> block_internet(const std::filesystem::path& state_directory,
                                   const config::Config& config,
                                   const runtime::GetEnvironment& get_environment,
                                   const JoinProgress& join = {});
// Blocks, and returns true, if a node that is not running uses the kill switch. If its
// configuration is invalid, it also counts that the kill switch was last on. Errors: as above.
Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const runtime::GetEnvironment& get_environment,
                                                 const JoinProgress& join = {});
// Like runtime::join_node(), but makes an active kill switch let through what enrollment needs.
Result<runtime::NodeSummary, Error> join_behind_kill_switch(
    const runtime::JoinOptions& options, const runtime::GetEnvironment& get_environment);

}  // namespace ginnel::daemon

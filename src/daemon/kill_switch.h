// Applies routes.kill_switch while there is no RouteManager: during boot and startup, after a
// failed start and without a TUN device.
#pragma once
#include "runtime/config_file.h"
#include "runtime/store/state_paths.h"

namespace ginnel::daemon {

// Appended to the error that leaves the host blocked.
inline constexpr const char* kKillSwitchNote =
    "; the kill switch blocks internet access until `ginnel down --unblock`";

// The caller must hold the directory's lock. Errors: kInternal, kPermission.
Result<void, Error> block_internet(const std::filesystem::path& state_directory,
                                   const config::Config& config);
// Blocks, and returns true, if a node that is not running uses the kill switch. If its
// configuration is invalid, it also counts that the kill switch was last on. Errors: as above.
Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const runtime::GetEnvironment& get_environment);

}  // namespace ginnel::daemon

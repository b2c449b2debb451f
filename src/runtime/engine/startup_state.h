// Everything loaded before a node opens its sockets: the directory lock, its identity and a
// validated configuration.
#pragma once
#include "config/config_file.h"
#include "io/file.h"
#include "store/enrollment.h"
#include "store/state_paths.h"

namespace ginnel::runtime {

struct StartupState {
  std::optional<io::LockFile> lock;  // one process per state directory or control socket
  store::StateStore store;
  store::Identity identity;
  config::ConfigFile config;
  std::optional<wire::SharedSecretKeys> secret_network;  // shared-secret networks only
  config::GetEnvironment get_environment;                // for reloads
  std::size_t receive_buffer_bytes = 0;  // of the main socket; 0 selects the default
};

Error not_joined_error(const store::StatePaths& paths);

// Takes the lock file that only one process of a node may hold. Errors: kAlreadyRunning, kFile.
Result<io::LockFile, Error> acquire_node_lock(const std::filesystem::path& path);

// Errors: kNotJoined, kAlreadyRunning, kKeyUnreadable, kKeyFileMode, kConfig* (the text lists every
// problem), kSecretWeak, kWrongNetwork (the secret belongs to another network), kPermission, kFile.
Result<StartupState, Error> load_startup_state(const store::StatePaths& paths,
                                               const config::GetEnvironment& get_environment);

}  // namespace ginnel::runtime

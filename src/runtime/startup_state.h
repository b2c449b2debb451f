// Everything loaded before a node opens its sockets: the directory lock, its identity and a
// validated configuration.
#pragma once
#include "io/file.h"
#include "runtime/config_file.h"
#include "runtime/setup.h"
#include "runtime/store/enrollment.h"
#include "runtime/store/state_paths.h"

namespace ginnel::runtime {

struct StartupState {
  std::optional<io::LockFile> lock;  // one process per state directory or control socket
  store::StateStore store;
  store::Identity identity;
  ConfigFile config;
  std::optional<wire::SharedSecretKeys> secret_network;  // shared-secret networks only
  GetEnvironment get_environment;                        // for reloads
  std::size_t receive_buffer_bytes = 0;  // of the main socket; 0 selects the default
};

Error not_joined_error(const store::StatePaths& paths);

// Errors: kNotJoined, kAlreadyRunning, kKeyUnreadable, kKeyFileMode, kConfig* (the text lists every
// problem), kSecretWeak, kWrongNetwork (the secret belongs to another network), kPermission, kFile.
Result<StartupState, Error> load_startup_state(const store::StatePaths& paths,
                                               const GetEnvironment& get_environment);

// Enrolls a new identity with an ephemeral token, keeping it only in memory. Reads ginnel.toml if
// it exists, and writes nothing. Errors: those of join_node(), kConfig*.
Result<StartupState, Error> join_ephemeral(const JoinOptions& options,
                                           const GetEnvironment& get_environment);
// Like join_ephemeral(), but first reserves `options.paths.socket` with a lock file next to it.
// Also fails with kAlreadyRunning.
Result<StartupState, Error> join_ephemeral_with_socket(const JoinOptions& options,
                                                       const GetEnvironment& get_environment);

}  // namespace ginnel::runtime

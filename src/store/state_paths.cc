#include "store/state_paths.h"

namespace ginnel::store {
namespace {

using std::filesystem::path;

// XDG Base Directory Specification: a relative path in these variables must be ignored.
path xdg_directory(const StatePathsOptions& options, const char* variable,
                   const char* home_relative) {
  const char* value = options.get_environment(variable);
  if (value != nullptr && *value == '/') return path(value) / "ginnel";
  const char* home = options.get_environment("HOME");
  return path(home != nullptr ? home : "/") / home_relative / "ginnel";
}

}  // namespace

StatePaths resolve_state_paths(const StatePathsOptions& options) {
  if (!options.dir.empty()) {
    const path dir = options.dir;
    return {dir / "ginnel.toml", dir / "state", dir / "ginnel.sock"};
  }
  if (options.root) {
    return {"/etc/ginnel/ginnel.toml", "/var/lib/ginnel/state", "/run/ginnel/ginnel.sock"};
  }
  const path state = xdg_directory(options, "XDG_STATE_HOME", ".local/state");
  const char* runtime = options.get_environment("XDG_RUNTIME_DIR");
  // XDG_RUNTIME_DIR is unset outside a login session.
  const path socket = runtime != nullptr && *runtime == '/' ? path(runtime) / "ginnel" : state;
  return {xdg_directory(options, "XDG_CONFIG_HOME", ".config") / "ginnel.toml", state / "state",
          socket / "ginnel.sock"};
}

path daemon_socket(const StatePathsOptions& options) {
  const StatePaths user = resolve_state_paths(options);
  if (!options.dir.empty() || options.root) return user.socket;
  std::error_code error;
  for (const path& file : {user.socket, user.config_file})
    if (std::filesystem::exists(file, error)) return user.socket;
  const path system_socket = resolve_state_paths({.root = true}).socket;
  // Assume that an inaccessible socket exists.
  const bool has_system_daemon =
      std::filesystem::exists(system_socket, error) || error == std::errc::permission_denied;
  return has_system_daemon ? system_socket : user.socket;
}

}  // namespace ginnel::store

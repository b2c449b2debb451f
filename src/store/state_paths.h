// The locations of a node's files. With --dir they share one directory; otherwise root uses the
// system directories and other users the XDG ones.
#pragma once
#include <filesystem>
#include <functional>
#include <string>

namespace ginnel::store {

struct StatePaths {
  std::filesystem::path config_file;  // ginnel.toml
  std::filesystem::path state;        // keys and other state; mode 0700
  std::filesystem::path socket;       // ginnel.sock
};

struct StatePathsOptions {
  std::string dir;  // --dir or GINNEL_DIR; optional
  bool root = false;
  std::function<const char*(const char*)> get_environment;  // getenv
};
StatePaths resolve_state_paths(const StatePathsOptions& options);

// Returns the control socket to connect to. Falls back to the system daemon if no directory is
// given and the user has no node.
std::filesystem::path daemon_socket(const StatePathsOptions& options);

}  // namespace ginnel::store

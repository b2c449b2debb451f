#include "cli/no_daemon.h"

#include <ginnel/remedy.h>

#include <filesystem>

namespace ginnel::cli {
namespace {

namespace fs = std::filesystem;

// Treats "permission denied" as existing.
bool path_exists(const fs::path& path) {
  std::error_code error;
  return fs::exists(path, error) || error == std::errc::permission_denied;
}

bool has_joined(const store::StatePaths& paths) {
  return path_exists(paths.state / "enrollment.json");
}

// Returns true if `ginnel gossip` used the directory, in which case `ginnel up` is the wrong hint.
bool is_gossip_directory(const store::StatePaths& paths) {
  return path_exists(paths.socket.parent_path() / "gossip.lock");
}

// Users without their own node implicitly use the system-wide one.
bool targets_system_node(const Context& context, const Arguments& arguments) {
  return !context.root && chosen_directory(context, arguments).empty() &&
         has_joined(store::resolve_state_paths({.root = true}));
}

}  // namespace

Error explain_no_daemon(Error error, const Context& context, const Arguments& arguments) {
  if (error.code != Errc::kNotRunning || error.remedy != Remedy::kStartDaemon) return error;
  const store::StatePaths paths = state_paths(context, arguments);
  const bool joined = has_joined(paths);
  const bool gossip = !joined && is_gossip_directory(paths);
  const bool host = !joined && !gossip && targets_system_node(context, arguments);
  if (!joined && !gossip && !host) {
    error.text += ", and no node is set up yet";
    error.remedy = Remedy::kJoinOrCreate;
    error.hint = "ginnel join --token-file FILE, or ginnel init --hub for a new network";
  } else if (gossip) {
    error.hint = "ginnel gossip, with the same flags as before";
  } else if (host) {
    error.hint = "sudo ginnel up";
  }
  return error;
}

}  // namespace ginnel::cli

#include "cli/as_owner.h"

#include <sys/stat.h>
#include <unistd.h>

#include "io/linux/as_owner.h"

namespace ginnel::cli {
namespace {

std::string ownership_text(const io::PathOwner& owner) {
  return "uid " + std::to_string(owner.uid) + " owns " + owner.path.string();
}

// Only root can create /etc/ginnel, /var/lib/ginnel and /run/ginnel, and the last is gone whenever
// the service is stopped. A command that needs one reports if it is still missing.
void provide_directory(const std::filesystem::path& path, mode_t mode, const io::PathOwner& owner) {
  if (!io::controlling_users(path).empty() || ::mkdir(path.c_str(), mode) != 0) return;
  if (::chmod(path.c_str(), mode) != 0 || ::chown(path.c_str(), owner.uid, owner.gid) != 0)
    ::rmdir(path.c_str());
}

}  // namespace

Outcome run_as_owner(const Context& context, const Arguments& arguments,
                     const std::function<Outcome()>& body) {
  if (!context.root || ::geteuid() != 0) return body();
  const store::StatePaths paths = state_paths(context, arguments);
  auto users = io::controlling_users(paths.state);
  users.merge(io::controlling_users(paths.config_file.parent_path()));
  users.merge(io::controlling_users(paths.socket.parent_path()));
  if (users.empty()) return body();
  const io::PathOwner& owner = users.begin()->second;
  // Whichever of two users root chose, the other could redirect it to the first one's files.
  if (users.size() > 1)
    return Fail(Error{Errc::kPermission,
                      ownership_text(owner) + ", but " + ownership_text(users.rbegin()->second),
                      "run this as the node's user, or give its directories to one user"});

  if (chosen_directory(context, arguments).empty()) {
    provide_directory(paths.config_file.parent_path(), 0700, owner);
    provide_directory(paths.state.parent_path(), 0700, owner);
    provide_directory(paths.socket.parent_path(), 0755, owner);
  }
  const auto scope = io::AsOwner::enter(owner);
  if (!scope) return Fail(scope.error());
  const Outcome outcome = body();
  if (outcome) return outcome;
  // The usual advice for a file that cannot be accessed would not help root.
  Error error = outcome.error();
  if (error.code == Errc::kPermission || error.hint.ends_with("sudo"))
    error.hint =
        ownership_text(owner) +
        ", so root has only that user's access; unless links were planted, `chown -R` the node to "
        "that user, or move it to where the user can reach it or only root can write";
  return Fail(std::move(error));
}

}  // namespace ginnel::cli

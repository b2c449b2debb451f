#include "cli/diagnostics/leftovers.h"

#include <unistd.h>

#include <cerrno>

#include "base/problem_ids.h"
#include "daemon/dns/hosts_file.h"
#include "daemon/host_network/device_tables.h"
#include "daemon/host_network/host_journal.h"
#include "daemon/routing/saved_scope.h"
#include "io/linux/local_socket.h"

namespace ginnel::diagnostics {
namespace {

// A socket file with no listener fails immediately with ECONNREFUSED.
bool is_stale_socket(const std::filesystem::path& path) {
  return !io::connect_local(path, io::ConnectMode::kNonBlocking) && errno == ECONNREFUSED;
}

}  // namespace

Check check_leftovers() {
  constexpr auto kCode = HealthCode::kLeftovers;
  if (!daemon::has_stale_names(daemon::kHostsPath))
    return {kCode, Severity::kOk, "no stale entries in /etc/hosts", ""};
  return failed_check(
      kCode,
      "/etc/hosts has stale entries from a node that is gone, which may point to the wrong host",
      "ginnel doctor --fix, or start a node");
}

std::vector<std::string> remove_leftovers(const store::StatePaths& paths) {
  std::vector<std::string> out;
  if (daemon::has_stale_names(daemon::kHostsPath)) {
    const auto done = daemon::remove_stale_names(daemon::kHostsPath);
    out.push_back(done ? "removed stale entries from /etc/hosts" : "failed: " + done.error().text);
  }
  // What a node with a saved scope has left is its protection.
  if (daemon::HostJournal journal(paths.state);
      !daemon::SavedScope::read(paths.state) && !journal.has_running_writer()) {
    daemon::remove_orphaned_tables();
    if (journal.revert())
      out.emplace_back("reverted the forwarding settings and routing rules of a killed node");
  }
  if (is_stale_socket(paths.socket) && ::unlink(paths.socket.c_str()) == 0)
    out.push_back("removed stale socket " + paths.socket.string());
  return out;
}

}  // namespace ginnel::diagnostics

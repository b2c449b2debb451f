#include "daemon/diagnostics/disk_check.h"

#include "io/linux/disk.h"

namespace ginnel::diagnostics {

Check check_disk(const store::StatePaths& paths) {
  constexpr std::string_view kCode = "E_DISK";
  for (const auto& directory : {paths.state, paths.socket.parent_path()}) {
    if (auto problem = io::check_disk_writable(directory))
      return {kCode, Severity::kError, std::move(problem->text), std::move(problem->hint)};
  }
  return {kCode, Severity::kOk, "state and socket directories are writable", ""};
}

}  // namespace ginnel::diagnostics

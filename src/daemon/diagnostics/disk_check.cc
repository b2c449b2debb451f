#include "daemon/diagnostics/disk_check.h"

#include "io/disk.h"

namespace ginnel::host {

Check check_disk(const identity::Places& places) {
  constexpr std::string_view kCode = "E_DISK";
  for (const auto& folder : {places.state, places.socket.parent_path()}) {
    if (auto trouble = io::disk_trouble(folder))
      return {kCode, Severity::kError, std::move(trouble->text), std::move(trouble->hint)};
  }
  return {kCode, Severity::kOk, "the disks of the state folder and the control socket take files",
          ""};
}

}  // namespace ginnel::host

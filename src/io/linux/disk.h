// Detects full, read-only or failing disks. A node must keep running in those cases, because the
// overlay may be the only way to reach the host for repair.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <optional>

namespace ginnel::io {

// Writes a temporary file in `directory` or its nearest existing ancestor. Returns an error only
// for disk faults, not for failures such as missing permissions. Blocking.
std::optional<Error> check_disk_writable(const std::filesystem::path& directory);

}  // namespace ginnel::io

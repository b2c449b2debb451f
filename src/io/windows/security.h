// File modes as Windows security descriptors.
#pragma once
#include <memory>

#include "io/file.h"
#include "io/windows/win32.h"

namespace ginnel::io {

using LocalMemory = std::unique_ptr<void, decltype(&::LocalFree)>;

constexpr bool is_private_mode(FileMode mode) { return (mode & 0044) == 0; }

// Returns a descriptor that the process's user owns, or null and sets errno. If the owner may
// execute, as for a directory, its entry is inherited. That protects SQLite's journals.
LocalMemory make_security_descriptor(FileMode mode);

// Returns true if only the user, the administrators and the system can read or write the file, or
// grant access to it. `file` needs READ_CONTROL.
bool is_private(const Fd& file);

}  // namespace ginnel::io

#pragma once
#include <filesystem>

#include "io/fd.h"

namespace ginnel::io {

inline constexpr int kSymbolicLinksMax = 40;  // as in path_resolution(7)

// Opens an existing file whose path another user can redirect. Refuses the "magic links" of
// symlink(7): /proc/self/cwd leads past the private directories that root has entered, and
// /proc/PID/root into mounts that the user has arranged. Sets errno on failure.
Fd open_untrusted(const std::filesystem::path& path, int flags);

// What open_untrusted() does where there is no openat2(2): before Linux 5.6, and in some sandboxes.
// It cannot tell magic links from the other links in /proc, and refuses them all.
Fd open_by_components(const std::filesystem::path& path, int flags);

}  // namespace ginnel::io

// Process capabilities and file access control lists.
#pragma once
#include <ginnel/error.h>
#include <linux/capability.h>
#include <sys/types.h>

#include <array>
#include <filesystem>
#include <optional>
#include <set>
#include <span>

namespace ginnel::io {

// A thread's capabilities as in capget(2). Each element holds 32 bits of each set.
using CapabilitySets = std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3>;
// These two are async-signal-safe, and set errno if they fail.
std::optional<CapabilitySets> read_capabilities();
bool write_capabilities(const CapabilitySets& sets);

// Permanently drops all capabilities except `retained` (CAP_* numbers) and sets no_new_privs. Both
// are per-thread attributes, so call this before starting any thread. Errors: kPermission,
// kInternal.
Result<void, Error> restrict_privileges(std::span<const int> retained);

// Whether the capability is effective in this thread.
bool has_capability(int capability);

// Makes a permitted capability survive exec. Does nothing if the thread lacks it.
// Async-signal-safe.
void raise_ambient_capability(int capability);

// Returns true if another user owns `path` or a private directory above it.
bool is_owned_by_other_user(const std::filesystem::path& path);

// Replaces the POSIX ACL of `path`, so that `groups` have `access` (R_OK, W_OK, X_OK) and nobody
// else but the owner has any. Unlike chown(), this needs neither a capability nor membership.
// Errors: kPermission, kFile (for example, if the file system has no ACLs).
Result<void, Error> restrict_to_groups(const std::filesystem::path& path,
                                       const std::set<gid_t>& groups, int access);

}  // namespace ginnel::io

#include "io/linux/privileges.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/writer.h"
#include "io/system_error.h"

namespace ginnel::io {

std::optional<CapabilitySets> read_capabilities() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  CapabilitySets sets{};
  if (::syscall(SYS_capget, &header, sets.data()) != 0) return std::nullopt;
  return sets;
}

bool write_capabilities(const CapabilitySets& sets) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  return ::syscall(SYS_capset, &header, sets.data()) == 0;
}

Result<void, Error> restrict_privileges(std::span<const int> retained) {
  const auto failure = [] { return Fail(system_error(errno, Errc::kInternal, "drop privileges")); };
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0) return failure();
  auto sets = read_capabilities();
  if (!sets) return failure();
  for (unsigned long number = 0; number < 32 * sets->size(); ++number) {
    if (std::ranges::count(retained, static_cast<int>(number)) > 0) continue;
    // This fails without CAP_SETPCAP, but no_new_privs already keeps exec from regaining any.
    (void)::prctl(PR_CAPBSET_DROP, number, 0UL, 0UL, 0UL);
    __user_cap_data_struct& word = (*sets)[number / 32];
    for (auto* set : {&word.effective, &word.permitted, &word.inheritable})
      *set &= ~(1U << number % 32);
  }
  if (!write_capabilities(*sets)) return failure();
  return {};
}

bool has_capability(int capability) {
  const auto number = static_cast<unsigned long>(capability);
  const auto sets = read_capabilities();
  return sets && ((*sets)[number / 32].effective & 1U << number % 32) != 0;
}

void raise_ambient_capability(int capability) {
  const auto number = static_cast<unsigned long>(capability);
  auto sets = read_capabilities();
  if (!sets) return;
  (*sets)[number / 32].inheritable |= 1U << number % 32;
  if (!write_capabilities(*sets)) return;
  (void)::prctl(PR_CAP_AMBIENT, static_cast<unsigned long>(PR_CAP_AMBIENT_RAISE), number, 0UL, 0UL);
}

bool is_owned_by_other_user(const std::filesystem::path& path) {
  std::error_code ignored;
  bool is_ancestor = false;
  for (auto at = std::filesystem::weakly_canonical(path, ignored); at.has_relative_path();
       at = at.parent_path()) {
    struct stat status{};
    if (::stat(at.c_str(), &status) != 0) continue;
    const bool is_searchable = is_ancestor && (status.st_mode & S_IXOTH) != 0;
    if (status.st_uid != ::geteuid() && !is_searchable) return true;
    is_ancestor = true;
  }
  return false;
}

Result<void, Error> restrict_to_groups(const std::filesystem::path& path,
                                       const std::set<gid_t>& groups, int access) {
  ByteVector attribute(sizeof(posix_acl_xattr_header) +
                       (groups.size() + 4) * sizeof(posix_acl_xattr_entry));
  Writer w(attribute);
  w.u32le(POSIX_ACL_XATTR_VERSION);
  const auto add = [&](std::uint16_t tag, int permissions, gid_t group = 0) {
    w.u16le(tag).u16le(static_cast<std::uint16_t>(permissions)).u32le(group);
  };
  add(ACL_USER_OBJ, R_OK | W_OK | access);
  add(ACL_GROUP_OBJ, 0);
  for (const gid_t group : groups) add(ACL_GROUP, access, group);
  add(ACL_MASK, access);
  add(ACL_OTHER, 0);
  if (::setxattr(path.c_str(), "system.posix_acl_access", attribute.data(), attribute.size(), 0) ==
      0)
    return {};
  return Fail(system_error(errno, Errc::kFile, "set the ACL of " + path.string()));
}

}  // namespace ginnel::io

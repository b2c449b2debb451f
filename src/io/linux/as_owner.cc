// One identity is in the real and effective ids, and the other in the saved ids. Exchanging them
// needs no capability, so it also works after the daemon has dropped those. exec() discards the
// saved ids, so a child such as nft has only one identity.
#include "io/linux/as_owner.h"

#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <deque>
#include <fstream>

#include "base/assert.h"
#include "io/as_invoker.h"
#include "io/linux/open_untrusted.h"
#include "io/linux/privileges.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// The C library's wrappers would change every thread. On 32-bit systems, the plain system calls
// take ids of 16 bits.
#ifdef SYS_setresuid32
constexpr long kSetUids = SYS_setresuid32, kSetGids = SYS_setresgid32, kSetGroups = SYS_setgroups32;
#else
constexpr long kSetUids = SYS_setresuid, kSetGids = SYS_setresgid, kSetGroups = SYS_setgroups;
#endif

constexpr gid_t kNoGroup = 65534;

// This is global, like the credentials that it describes. A saved uid of 0 would not suffice,
// because a set-user-ID program that uses the library has one too.
constinit std::atomic<bool> has_owner_scope = false;

bool is_in_user_namespace(uid_t uid) {
  std::ifstream map("/proc/self/uid_map");
  if (!map) return true;
  for (std::uint64_t first = 0, outside = 0, count = 0; map >> first >> outside >> count;) {
    if (uid >= first && uid - first < count) return true;
  }
  return false;
}

// The primary group comes first. `chown USER` leaves a directory in root's group, which its owner
// must not gain.
std::vector<gid_t> groups_of(const PathOwner& owner) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  ::getpwuid_r(owner.uid, &entry, buffer.data(), buffer.size(), &found);
  if (!found) return {owner.gid == 0 ? kNoGroup : owner.gid};
  int count = NGROUPS_MAX;
  std::vector<gid_t> out(NGROUPS_MAX);
  if (::getgrouplist(entry.pw_name, entry.pw_gid, out.data(), &count) < 1) return {entry.pw_gid};
  out.resize(static_cast<std::size_t>(count));
  return out;
}

// Continuing with the wrong credentials would be unsafe, so every step is asserted.
void exchange_identities() {
  uid_t real_uid = 0, uid = 0, other_uid = 0;
  gid_t real_gid = 0, gid = 0, other_gid = 0;
  GINNEL_ASSERT(::getresuid(&real_uid, &uid, &other_uid) == 0);
  GINNEL_ASSERT(::getresgid(&real_gid, &gid, &other_gid) == 0);
  GINNEL_ASSERT(::syscall(kSetGids, other_gid, other_gid, gid) == 0);
  GINNEL_ASSERT(::syscall(kSetUids, other_uid, other_uid, uid) == 0);

  auto capabilities = read_capabilities();
  GINNEL_ASSERT(capabilities.has_value());
  CapabilitySets& sets = *capabilities;
  for (auto& word : sets) word.effective = other_uid == 0 ? word.permitted : 0;
  sets[0].effective |= sets[0].permitted & (1U << CAP_NET_ADMIN | 1U << CAP_NET_BIND_SERVICE);
  GINNEL_ASSERT(write_capabilities(sets));
  // With fs.suid_dumpable, /proc/self/mem and /proc/self/environ would now belong to the owner.
  GINNEL_ASSERT(::prctl(PR_SET_DUMPABLE, 0UL, 0UL, 0UL, 0UL) == 0);
}

}  // namespace

std::map<uid_t, PathOwner> controlling_users(const std::filesystem::path& path) {
  std::map<uid_t, PathOwner> out;
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::current_path(error) / path;
  std::deque<std::filesystem::path> remaining(whole.begin(), whole.end());
  std::filesystem::path resolved;  // contains no symbolic link
  for (int links = 0; !remaining.empty() && links <= kSymbolicLinksMax;) {
    const std::filesystem::path next = (resolved / remaining.front()).lexically_normal();
    remaining.pop_front();
    struct stat status{};
    const bool exists = ::lstat(next.c_str(), &status) == 0;
    if (exists && status.st_uid != 0)
      out.insert({status.st_uid, {status.st_uid, status.st_gid, next}});
    if (exists && S_ISLNK(status.st_mode)) {
      const std::filesystem::path target = std::filesystem::read_symlink(next, error);
      remaining.insert(remaining.begin(), target.begin(), target.end());
      ++links;
    } else {
      resolved = next;
    }
  }
  std::erase_if(out, [](const auto& entry) { return !is_in_user_namespace(entry.first); });
  return out;
}

AsOwner::AsOwner() : gid_(::getegid()), groups_(static_cast<std::size_t>(::getgroups(0, nullptr))) {
  GINNEL_ASSERT(::geteuid() == 0);
  GINNEL_ASSERT(::getgroups(static_cast<int>(groups_.size()), groups_.data()) >= 0);
  GINNEL_ASSERT(!has_owner_scope.exchange(true));
}

Result<std::unique_ptr<AsOwner>, Error> AsOwner::enter(const PathOwner& owner) {
  const std::vector<gid_t> groups = groups_of(owner);
  std::unique_ptr<AsOwner> out(new AsOwner);
  if (::syscall(kSetGroups, groups.size(), groups.data()) != 0 ||
      ::syscall(kSetGids, out->gid_, out->gid_, groups.front()) != 0 ||
      ::syscall(kSetUids, 0, 0, owner.uid) != 0) {
    const std::string reason = errno_text(errno);
    return Fail(Error{Errc::kPermission,
                      "cannot act as uid " + std::to_string(owner.uid) + ", who owns " +
                          owner.path.string() + ": " + reason,
                      "run this as that user, or with CAP_SETUID and CAP_SETGID"});
  }
  exchange_identities();
  return out;
}

// A daemon can no longer restore the groups, but it is about to exit.
AsOwner::~AsOwner() {
  if (is_active()) exchange_identities();
  ::syscall(kSetUids, 0, 0, 0);
  ::syscall(kSetGids, gid_, gid_, gid_);
  ::syscall(kSetGroups, groups_.size(), groups_.data());
  has_owner_scope = false;
}

bool AsOwner::is_active() { return has_owner_scope && ::geteuid() != 0; }

AsInvoker::AsInvoker() : has_switched_(AsOwner::is_active()) {
  if (has_switched_) exchange_identities();
}

AsInvoker::AsInvoker(const std::filesystem::path& path) : has_switched_(false) {
  if (!AsOwner::is_active()) return;
  const uid_t owner = ::geteuid();
  exchange_identities();  // only root can inspect all of the path
  has_switched_ = !controlling_users(path).contains(owner);
  if (!has_switched_) exchange_identities();
}

AsInvoker::~AsInvoker() {
  if (has_switched_) exchange_identities();
}

}  // namespace ginnel::io

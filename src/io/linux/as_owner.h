// The owner of a directory can replace any name in it with a link, at any time. Root therefore
// takes the owner's identity while it works there, and the kernel checks every access.
//
//   const auto scope = AsOwner::enter(controlling_users(directory).begin()->second);
//
// Credentials change only in the calling thread. New threads and processes inherit them.
#pragma once
#include <ginnel/error.h>
#include <sys/types.h>

#include <filesystem>
#include <map>
#include <memory>
#include <vector>

namespace ginnel::io {

struct PathOwner {
  uid_t uid = 0;
  gid_t gid = 0;
  std::filesystem::path path;  // the first component that this user owns
};

// The users other than root who decide what `path` refers to: the owners of every component that
// exists, including symbolic links and their targets. Omits users outside this user namespace,
// over whom its root has no privileges.
std::map<uid_t, PathOwner> controlling_users(const std::filesystem::path& path);

// Gives root the user and groups of `owner` until the end of the scope. Of its capabilities, only
// CAP_NET_ADMIN and CAP_NET_BIND_SERVICE stay effective. A process has at most one.
class AsOwner {
 public:
  // Errors: kPermission (nothing has changed).
  static Result<std::unique_ptr<AsOwner>, Error> enter(const PathOwner& owner);
  AsOwner(const AsOwner&) = delete;
  AsOwner& operator=(const AsOwner&) = delete;
  ~AsOwner();

  // Whether this thread is in such a scope, and not in an AsInvoker.
  static bool is_active();

 private:
  AsOwner();

  gid_t gid_;
  std::vector<gid_t> groups_;
};

}  // namespace ginnel::io

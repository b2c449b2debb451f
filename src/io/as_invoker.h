// Root acts as the owner of a node's directory while it works there; see linux/as_owner.h. This
// marks the exceptions: the host's own files, and those that root has named on the command line.
#pragma once
#include <filesystem>

namespace ginnel::io {

// Makes this thread root again until the end of the scope. Does nothing outside an AsOwner, and
// therefore nothing in the library or on Windows.
class AsInvoker {
 public:
  // For a path that is fixed in the program, such as /etc/hosts.
  AsInvoker();
  // For an argument. The thread remains the owner if the owner could redirect `path`.
  explicit AsInvoker(const std::filesystem::path& path);
  AsInvoker(const AsInvoker&) = delete;
  AsInvoker& operator=(const AsInvoker&) = delete;
  ~AsInvoker();

 private:
  bool has_switched_;
};

}  // namespace ginnel::io

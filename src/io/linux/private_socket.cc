#include "io/linux/private_socket.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "io/entropy.h"
#include "io/host.h"
#include "io/linux/local_socket.h"
#include "io/sockets/native.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

constexpr std::string_view kSocketDirectoryPrefix = "ginnel-socket-";
// Leaves space in a sockaddr_un for the directory and a name of 20 digits.
constexpr std::size_t kSocketParentBytesMax = 50;

std::string socket_parent_directory() {
  for (const char* variable : {"XDG_RUNTIME_DIR", "TMPDIR"}) {
    const char* const value = environment(variable);
    if (!value || value[0] != '/' || std::strlen(value) > kSocketParentBytesMax) continue;
    if (::access(value, W_OK | X_OK) == 0) return value;
  }
  return "/tmp";
}

// Fails unless the directory is this user's, is not in use and has not just been removed.
Fd lock_socket_directory(const std::string& path) {
  Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat opened{}, named{};
  if (!fd || ::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) return {};
  if (::fstat(fd.get(), &opened) != 0 || ::lstat(path.c_str(), &named) != 0) return {};
  if (opened.st_uid != ::geteuid() || opened.st_ino != named.st_ino) return {};
  return fd;
}

// Needs no new descriptor, and does not follow a path that another user might have replaced.
void remove_socket_directory(const std::string& path, const Fd& lock) {
  ::unlinkat(lock.get(), "socket", 0);
  ::rmdir(path.c_str());
}

void remove_abandoned_sockets(const std::string& parent) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(parent, error), end; it != end; it.increment(error)) {
    if (!it->path().filename().native().starts_with(kSocketDirectoryPrefix)) continue;
    if (const Fd lock = lock_socket_directory(it->path()))
      remove_socket_directory(it->path(), lock);
  }
}

bool call_with_path(auto& function, const Fd& fd, const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return function(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace

Result<PrivateSocket, Error> PrivateSocket::create() {
  // Another process may take a new directory for an abandoned one before it is locked.
  constexpr int kAttempts = 4;
  const std::string parent = socket_parent_directory();
  remove_abandoned_sockets(parent);
  const auto seed = entropy();
  if (!seed) return Fail(seed.error());
  Rng rng(*seed);
  int error = 0;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    std::string path =
        parent + "/" + std::string(kSocketDirectoryPrefix) + std::to_string(rng.u64());
    const bool is_created = ::mkdir(path.c_str(), 0700) == 0;
    if (Fd lock = is_created ? lock_socket_directory(path) : Fd())
      return PrivateSocket(std::move(path), std::move(lock));
    error = errno;
    if (is_created) ::rmdir(path.c_str());
  }
  return Fail(system_error(error, Errc::kFile, "create a private directory in " + parent));
}

PrivateSocket::~PrivateSocket() {
  if (lock_) remove_socket_directory(directory_, lock_);
}

Fd PrivateSocket::listen() const {
  Fd fd = open_socket(AF_UNIX, SOCK_STREAM);
  if (!fd || !call_with_path(::bind, fd, path()) || ::listen(fd.get(), SOMAXCONN) != 0) return {};
  return fd;
}

Fd PrivateSocket::connect(const std::string& name) const {
  Fd fd = open_socket(AF_UNIX, SOCK_STREAM);
  if (!fd || !call_with_path(::bind, fd, directory_ + "/" + name)) return {};
  ::unlinkat(lock_.get(), name.c_str(), 0);  // the socket keeps its address
  if (!call_with_path(::connect, fd, path())) return {};
  // If the directory was deleted, another user may have created it again.
  if (peer_credentials(fd.get()).uid == ::geteuid()) return fd;
  errno = EACCES;
  return {};
}

std::string own_peer_address(int socket) {
  sockaddr_un address{};
  socklen_t size = sizeof address;
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return {};
  if (address.sun_family != AF_UNIX || peer_credentials(socket).pid != ::getpid()) return {};
  return {address.sun_path, ::strnlen(address.sun_path, sizeof address.sun_path)};
}

void set_blocking(int fd) { ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) & ~O_NONBLOCK); }

}  // namespace ginnel::io

#include "io/linux/private_socket.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "io/host.h"
#include "io/linux/local_socket.h"
#include "io/sockets/native.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// Leaves space in a sockaddr_un for two directories and a name of 20 digits.
constexpr std::size_t kTemporaryDirectoryBytesMax = 50;

// Skips a directory in which other users could rename this user's files, as after `su`.
std::string temporary_directory() {
  for (const char* variable : {"XDG_RUNTIME_DIR", "TMPDIR"}) {
    const char* const value = environment(variable);
    if (!value || value[0] != '/' || std::strlen(value) > kTemporaryDirectoryBytesMax) continue;
    struct stat info{};
    if (::stat(value, &info) != 0 || ::access(value, W_OK | X_OK) != 0) continue;
    const bool is_shared = (info.st_mode & (S_IWGRP | S_IWOTH)) && !(info.st_mode & S_ISVTX);
    if (!is_shared && (info.st_uid == 0 || info.st_uid == ::geteuid())) return value;
  }
  return "/tmp";
}

// It is never removed. Clients reconnect to old paths, which another user could then create.
Result<std::string, Error> make_socket_parent() {
  std::string path = temporary_directory() + "/ginnel-sockets-" + std::to_string(::geteuid());
  struct stat info{};
  if ((::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) || ::lstat(path.c_str(), &info) != 0)
    return Fail(system_error(errno, Errc::kFile, "create " + path));
  if (S_ISDIR(info.st_mode) && info.st_uid == ::geteuid() && (info.st_mode & 077) == 0) return path;
  return Fail(Error{Errc::kPermission, path + " is not a private directory of this user",
                    "remove it, or set XDG_RUNTIME_DIR to another directory"});
}

// Fails if the directory is in use or has just been removed.
Fd lock_socket_directory(const std::string& path) {
  Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!fd || ::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) return {};
  return ::access(path.c_str(), F_OK) == 0 ? std::move(fd) : Fd();
}

void remove_socket_directory(const std::string& path, const Fd& lock) {
  ::unlinkat(lock.get(), "socket", 0);
  ::rmdir(path.c_str());
}

void remove_abandoned_sockets(const std::string& parent) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(parent, error), end; it != end; it.increment(error)) {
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
  const auto parent = make_socket_parent();
  if (!parent) return Fail(parent.error());
  remove_abandoned_sockets(*parent);
  int error = 0;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    std::string path = *parent + "/XXXXXX";
    const bool is_created = ::mkdtemp(path.data()) != nullptr;
    if (Fd lock = is_created ? lock_socket_directory(path) : Fd())
      return PrivateSocket(std::move(path), std::move(lock));
    error = errno;
    if (is_created) ::rmdir(path.c_str());
  }
  return Fail(system_error(error, Errc::kFile, "create a private directory in " + *parent));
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
  if (fd && is_near_descriptor_limit(fd.get())) {
    errno = EMFILE;
    return {};
  }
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

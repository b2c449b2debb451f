#include "io/linux/private_socket.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <vector>

#include "io/host.h"
#include "io/linux/local_socket.h"
#include "io/sockets/native.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// These leave space in a sockaddr_un for the directories below, and for a name of 36 bytes.
constexpr std::size_t kTemporaryDirectoryBytesMax = 30;
constexpr std::size_t kSocketParentBytesMax = 63;
constexpr const char* kQuerySocketName = "/query";
constexpr std::size_t kAnswerBytesMax = 16 << 10;

// Rejects a directory in which other users could rename this user's files, as after `su`.
bool can_hold_sockets(const std::string& path) {
  struct stat info{};
  const auto is_trusted = [&] { return info.st_uid == 0 || info.st_uid == ::geteuid(); };
  if (!path.starts_with('/')) return false;
  if (::lstat(path.c_str(), &info) != 0 || !is_trusted()) return false;  // it could be a link
  if (::stat(path.c_str(), &info) != 0 || ::access(path.c_str(), W_OK | X_OK) != 0) return false;
  const bool is_shared = (info.st_mode & (S_IWGRP | S_IWOTH)) && !(info.st_mode & S_ISVTX);
  return !is_shared && is_trusted();
}

// Prefers a short path, which other containers and later processes can use too.
std::string temporary_directory(const std::string& fallback) {
  std::vector<std::string> candidates;
  for (const char* variable : {"XDG_RUNTIME_DIR", "TMPDIR"}) {
    if (const char* const value = environment(variable)) candidates.emplace_back(value);
  }
  candidates.emplace_back("/tmp");
  std::stable_partition(candidates.begin(), candidates.end(), [](const std::string& path) {
    return path.size() <= kTemporaryDirectoryBytesMax;
  });
  std::error_code error;
  if (!fallback.empty()) candidates.push_back(std::filesystem::canonical(fallback, error));
  const auto found = std::ranges::find_if(candidates, can_hold_sockets);
  return found == candidates.end() ? "/tmp" : *found;
}

bool is_private_directory(const std::string& path) {
  struct stat info{};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == ::geteuid() &&
         (info.st_mode & 077) == 0;
}

// It is never removed. Clients reconnect to old paths, which another user could then create.
Result<std::string, Error> make_socket_parent(const std::string& temporary) {
  const std::string name = "ginnel-sockets-" + std::to_string(::geteuid());
  std::string path = temporary + "/" + name;
  ::mkdir(path.c_str(), 0700);
  if (is_private_directory(path)) return path;
  // Any user can take a predictable name in /tmp. An earlier substitute is reused, or they would
  // accumulate, along with the sockets of crashed processes.
  path += ".XXXXXX";
  std::error_code error;
  for (std::filesystem::directory_iterator it(temporary, error), end; it != end;
       it.increment(error)) {
    const std::string other = it->path().filename();
    std::string other_path = temporary + "/" + other;
    const bool is_substitute = other.starts_with(name + ".") && other_path.size() == path.size();
    if (is_substitute && is_private_directory(other_path)) return other_path;
  }
  if (::mkdtemp(path.data())) return path;
  Error failure = system_error(errno, Errc::kFile, "create a private directory in " + temporary);
  failure.hint = "set TMPDIR to a writable directory";
  return Fail(std::move(failure));
}

// Fails if the directory is in use or has just been removed.
Fd lock_socket_directory(const std::string& path) {
  Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!fd || ::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) return {};
  return ::access(path.c_str(), F_OK) == 0 ? std::move(fd) : Fd();
}

void remove_socket_directory(const std::string& path, const Fd& lock) {
  for (const char* name : {"socket", kQuerySocketName + 1}) ::unlinkat(lock.get(), name, 0);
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

// Returns an empty string unless `function` finds a Unix socket's path.
std::string unix_address(auto& function, int socket) {
  sockaddr_un address{};
  socklen_t size = sizeof address;
  if (function(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return {};
  if (address.sun_family != AF_UNIX) return {};
  return {address.sun_path, ::strnlen(address.sun_path, sizeof address.sun_path)};
}

// Requires SO_PASSCRED.
std::optional<ByteVector> receive_from_process(const Fd& fd, const PeerCredentials& expected) {
  ByteVector out(kAnswerBytesMax);
  iovec data{out.data(), out.size()};
  alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof(ucred))> control{};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const ssize_t size = TEMP_FAILURE_RETRY(::recvmsg(fd.get(), &message, 0));
  if (size < 0) return std::nullopt;
  const cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (!header || header->cmsg_type != SCM_CREDENTIALS) return ByteVector();
  ucred sender{};
  std::memcpy(&sender, CMSG_DATA(header), sizeof sender);
  if (sender.uid != expected.uid || sender.pid != expected.pid) return ByteVector();
  out.resize(static_cast<std::size_t>(size));
  return out;
}

}  // namespace

Result<PrivateSocket, Error> PrivateSocket::create(const std::string& fallback) {
  // Another process may take a new directory for an abandoned one before it is locked.
  constexpr int kAttempts = 4;
  auto parent = make_socket_parent(temporary_directory(fallback));
  if (!parent) return Fail(parent.error());
  remove_abandoned_sockets(*parent);
  Fd parent_fd;
  if (parent->size() > kSocketParentBytesMax) {
    parent_fd = Fd(::open(parent->c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!parent_fd) return Fail(system_error(errno, Errc::kFile, "open " + *parent));
    *parent = "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(parent_fd.get());
  }
  int error = 0;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    std::string path = *parent + "/XXXXXX";
    const bool is_created = ::mkdtemp(path.data()) != nullptr;
    if (Fd lock = is_created ? lock_socket_directory(path) : Fd())
      return PrivateSocket(std::move(path), std::move(lock), std::move(parent_fd));
    error = errno;
    if (is_created) ::rmdir(path.c_str());
  }
  return Fail(system_error(error, Errc::kFile, "create a private directory in " + *parent));
}

PrivateSocket::~PrivateSocket() {
  if (lock_) remove_socket_directory(directory_, lock_);
}

void PrivateSocket::remove_listener() const { ::unlinkat(lock_.get(), "socket", 0); }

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

Fd PrivateSocket::open_query_socket() const {
  Fd fd = open_socket(AF_UNIX, SOCK_DGRAM);
  if (!fd || !call_with_path(::bind, fd, directory_ + kQuerySocketName)) return {};
  return fd;
}

std::string own_peer_address(int socket) {
  return peer_credentials(socket).pid == ::getpid() ? unix_address(::getpeername, socket) : "";
}

// A client chooses its own address, so the directory is taken from the listener's. If the server
// also listens in a shared directory, another user could put a query socket there, and connect.
// Such a connection has the wrong user, and an answer about any other comes from the wrong process.
std::optional<ByteVector> query_connector(int socket) {
  constexpr timeval kTimeout{.tv_sec = 5, .tv_usec = 0};
  const PeerCredentials connector = peer_credentials(socket);
  const std::string address = unix_address(::getpeername, socket);
  const std::filesystem::path listener = unix_address(::getsockname, socket);
  if (connector.uid != ::geteuid() || address.empty() || listener.empty()) return ByteVector();
  const Fd fd(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  // SO_PASSCRED also makes the kernel assign an address for the answer.
  if (!fd || !set_option(fd.get(), SOL_SOCKET, SO_PASSCRED, 1)) return std::nullopt;
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
    set_option(fd.get(), SOL_SOCKET, option, kTimeout);
  if (!call_with_path(::connect, fd, listener.parent_path().string() + kQuerySocketName))
    return errno == ENOENT ? std::optional(ByteVector()) : std::nullopt;
  if (TEMP_FAILURE_RETRY(::send(fd.get(), address.data(), address.size(), MSG_NOSIGNAL)) < 0)
    return std::nullopt;
  return receive_from_process(fd, connector);
}

void answer_query(int fd, const std::function<ByteVector(std::string_view address)>& answer) {
  sockaddr_un from{};
  socklen_t from_size = sizeof from;
  auto* const sender = reinterpret_cast<sockaddr*>(&from);
  std::array<char, sizeof from.sun_path> request{};
  const ssize_t size = ::recvfrom(fd, request.data(), request.size(), 0, sender, &from_size);
  if (size < 0) return;
  const ByteVector out = answer({request.data(), static_cast<std::size_t>(size)});
  ::sendto(fd, out.data(), out.size(), MSG_NOSIGNAL, sender, from_size);
}

void set_blocking(int fd) { ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) & ~O_NONBLOCK); }

}  // namespace ginnel::io

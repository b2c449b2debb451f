#include "io/linux/local_socket.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "io/as_invoker.h"
#include "io/clock.h"
#include "io/linux/as_owner.h"
#include "io/linux/open_untrusted.h"
#include "io/linux/privileges.h"

namespace ginnel::io {
namespace {

Fd connect_to_path(const std::filesystem::path& path, ConnectMode mode) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.native().size() >= sizeof address.sun_path) {
    errno = ENAMETOOLONG;
    return {};
  }
  std::ranges::copy(path.native(), address.sun_path);
  const int flags = mode == ConnectMode::kNonBlocking ? SOCK_NONBLOCK : 0;
  Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | flags, 0));
  if (fd && ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return {};
  return fd;
}

// A server grants root more than other users. If one of `users` could redirect `path`, the socket
// must therefore be that user's anyway. It is opened first, so that it cannot be exchanged later.
Fd connect_unless_redirected(const std::filesystem::path& path, ConnectMode mode,
                             const std::map<uid_t, PathOwner>& users) {
  const Fd file = open_untrusted(path, O_PATH | O_CLOEXEC);
  struct stat status{};
  if (!file || ::fstat(file.get(), &status) != 0) return {};
  const std::filesystem::path opened = "/proc/self/fd/" + std::to_string(file.get());
  std::error_code ignored;
  const std::filesystem::path actual = std::filesystem::read_symlink(opened, ignored);
  // The kernel appends " (deleted)" if a hard link was removed to lower the count.
  const bool is_hard_link = status.st_nlink != 1 || actual.native().ends_with(" (deleted)");
  const auto actual_users = controlling_users(actual);
  const auto controls_socket = [&](const auto& user) { return actual_users.contains(user.first); };
  if (!is_hard_link && std::ranges::all_of(users, controls_socket))
    return connect_to_path(opened, mode);
  errno = ELOOP;
  return {};
}

}  // namespace

Fd connect_local(const std::filesystem::path& path, ConnectMode mode) {
  // Commands connect as root, which every daemon accepts. A daemon that has dropped its
  // capabilities can enter its directory only as the owner.
  std::optional<AsInvoker> invoker(std::in_place);
  if (is_root() && !has_capability(CAP_DAC_OVERRIDE)) invoker.reset();
  if (!is_root()) return connect_to_path(path, mode);
  const auto users = controlling_users(path);
  return users.empty() ? connect_to_path(path, mode) : connect_unless_redirected(path, mode, users);
}

Fd duplicate(int fd) { return Fd(::fcntl(fd, F_DUPFD_CLOEXEC, 0)); }

std::ptrdiff_t receive_some(int socket, Bytes out) {
  return ::recv(socket, out.data(), out.size(), MSG_DONTWAIT);
}

std::ptrdiff_t send_some(int socket, ConstBytes bytes) {
  return ::send(socket, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

std::optional<int> wait_for_any(std::initializer_list<Awaited> awaited, Nanoseconds timeout) {
  std::vector<pollfd> requests;
  for (const auto& [fd, interest] : awaited) {
    const int events = (interest.read ? POLLIN : 0) | (interest.write ? POLLOUT : 0);
    requests.push_back({fd, static_cast<short>(events), 0});
  }
  const timespec limit = to_timespec(std::max(timeout, 0ns));
  if (::ppoll(requests.data(), requests.size(), &limit, nullptr) <= 0) return std::nullopt;
  return std::ranges::find_if(requests, [](const pollfd& entry) { return entry.revents != 0; })->fd;
}

PeerCredentials peer_credentials(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return {};
  size = 0;
  (void)::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, nullptr, &size);
  std::vector<gid_t> groups(size / sizeof(gid_t));
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) != 0)
    return {peer.pid, peer.uid};
  groups.push_back(peer.gid);
  return {peer.pid, peer.uid, std::move(groups)};
}

Fd peer_pidfd(int socket) {
  const int pid = peer_credentials(socket).pid;
  if (pid <= 0 || pid == ::getpid()) return {};
  return Fd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

bool is_root() { return ::geteuid() == 0; }

}  // namespace ginnel::io

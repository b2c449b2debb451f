// Unix stream sockets and the identities of their users, for the local API. Failures set errno.
#pragma once
#include <filesystem>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "io/fd.h"
#include "io/poller.h"

namespace ginnel::io {

// Whether to wait while the listener's backlog is full.
enum class ConnectMode { kBlocking, kNonBlocking };
Fd connect_local(const std::filesystem::path& path, ConnectMode mode);
Fd duplicate(int fd);

// Like recv() and send(), but they never block or raise a signal.
std::ptrdiff_t receive_some(int socket, Bytes out);
std::ptrdiff_t send_some(int socket, ConstBytes bytes);

struct Awaited {
  int fd = -1;          // of any type; ignored if negative
  Interest interest{};  // an error or hangup always counts
};
// Returns the first descriptor that is ready, or nullopt on timeout or interruption.
std::optional<int> wait_for_any(std::initializer_list<Awaited> awaited, Nanoseconds timeout);

// As they were when the peer connected.
struct PeerCredentials {
  int pid = 0;
  std::uint32_t uid = UINT32_MAX;       // unless it is a Unix socket
  std::vector<std::uint32_t> groups{};  // primary and supplementary
};
PeerCredentials peer_credentials(int socket);
// Becomes readable when the peer exits. Empty if it is this process or in another PID namespace.
Fd peer_pidfd(int socket);
bool is_root();

}  // namespace ginnel::io

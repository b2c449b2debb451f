// A Unix stream socket in a directory that only this user can enter. Not thread-safe.
//
// The directory has a random name, below ginnel-sockets-UID in $XDG_RUNTIME_DIR, $TMPDIR or /tmp.
// It is locked while in use, so the next process can remove those of a crashed one.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "io/fd.h"

namespace ginnel::io {

class PrivateSocket {
 public:
  // Errors: kFile, kPermission.
  static Result<PrivateSocket, Error> create();
  PrivateSocket(PrivateSocket&&) = default;
  // Removes the directory.
  ~PrivateSocket();

  const std::string& directory() const { return directory_; }
  std::string path() const { return directory_ + "/socket"; }

  // These return a non-blocking socket, or set errno.
  Fd listen() const;
  // The listener sees the remote address DIRECTORY/NAME. Fails with EAGAIN if its backlog is full,
  // and with EMFILE before the process runs out of descriptors for its other work.
  Fd connect(const std::string& name) const;

 private:
  PrivateSocket(std::string directory, Fd lock)
      : directory_(std::move(directory)), lock_(std::move(lock)) {}

  std::string directory_;
  Fd lock_;
};

// Returns the remote address of a Unix socket, or an empty string unless this process is there.
std::string own_peer_address(int socket);
void set_blocking(int fd);

}  // namespace ginnel::io

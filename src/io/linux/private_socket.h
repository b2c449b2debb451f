// A Unix stream socket in a directory that only this user can enter. Not thread-safe.
//
// The directory has a random name, below ginnel-sockets-UID in $XDG_RUNTIME_DIR, $TMPDIR, /tmp or a
// fallback. That parent gets a random suffix if its name is taken. The directory is locked while in
// use, so the next process can remove those of a crashed one.
#pragma once
#include <ginnel/error.h>

#include <functional>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "io/fd.h"

namespace ginnel::io {

class PrivateSocket {
 public:
  // `fallback` may be empty. Errors: kFile, kPermission.
  static Result<PrivateSocket, Error> create(const std::string& fallback);
  PrivateSocket(PrivateSocket&&) = default;
  // Removes the directory.
  ~PrivateSocket();

  const std::string& directory() const { return directory_; }
  std::string path() const { return directory_ + "/socket"; }

  // Refuses further connections, but keeps the directory.
  void remove_listener() const;

  // These return a non-blocking socket, or set errno.
  Fd listen() const;
  // The listener sees the remote address DIRECTORY/NAME, whose name may have 36 bytes. Fails with
  // EAGAIN if its backlog is full.
  Fd connect(const std::string& name) const;
  // A datagram socket in the directory, which receives the requests of query_connector().
  Fd open_query_socket() const;

 private:
  PrivateSocket(std::string directory, Fd lock, Fd parent)
      : directory_(std::move(directory)), lock_(std::move(lock)), parent_(std::move(parent)) {}

  std::string directory_;
  Fd lock_;
  Fd parent_;  // only if `directory_` leads through /proc
};

// Returns the remote address of a Unix socket, or an empty string unless this process is there.
std::string own_peer_address(int socket);
// Asks the process that called PrivateSocket::connect() about the connection that was accepted as
// `socket`. The request is the connection's address. Works in any process of the same user, and
// blocks for up to 5 s. The answer is empty unless the kernel confirms that this very process sent
// it. Returns nullopt and sets errno if the process could not be asked.
std::optional<ByteVector> query_connector(int socket);
// Answers one request on a socket from open_query_socket(), if there is any.
void answer_query(int fd, const std::function<ByteVector(std::string_view address)>& answer);
void set_blocking(int fd);

}  // namespace ginnel::io

// Only sockets can be polled, so a wakeup is a UDP socket that is connected to itself.
#include "io/wakeup.h"

#include "io/poller.h"
#include "io/sockets/native.h"
#include "io/system_error.h"

namespace ginnel::io {

Result<Wakeup, Error> Wakeup::make() {
  Fd fd = open_socket(AF_INET, SOCK_DGRAM);
  if (fd) set_option(fd.get(), SOL_SOCKET, SO_EXCLUSIVEADDRUSE, 1);
  if (!fd || !bind_socket(fd.get(), AF_INET, {Address::v4(127, 0, 0, 1), 0}) ||
      !connect_socket(fd.get(), local_endpoint(fd.get()))) {
    return Fail(system_error(errno, Errc::kInternal, "create a loopback socket"));
  }
  Wakeup wakeup(std::move(fd));
  wakeup.notify();
  if (!wait_readable(wakeup.fd(), 5s)) {
    return Fail(Error{Errc::kInternal, "UDP datagrams to 127.0.0.1 do not arrive",
                      "allow this program's loopback traffic in the firewall"});
  }
  wakeup.acknowledge();
  return wakeup;
}

// If the buffer is full, a wakeup is already pending. If the system is short of memory, none may
// be.
void Wakeup::notify() const {
  while (::send(fd(), "", 1, 0) < 0 && ::WSAGetLastError() == WSAENOBUFS &&
         !wait_readable(fd(), 0s))
    ::Sleep(1);
}

void Wakeup::acknowledge() const {
  constexpr int kReadsMax = 1024;  // the rest causes another wakeup
  char byte = 0;
  for (int i = 0; i < kReadsMax; ++i) {
    if (::recv(fd(), &byte, 1, 0) < 0) return;
  }
}

}  // namespace ginnel::io

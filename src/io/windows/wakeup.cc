// Only sockets can be polled, so a wakeup is a UDP socket that is connected to itself.
#include "io/wakeup.h"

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
  return Wakeup(std::move(fd));
}

// If the buffer is full, a wakeup is already pending.
void Wakeup::notify() const { ::send(fd(), "", 1, 0); }

void Wakeup::acknowledge() const {
  constexpr int kReadsMax = 1024;  // the rest causes another wakeup
  char byte = 0;
  for (int i = 0; i < kReadsMax; ++i) {
    if (::recv(fd(), &byte, 1, 0) < 0) return;
  }
}

}  // namespace ginnel::io

#include <ginnel/socket.h>

#include "io/fd.h"

namespace ginnel {

Socket::~Socket() {
  if (fd_ >= 0) io::close_descriptor(fd_);
}

}  // namespace ginnel

// Lets the host's kernel decide whether a program may publish a port (docs/design/ports.md).
#pragma once
#include <ginnel/error.h>

#include <cstdint>

namespace ginnel::broker {

class PortBinder {
 public:
  // Called before the port's first listener is added. Errors: kPortBusy, kPermission, kLimit,
  // kInternal.
  virtual Result<void, Error> bind(std::uint16_t port) = 0;
  // Called when its last listener is gone.
  virtual void release(std::uint16_t port) = 0;

 protected:
  ~PortBinder() = default;
};

}  // namespace ginnel::broker

// Reports link, address and route changes. Call next() when fd() is readable. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <deque>
#include <memory>
#include <variant>

#include "io/fd.h"
#include "io/network_state.h"

namespace ginnel::io {

struct InterfaceChanged {
  Interface state;  // current state, or last state if removed
  bool removed = false;
};
struct AddressChanged {
  InterfaceAddress state;
  bool removed = false;
};
struct RouteChanged {
  Route state;
  bool removed = false;
};
// The socket buffer overflowed and changes were lost. Reload the full state with Netlink.
struct MonitorOverflow {};
struct RulesChanged {};
using NetworkChange =
    std::variant<InterfaceChanged, AddressChanged, RouteChanged, RulesChanged, MonitorOverflow>;

class NetworkMonitor {
 public:
  // Errors: kInternal.
  static Result<std::unique_ptr<NetworkMonitor>, Error> open();
  NetworkMonitor(const NetworkMonitor&) = delete;

  // Returns the next pending change, if any. Never blocks.
  std::optional<NetworkChange> next();
  int fd() const { return fd_.get(); }

 private:
  explicit NetworkMonitor(Fd fd) : fd_(std::move(fd)), buffer_(64 << 10) {}
  bool receive();

  Fd fd_;
  ByteVector buffer_;
  std::deque<NetworkChange> changes_;  // from a single datagram, hence bounded
};

}  // namespace ginnel::io

// Reports link, address and route changes. Call next() when fd() is readable. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <variant>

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
// The details of some changes are unknown, as they always are on Windows. Reload the full state.
struct MonitorOverflow {};
struct RulesChanged {};
using NetworkChange =
    std::variant<InterfaceChanged, AddressChanged, RouteChanged, RulesChanged, MonitorOverflow>;

class NetworkMonitor {
 public:
  // Errors: kInternal.
  static Result<std::unique_ptr<NetworkMonitor>, Error> open();
  virtual ~NetworkMonitor() = default;

  // Returns the next pending change, if any. Never blocks.
  virtual std::optional<NetworkChange> next() = 0;
  virtual int fd() const = 0;
};

}  // namespace ginnel::io

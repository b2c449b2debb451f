// Reads the host's interfaces, addresses and routes. Not thread-safe. Calls block briefly, and can
// fail with kPermission or kInternal.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <vector>

#include "io/network_state.h"
#include "io/underlay.h"

namespace ginnel::io {

struct RouteQuery {
  Address to{};
  Address from{};            // chosen by the kernel if unspecified
  InterfaceIndex through{};  // likewise if 0
  std::uint32_t mark = kUnderlayMark;
};

class NetworkReader {
 public:
  static Result<std::unique_ptr<NetworkReader>, Error> open();
  virtual ~NetworkReader() = default;

  virtual Result<std::vector<Interface>, Error> interfaces() = 0;
  virtual Result<std::vector<InterfaceAddress>, Error> addresses() = 0;  // both families
  // Both families, all tables but the kernel's local one.
  virtual Result<std::vector<Route>, Error> routes() = 0;
  // Returns the interface, gateway and source that the kernel would use, as `ip route get` does.
  virtual std::optional<Route> look_up(const RouteQuery& query) = 0;
  // If false, look_up() considers only the destination and reports no gateway.
  virtual bool can_select_uplinks() const = 0;
};

}  // namespace ginnel::io

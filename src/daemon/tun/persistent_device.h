// A node's TUN device outlives its daemon, and with it the tunnels, routes, queueing disciplines
// and sockets that other programs have attached to it. The device's alias identifies its node.
#pragma once
#include <filesystem>

#include "io/linux/tun.h"

namespace ginnel::daemon {

// A device is unused if no other interface, and no route of another program, refers to it.
enum class DeviceRemoval : std::uint8_t { kNever, kIfUnused, kAlways };

// Errors: as io::Netlink.
Result<void, Error> remove_addresses(io::Netlink& netlink, io::InterfaceIndex device,
                                     const std::vector<Address>& except = {});

class PersistentDevice {
 public:
  explicit PersistentDevice(const std::filesystem::path& state_directory);

  // Returns true for the device of any node that is not running.
  static bool is_detached(const io::Interface& link);

  // Returns null if this node has left no device that it can use.
  std::unique_ptr<io::Tun> reattach(std::size_t queues) const;
  // Returns false if the device cannot be made persistent safely.
  bool adopt(const io::Tun& tun) const;
  // Removes the node's routes from a detached device, and its addresses too if it is unused.
  // Errors: as io::Netlink; kConflict (in use despite kIfUnused).
  Result<void, Error> release(DeviceRemoval removal) const;

 private:
  std::optional<io::Interface> find() const;

  std::string alias_;
};

}  // namespace ginnel::daemon

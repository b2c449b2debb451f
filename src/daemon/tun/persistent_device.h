// A node's TUN device outlives its daemon, with its addresses and routes. Packets for the tunnel
// then end there, and their senders see only loss. The device's alias identifies its node.
#pragma once
#include <filesystem>

#include "io/linux/tun.h"

namespace ginnel::daemon {

class PersistentDevice {
 public:
  // `name` is the one that the device had last, if that is known.
  PersistentDevice(const std::filesystem::path& state_directory, std::string name);

  // Returns true for the device of any node that is not running.
  static bool is_detached(const io::Interface& link);

  std::optional<io::Interface> find() const;
  // Returns null if this node has left no device that it can use.
  std::unique_ptr<io::Tun> reattach(std::size_t queues) const;
  // Returns false if the device cannot be made persistent.
  bool adopt(const io::Tun& tun) const;
  // Also removes what is built on the device. Errors: as io::Netlink.
  Result<void, Error> remove() const;

 private:
  std::string alias_, name_;
};

}  // namespace ginnel::daemon

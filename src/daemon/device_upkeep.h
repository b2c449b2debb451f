// Keeps the TUN device as the node has set it up: its addresses, routes and MTU, and that its link
// is up.
//
//   DeviceUpkeep upkeep(loop, tun, [](const UpkeepNews& news) { … });
//   upkeep.look(network);              // after each change of the host's network
//
// Everything runs on the loop's thread. The loop and the device outlive it.
#pragma once
#include <functional>

#include "daemon/host_network/upkeep.h"
#include "daemon/tun_link.h"
#include "io/event_loop.h"
#include "runtime/engine/host_network.h"

namespace ginnel::runtime {

class DeviceUpkeep {
 public:
  using Tell = std::function<void(const UpkeepNews&)>;

  DeviceUpkeep(io::EventLoop& loop, const TunLink& tun, Tell tell);
  ~DeviceUpkeep() { loop_.remove(alarm_); }
  DeviceUpkeep(const DeviceUpkeep&) = delete;

  void look(const HostNetwork& network);
  const std::string& trouble() const { return upkeep_.trouble(); }

 private:
  Result<void, Error> put_back() const;

  io::EventLoop& loop_;
  const TunLink& tun_;
  Tell tell_;
  Upkeep upkeep_;
  io::Alarm alarm_;
};

}  // namespace ginnel::runtime

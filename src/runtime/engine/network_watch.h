// Reports the host's network at startup and after each change, debouncing bursts of notifications.
//
// Runs on the loop thread; the loop must outlive it.
#pragma once
#include <functional>
#include <memory>

#include "io/event_loop.h"
#include "io/network_monitor.h"
#include "runtime/engine/host_network.h"

namespace ginnel::runtime {

class NetworkWatch {
 public:
  using Callback = std::function<void(const HostNetwork&)>;
  static constexpr Nanoseconds kDebounceDelay = 100ms;

  // Calls `on_change` synchronously if the network can be read. Errors: kInternal.
  static Result<std::unique_ptr<NetworkWatch>, Error> start(io::EventLoop& loop,
                                                            Callback on_change);
  ~NetworkWatch();
  NetworkWatch(const NetworkWatch&) = delete;

  // Reports again within kDebounceDelay, even if nothing changed.
  void schedule_scan();

 private:
  NetworkWatch(io::EventLoop& loop, std::unique_ptr<io::NetworkMonitor> monitor,
               Callback on_change);
  void drain_notifications();
  void scan();

  io::EventLoop& loop_;
  std::unique_ptr<io::NetworkMonitor> monitor_;
  Callback on_change_;
  io::Alarm alarm_;
  bool scan_scheduled_ = false;
};

}  // namespace ginnel::runtime
